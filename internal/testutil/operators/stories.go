// Mistakes that the scripts of TestKnownMistakes cannot express, because a machine has no power, or an operator has to do
// something at the right moment.

package operators

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// runAll runs the lines of a script.
func (s *shell) runAll(script string) {
	s.t.Helper()
	for _, line := range lines(script) {
		s.run(line)
	}
}

// An operator restores member 1 from an old copy while the only other machine with an acknowledged write has no power. The
// third member lacks the write, but it can prove that the copy is old. Member 1 must not vote with it, because the two could
// elect a leader without the write.
func testOldCopyDoesNotVote(t *testing.T, run Run) {
	t.Parallel()
	const (
		one      = "\nraftexample --id 1 --cluster $three --port 12380 & n1=$!\nsleep 5"
		two      = "\nraftexample --id 2 --cluster $three --port 22380 & n2=$!\nsleep 5"
		four     = "\nraftexample --id 4 --cluster 1=http://127.0.0.1:12379,3=http://127.0.0.1:32379,4=http://127.0.0.1:42379 --port 42380 --join & n4=$!\nsleep 5"
		twoMoved = "\nraftexample --id 2 --cluster 1=http://127.0.0.1:12379,2=http://127.0.0.1:42379,3=http://127.0.0.1:32379 --port 22380 & n2=$!\nsleep 5"
	)
	for _, tt := range []struct {
		name  string
		since string // what happened after the copy was made; then member 3 and member 1 accept a write
		start string // while machine 3 has no power
	}{
		{"old copy first", "\nkill $n2; wait $n2", one + two},
		{"old copy last", "\nkill $n2; wait $n2", two + one},
		{"member 2 was replaced by member 4", `
			curl http://127.0.0.1:32380/-/members/2 -XDELETE
			sleep 2
			curl http://127.0.0.1:32380/-/members/4?learner -XPOST -d http://127.0.0.1:42379` + four + `
			curl http://127.0.0.1:32380/-/members/4 -XPOST
			sleep 5
			kill $n4; wait $n4`, four + one},
		{"member 2 has moved", `
			kill $n2; wait $n2
			curl http://127.0.0.1:32380/-/members/2 -XPUT -d http://127.0.0.1:42379` + twoMoved + `
			kill $n2; wait $n2`, twoMoved + one},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShell(t, run)
				defer s.exit()
				s.runAll(prelude + startAll + `
					curl http://127.0.0.1:12380/-/leader -XPUT -d 3
					curl http://127.0.0.1:32380/k -XPUT -d old
					sleep 2
					kill $n1; wait $n1
					cp -r raftexample-1 backup
					raftexample --id 1 --cluster $three --port 12380 & n1=$!
					sleep 8` + tt.since + `
					curl http://127.0.0.1:32380/k -XPUT -d new
					sleep 1
					kill $n1; wait $n1
					kill -9 $n3; wait $n3
					rm -r raftexample-1
					mv backup raftexample-1`)
				machine3 := "127.0.0.1:32379"
				s.unpowered.Store(&machine3)
				s.runAll(tt.start + "\nsleep 20")
				s.unpowered.Store(nil)
				s.runAll(`
					raftexample --id 3 --cluster $three --port 32380 & n3=$!
					sleep 10`)
				if status, value := s.request("GET", "http://127.0.0.1:32380/k", ""); status != 200 || value != "new" {
					t.Errorf("a read returns %d %q, but the client had written new\n%s", status, value, s.log)
				}
			})
		})
	}
}

// An operator replaces the data directory of a running member by an old copy, and restarts the member later. Until then, the
// member must not write into the copy. Otherwise, nobody could recognize the copy as old, and members 1 and 3 could elect a
// leader without an acknowledged write.
func testRestoreWhileRunning(t *testing.T, run Run) {
	t.Parallel()
	r := runScript(t, run, lines(startAll+`
		curl http://127.0.0.1:12380/a -XPUT -d 1
		kill $n1; wait $n1
		cp -r raftexample-1 backup
		raftexample --id 1 --cluster $three --port 12380 & n1=$!
		sleep 10
		curl http://127.0.0.1:12380/-/leader -XPUT -d 1
		kill -9 $n3; wait $n3
		curl http://127.0.0.1:12380/b -XPUT -d 1
		mv raftexample-1 broken
		mv backup raftexample-1
		sleep 700
		kill -9 $n1; wait $n1
		kill -9 $n2; wait $n2
		raftexample --id 1 --cluster $three --port 12380 & n1=$!
		raftexample --id 3 --cluster $three --port 32380 & n3=$!
		sleep 10`))
	if !strings.Contains(r.log, "raftexample-1 is an old copy") {
		t.Errorf("member 1 uses the old copy:\n%s", r)
	}
}

// An operator uses the wrong flag, and presses Ctrl+C while the member still waits for responses from the other members.
// Nothing has changed.
func testCanceledStart(t *testing.T, run Run) {
	t.Parallel()
	for start, silent := range map[string]string{
		"raftexample --id 1 --cluster $three --port 12380 --force-new-cluster & n1=$!": "127.0.0.1:22379",
		"raftexample --id 1 --cluster $moved --port 12380 --new-addresses & n1=$!":     "127.0.0.1:23379",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShell(t, run)
			defer s.exit()
			s.runAll(prelude + startAll + "curl http://127.0.0.1:12380/k -XPUT -d 1" + stopAll)
			s.unpowered.Store(&silent)
			s.runAll(start + "\nkill $n1; wait $n1")
			s.unpowered.Store(nil)
			s.runAll(startAll)
			if status, value := s.request("GET", "http://127.0.0.1:12380/k", ""); status != 200 || value != "1" {
				t.Errorf("%s: later, a read returns %d %q\n%s", start, status, value, s.log)
			}
		})
	}
}

// reads returns what each of these members returns for a key.
func (s *shell) reads(key string, addresses ...string) (values []string) {
	for _, address := range addresses {
		_, value := s.request("GET", "http://127.0.0.1:"+address+"/"+key, "")
		values = append(values, value)
	}
	return values
}

// An operator uses --force-new-cluster although the majority is not lost. Later, a service manager repeats the start, while the
// other members are down for a moment. The flag must not take effect then. But after the member has run without the flag, the flag
// works again.
func testForceNewClusterWithAMajority(t *testing.T, run Run) {
	t.Parallel()
	const (
		alone = `
			raftexample --id 3 --cluster 3=http://127.0.0.1:32379 --port 32380 --force-new-cluster & n3=$!
			sleep 3`
		others = `
			raftexample --id 1 --cluster $three --port 12380 & n1=$!
			raftexample --id 2 --cluster $three --port 22380 & n2=$!
			sleep 5`
		powerFailure = `
			kill -9 $n1; wait $n1
			kill -9 $n2; wait $n2
			kill -9 $n3; wait $n3
			sleep 5`
	)
	for _, tt := range []struct {
		name, script string
		works        bool
	}{
		{"one of three is running", "kill $n1; wait $n1\nsleep 5" + alone, false},
		{"a power failure after the leader has prevented the start", alone + powerFailure + alone + others, false},
		{"a power failure after the member has run without the flag", alone + stopAll + startAll + "sleep 5" + powerFailure + alone, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShell(t, run)
			defer s.exit()
			s.runAll(prelude + startAll + "kill $n3; wait $n3\nsleep 5\n" + tt.script)
			if works := strings.Contains(s.log.String(), "started a new cluster"); works != tt.works {
				t.Errorf("%s: the flag takes effect: %t\n%s", tt.name, works, s.log)
			}
		})
	}
}

// The service files of all members contain --force-new-cluster. Only the first member starts a new cluster.
func testFlagOnAllMembers(t *testing.T, run Run) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShell(t, run)
		defer s.exit()
		s.runAll(prelude + startAll + stopAll + `
			raftexample --id 1 --cluster 1=http://127.0.0.1:12379 --port 12380 --force-new-cluster & n1=$!
			sleep 5
			raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!
			sleep 5`)
		if stopped := s.stopped(); len(stopped) != 1 || !strings.Contains(stopped[0].err.Error(), "member 1 has already started a new cluster") {
			t.Errorf("member 2 has not stopped:\n%s", s.log)
		}
	})
}

// Member 2 has started a new cluster, and members 4 and 5 have joined. Then an operator restores a backup of member 2 from before
// that, and the service file still contains --force-new-cluster. The backup lists neither 4 nor 5, but they contact member 2.
func testOldBackupMeetsTheNewCluster(t *testing.T, run Run) {
	t.Parallel()
	for _, flag := range []string{" --force-new-cluster", ""} {
		synctest.Test(t, func(t *testing.T) {
			s := newShell(t, run)
			defer s.exit()
			s.runAll(prelude + startAll + "curl http://127.0.0.1:12380/k -XPUT -d v" + stopAll + `
				cp -r raftexample-2 backup
				raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!
				sleep 5` + joinScript("2", "4") + joinScript("2", "5") + `
				sleep 5
				kill $n2; wait $n2
				rm -r raftexample-2
				mv backup raftexample-2
				raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380` + flag + ` & n2=$!
				sleep 15`)
			if stopped := s.stopped(); len(stopped) != 1 || !strings.Contains(stopped[0].err.Error(), "belongs to a different cluster") {
				t.Errorf("with the flags %q, the backup has not stopped:\n%s", flag, s.log)
			}
		})
	}
}

// Member 2 has started a new cluster. While it is down, somebody restarts members 1 and 3, which continue the old cluster, because
// they are its majority. They still send messages to member 2, but must not stop it.
func testOldClusterReturns(t *testing.T, run Run) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShell(t, run)
		defer s.exit()
		s.runAll(prelude + startAll + "curl http://127.0.0.1:12380/k -XPUT -d v" + stopAll + `
			raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!
			sleep 5
			kill $n2; wait $n2
			raftexample --id 1 --cluster $three --port 12380 & n1=$!
			raftexample --id 3 --cluster $three --port 32380 & n3=$!
			sleep 5
			raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 & n2=$!
			sleep 15`)
		if got := s.reads("k", "22380"); got[0] != "v" {
			t.Errorf("the new cluster returns %q\n%s", got, s.log)
		}
	})
}

// Copies of two members run as a trial cluster at other addresses. Its members contact the third original member, but must not stop
// it.
func testTrialDoesNotStopTheOriginal(t *testing.T, run Run) {
	t.Parallel()
	trial := `
		raftexample --id 1 --cluster http://127.0.0.1:13379,http://127.0.0.1:23379 --port 13380 --data-dir trial-1 --new-addresses & t1=$!
		raftexample --id 2 --cluster http://127.0.0.1:13379,http://127.0.0.1:23379 --port 23380 --data-dir trial-2 --new-addresses & t2=$!
		sleep 8`
	runStory(t, run, startAll+putScript+stopAll+"cp -r raftexample-1 trial-1\ncp -r raftexample-2 trial-2"+startAll+trial+
		"\nkill $t1; wait $t1\nkill $t2; wait $t2"+trial, checkValue(t, "v", "12380", "22380", "32380"))
}

// A platform announces the new address of member 3, and starts it there from an old copy, while the original is still running. The
// copy stops, and not the original, because only the original has the latest writes.
func testReplacementStartsTooEarly(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+`
		curl http://127.0.0.1:12380/-/leader -XPUT -d 3
		sleep 5
		cp -r raftexample-3 copy
		curl http://127.0.0.1:12380/-/members/3 -XPUT -d http://127.0.0.1:43379
		sleep 2`+putScript+`
		raftexample --id 3 --cluster http://127.0.0.1:12379,http://127.0.0.1:22379,http://127.0.0.1:43379 --port 42380 --data-dir copy & n4=$!
		sleep 10`, func(s *shell) {
		if stopped := s.stopped(); len(stopped) != 1 || stopped[0].name != "n4" || !strings.Contains(stopped[0].err.Error(), "is already running at http://127.0.0.1:32379") {
			t.Errorf("the copy has not stopped, or the original has:\n%s", s.log)
		}
	})
}

// Members 4 and 5 have replaced members 1 and 2. Then the operator replaces the cluster by an older backup of member 3, and perhaps
// clients write to it. Later, machines 4 and 5 boot, and start their old members. They must not stop member 3.
func testOldMachinesBoot(t *testing.T, run Run) {
	t.Parallel()
	replace := func(old, id string) string {
		return "\ncurl http://127.0.0.1:32380/-/members/" + old + " -XDELETE\nsleep 2" + joinScript("3", id)
	}
	for value, write := range map[string]string{"v": "", "new": "curl http://127.0.0.1:32380/k -XPUT -d new"} {
		runStory(t, run, startAll+putScript+`
			kill $n3; wait $n3
			cp -r raftexample-3 backup
			raftexample --id 3 --cluster $three --port 32380 & n3=$!
			sleep 5`+replace("1", "4")+replace("2", "5")+`
			kill $n3; wait $n3
			kill $n4; wait $n4
			kill $n5; wait $n5
			mv raftexample-3 old-3
			mv backup raftexample-3
			raftexample --id 3 --cluster 3=http://127.0.0.1:32379 --port 32380 --force-new-cluster & n3=$!
			sleep 1000
			`+write+`
			sleep 1000
			raftexample --id 4 --cluster 3=http://127.0.0.1:32379,4=http://127.0.0.1:42379 --port 42380 & n4=$!
			raftexample --id 5 --cluster 3=http://127.0.0.1:32379,5=http://127.0.0.1:52379 --port 52380 & n5=$!
			sleep 20`, checkValue(t, value, "32380"))
	}
}

// A member gets a new address, and the other members have a leader and list the new address. --force-new-cluster is rejected.
func testForceNewClusterAtANewAddress(t *testing.T, run Run) {
	t.Parallel()
	for name, script := range map[string]string{
		"one member moves": startAll + putScript + `
			kill $n1; wait $n1
			curl http://127.0.0.1:22380/-/members/1 -XPUT -d http://127.0.0.1:13379
			raftexample --id 1 --cluster http://127.0.0.1:13379,http://127.0.0.1:22379,http://127.0.0.1:32379 --port 12380 --force-new-cluster & n1=$!`,
		"all members move, and the first list of member 1 had a typo": startAll + putScript + stopAll + `
			raftexample --id 1 --cluster http://127.0.0.1:13379,http://127.0.0.1:24379,http://127.0.0.1:34379 --port 12380 --new-addresses & n1=$!` +
			lineOf(moveAll, 1) + lineOf(moveAll, 2) + `
			sleep 8
			kill $n1; wait $n1
			raftexample --id 1 --cluster $moved --port 12380 --new-addresses --force-new-cluster & n1=$!`,
	} {
		t.Run(name, func(t *testing.T) {
			runStory(t, run, script+`
				sleep 8
				curl http://127.0.0.1:12380/k -XPUT -d one
				curl http://127.0.0.1:22380/k -XPUT -d two
				sleep 5`, func(s *shell) {
				if got := s.reads("k", "12380", "22380", "32380"); got[0] == "one" && got[1] == "two" {
					t.Errorf("two clusters accept writes: %q", got)
				}
			})
		})
	}
}

// forceNewScript starts a cluster with --force-new-cluster on member 2, and adds members 4 and 5.
func forceNewScript() string {
	return startAll + putScript + stopAll + lineOf("raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!", 0) +
		"sleep 5" + joinScript("2", "4") + joinScript("2", "5")
}

// restartWithClusterID starts member 2 again with --force-new-cluster, and with the cluster ID in its last message.
func (s *shell) restartWithClusterID(start string) {
	for _, p := range s.stopped() {
		flag := "--force-new-cluster=" + regexp.MustCompile(`[0-9a-f]{16}`).FindString(p.err.Error())
		s.runAll("raftexample --id 2 " + start + " " + flag + " & " + p.name + "=$!\nsleep 30")
	}
}

// An operator starts a separate cluster from a backup of member 2. The flag then needs the cluster ID, because it has already
// started this cluster. The last message contains the ID.
func testBackupOfAForcedCluster(t *testing.T, run Run) {
	t.Parallel()
	const restored = "--cluster 2=http://127.0.0.1:62379 --port 62380 --data-dir restored"
	runStory(t, run, forceNewScript()+`
		kill $n2; wait $n2
		cp -r raftexample-2 restored
		raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 & n2=$!
		sleep 5
		raftexample --id 2 `+restored+` --force-new-cluster & n6=$!
		sleep 10`, func(s *shell) {
		s.restartWithClusterID(restored)
		checkValue(t, "v", "62380")(s)
	})
}

// All members are restored from copies that were made at different times. Member 2 has the newest copy, and its advice works.
func testCopiesOfAForcedCluster(t *testing.T, run Run) {
	t.Parallel()
	writes := strings.Repeat("\ncurl http://127.0.0.1:22380/other -XPUT -d 1", 3)
	runStory(t, run, forceNewScript()+`
		cp -r raftexample-4 c4
		cp -r raftexample-5 c5
		curl http://127.0.0.1:22380/k -XPUT -d new`+writes+`
		cp -r raftexample-2 c2
		kill $n2; wait $n2
		kill $n4; wait $n4
		kill $n5; wait $n5
		mv raftexample-2 away-2
		mv raftexample-4 away-4
		mv raftexample-5 away-5
		mv c2 raftexample-2
		mv c4 raftexample-4
		mv c5 raftexample-5
		raftexample --id 4 --cluster 2=http://127.0.0.1:22379,4=http://127.0.0.1:42379 --port 42380 & n4=$!
		raftexample --id 5 --cluster 2=http://127.0.0.1:22379,5=http://127.0.0.1:52379 --port 52380 & n5=$!
		sleep 5
		raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 & n2=$!
		sleep 10
		kill $n4; wait $n4
		kill $n5; wait $n5`, func(s *shell) {
		s.restartWithClusterID("--cluster 2=http://127.0.0.1:22379 --port 22380")
		checkValue(t, "new", "22380")(s)
	})
}

// Member 3 restarts with a new URL, and becomes the leader before the log contains this URL. The operator announces the URL on
// another node.
func testLeaderHasMoved(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+putScript+`
		kill $n3; wait $n3
		raftexample --id 3 --cluster http://127.0.0.1:12379,http://127.0.0.1:22379,http://127.0.0.1:43379 --port 32380 & n3=$!
		sleep 5
		curl http://127.0.0.1:32380/-/leader -XPUT -d 3
		sleep 5`, func(s *shell) {
		if status, answer := s.request("PUT", "http://127.0.0.1:12380/-/members/3", "http://127.0.0.1:43379"); status != 204 {
			t.Errorf("%d %s", status, answer)
		}
	})
}

// Members 1 and 2 are restored from copies, and member 1 has a new URL that the log does not contain. Member 3 has writes that the
// copies lack, so it must not follow member 1, even if another cluster uses the old URL.
func testNewerDataMeetsALeaderThatHasMoved(t *testing.T, run Run) {
	t.Parallel()
	const list = " --cluster http://127.0.0.1:13379,http://127.0.0.1:22379,http://127.0.0.1:32379 "
	writes := strings.Repeat("\ncurl http://127.0.0.1:12380/other -XPUT -d 1", 4)
	for _, other := range []string{"", "\nraftexample --id 9 --cluster 9=http://127.0.0.1:12379 --port 14380 --data-dir other & other=$!"} {
		runStory(t, run, startAll+`
			curl http://127.0.0.1:12380/-/leader -XPUT -d 1`+putScript+`
			cp -r raftexample-2 copy-2
			curl http://127.0.0.1:12380/a -XPUT -d 1
			sleep 1
			cp -r raftexample-1 copy-1
			curl http://127.0.0.1:12380/-/leader -XPUT -d 3
			curl http://127.0.0.1:12380/k -XPUT -d new
			curl http://127.0.0.1:12380/b -XPUT -d 1
			sleep 1`+stopAll+`
			raftexample --id 1`+list+`--port 12380 --data-dir copy-1 & n1=$!
			raftexample --id 2`+list+`--port 22380 --data-dir copy-2 & n2=$!
			sleep 5`+writes+other+lineOf(startAll, 2)+"sleep 20", func(s *shell) {
			if stopped := s.stopped(); len(stopped) != 1 || !strings.Contains(stopped[0].err.Error(), "lacks log entries") {
				t.Errorf("member 3 has not stopped: the members return %q\n%s", s.reads("k", "12380", "22380", "32380"), s.log)
			}
		})
	}
}

// Another cluster, which has removed its own members 1 and 3, uses the port of member 2. It neither stops the present members 1
// and 3, nor prevents --force-new-cluster.
func testAnotherClusterUsesAPort(t *testing.T, run Run) {
	t.Parallel()
	const (
		list  = " --cluster http://127.0.0.1:14379,http://127.0.0.1:24379,http://127.0.0.1:34379 "
		other = `
			raftexample --id 1` + list + `--port 14380 --data-dir other-1 & o1=$!
			raftexample --id 2` + list + `--port 24380 --data-dir other-2 & o2=$!
			raftexample --id 3` + list + `--port 34380 --data-dir other-3 & o3=$!
			sleep 5`
		stop = `
			kill $n2; wait $n2
			kill $o1; wait $o1
			kill $o2; wait $o2
			kill $o3; wait $o3
			raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 24380 --data-dir other-2 `
		forced  = other + stop + "--force-new-cluster & o2=$!\nsleep 5\n"
		changed = other + `
			curl http://127.0.0.1:24380/-/members/1 -XDELETE
			sleep 2
			curl http://127.0.0.1:24380/-/members/3 -XDELETE
			sleep 2` + stop + "--new-addresses & o2=$!\nsleep 5\n"
	)
	restart := "kill $n1; wait $n1" + lineOf(startAll, 0) + "sleep 5\nkill $n3; wait $n3" + lineOf(startAll, 2) + "sleep 8"
	for _, script := range []string{forced, changed} {
		runStory(t, run, startAll+putScript+script+restart, checkValue(t, "v", "12380", "32380"))
		runStory(t, run, startAll+putScript+script+`
			kill $n1; wait $n1
			kill $n3; wait $n3
			raftexample --id 3 --cluster 3=http://127.0.0.1:32379 --port 32380 --force-new-cluster & n3=$!
			sleep 8`, checkValue(t, "v", "32380"))
	}
}

// Member 1 continues on another machine, but the operator does not announce its new URL. Later, somebody also starts the old copy
// of its data. The copy must not elect a leader that lacks an acknowledged write.
func testOldMachineStartsAfterAnUnannouncedMove(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+putScript+`
		kill $n1; wait $n1
		cp -r raftexample-1 copy
		raftexample --id 1 --cluster http://127.0.0.1:13379,http://127.0.0.1:22379,http://127.0.0.1:32379 --port 13380 --data-dir copy & n4=$!
		sleep 8
		kill -9 $n3; wait $n3
		curl http://127.0.0.1:13380/-/leader -XPUT -d 1
		curl http://127.0.0.1:13380/k -XPUT -d new
		sleep 3`+lineOf(startAll, 0)+`
		sleep 10
		kill -9 $n4; wait $n4
		kill -9 $n2; wait $n2`+lineOf(startAll, 2)+"sleep 10"+lineOf(startAll, 1)+"sleep 10", func(s *shell) {
		if got := s.reads("k", "22380", "32380"); got[0] != "new" || got[1] != "new" {
			t.Errorf("reads return %q, but the client had written new\n%s", got, s.log)
		}
	})
}

// Another cluster lists the URL of member 3 by mistake, and uses the port of member 2. Members 1 and 3 still elect a leader.
func testAnotherClusterListsAMember(t *testing.T, run Run) {
	t.Parallel()
	const list = " --cluster http://127.0.0.1:14379,http://127.0.0.1:22379,http://127.0.0.1:32379 "
	runStory(t, run, startAll+putScript+`
		kill $n2; wait $n2
		kill $n3; wait $n3
		raftexample --id 1`+list+`--port 14380 --data-dir other-1 & o1=$!
		raftexample --id 2`+list+`--port 24380 --data-dir other-2 & o2=$!
		sleep 5`+lineOf(startAll, 2)+"sleep 10", checkValue(t, "v", "12380", "32380"))
}

// A cluster has one voter and one learner. The learner does not start a new cluster while the voter is about to become the leader.
func testForceNewClusterOnALearner(t *testing.T, run Run) {
	t.Parallel()
	one := lineOf("raftexample --id 1 --cluster 1=http://127.0.0.1:12379 --port 12380 & n1=$!", 0)
	runStory(t, run, one+"sleep 3\n"+strings.Join(lines(joinScript("1", "2"))[:3], "\n")+putScript+"kill $n1; wait $n1\nkill $n2; wait $n2"+one+`
		raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!
		sleep 8`, func(s *shell) {
		if stopped := s.stopped(); len(stopped) != 1 || !strings.Contains(stopped[0].err.Error(), "1 of 1 voters are running") {
			t.Errorf("the learner has not stopped:\n%s", s.log)
		}
	})
}

// Members 1 and 2 are restored from copies. Then their snapshots, and perhaps the one of member 3, contain the writes that differ,
// but the logs do not. Member 3 still recognizes that the others lack its last write.
func testNewerDataMeetsASnapshot(t *testing.T, run Run) {
	t.Parallel()
	snapshots := strings.NewReplacer("--port", "--snapshot-entries 1 --port")
	two := lineOf(startAll, 0) + lineOf(startAll, 1) + "sleep 5\n"
	for _, three := range []string{lineOf(startAll, 2), snapshots.Replace(lineOf(startAll, 2))} {
		runStory(t, run, two+three+"sleep 3\ncurl http://127.0.0.1:12380/-/leader -XPUT -d 1"+putScript+`
			sleep 1
			cp -r raftexample-1 copy-1
			cp -r raftexample-2 copy-2
			curl http://127.0.0.1:12380/-/leader -XPUT -d 3
			curl http://127.0.0.1:12380/k -XPUT -d new
			sleep 1`+stopAll+`
			mv raftexample-1 old-1
			mv raftexample-2 old-2
			mv copy-1 raftexample-1
			mv copy-2 raftexample-2`+snapshots.Replace(two)+`
			curl http://127.0.0.1:12380/other -XPUT -d 1
			sleep 1
			kill -9 $n1; wait $n1
			kill -9 $n2; wait $n2`+two+three+"sleep 20", func(s *shell) {
			if stopped := s.stopped(); len(stopped) != 1 || !strings.Contains(stopped[0].err.Error(), "lacks log entries") {
				t.Errorf("member 3 has not stopped: the members return %q\n%s", s.reads("k", "12380", "22380", "32380"), s.log)
			}
		})
	}
}

// A learner that no longer has a leader proves nothing about the cluster's majority.
func testLearnerWithoutVoters(t *testing.T, run Run) {
	t.Parallel()
	learner := strings.Join(lines(joinScript("1", "4"))[:3], "\n")
	remove := "\nrm -r raftexample-1\nrm -r raftexample-2\nrm -r raftexample-3\n"
	t.Run("started over without the learner", func(t *testing.T) {
		for _, restart := range []string{"", "\nkill $n4; wait $n4" + lineOf(learner, 1)} {
			runStory(t, run, startAll+learner+putScript+stopAll+remove+restart+startAll+`
				curl http://127.0.0.1:12380/k -XPUT -d new
				curl http://127.0.0.1:12380/-/members/4?learner -XPOST -d http://127.0.0.1:42379
				sleep 20`, func(s *shell) {
				for i, got := range s.reads("k", "12380", "22380", "32380") {
					if got != "new" {
						t.Errorf("member %d returns %q", i+1, got)
					}
				}
				if stopped := s.stopped(); len(stopped) != 1 || stopped[0].name != "n4" {
					t.Errorf("not exactly the learner has stopped: %v\n%s", stopped, s.log)
				}
			})
		}
	})
	t.Run("the majority is lost", func(t *testing.T) {
		runStory(t, run, startAll+learner+putScript+stopAll+`
			sleep 5
			curl http://127.0.0.1:42380/-/leader
			raftexample --id 3 --cluster 3=http://127.0.0.1:32379 --port 32380 --force-new-cluster & n3=$!
			sleep 5`, func(s *shell) {
			if got := s.reads("k", "32380"); got[0] != "v" {
				t.Errorf("member 3 returns %q\n%s", got, s.log)
			}
			if status, leader := s.request(http.MethodGet, "http://127.0.0.1:42380/-/leader", ""); status == http.StatusOK {
				t.Errorf("the learner still reports the leader %s", leader)
			}
		})
	})
}

// The disks of two members are not mounted, so these members start a new cluster. The third member knows that their directories are new,
// and advises to mount the disks. Then all acknowledged writes are there.
func testDisksAreNotMounted(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+stopAll+lineOf(startAll, 0)+lineOf(startAll, 1)+"sleep 3"+putScript+`
		kill $n1; wait $n1
		kill $n2; wait $n2
		mv raftexample-1 disk-1
		mv raftexample-2 disk-2`+startAll+"sleep 5", func(s *shell) {
		if stopped := s.stopped(); len(stopped) != 1 || !strings.Contains(stopped[0].err.Error(), "first check the working directories of the other members, and that their disks are mounted") {
			t.Fatalf("member 3 has not stopped with this advice:\n%s", s.log)
		}
		s.runAll(`
			kill $n1; wait $n1
			kill $n2; wait $n2
			mv raftexample-1 empty-1
			mv raftexample-2 empty-2
			mv disk-1 raftexample-1
			mv disk-2 raftexample-2` + startAll)
		checkValue(t, "v", "12380", "22380", "32380")(s)
	})
}

// Members 1 and 2 are restored from backups, because machine 3 is lost. Later, machine 3 boots with a full disk, so it cannot
// record the new epochs of the others. They must not stop.
func testLostMachineBootsAfterARestore(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+putScript+stopAll+`
		cp -r raftexample-1 backup-1
		cp -r raftexample-2 backup-2`+startAll+"sleep 5"+stopAll+`
		mv raftexample-1 old-1
		mv raftexample-2 old-2
		mv backup-1 raftexample-1
		mv backup-2 raftexample-2`+lineOf(startAll, 0)+lineOf(startAll, 1)+"sleep 5"+strings.Repeat(`
		curl http://127.0.0.1:12380/-/leader -XPUT -d 1
		curl http://127.0.0.1:12380/-/leader -XPUT -d 2`, 3)+`
		curl http://127.0.0.1:12380/k -XPUT -d new
		fill raftexample-3`+lineOf(startAll, 2)+"sleep 10", checkValue(t, "new", "12380", "22380"))
}

// Member 3 was down when member 4 was added, but member 4 has asked it for its vote. With --force-new-cluster, member 3 starts a
// new cluster, whose log does not mention member 4. So the operator can add a new member with this ID.
func testAddAMemberThatWasNotInTheLog(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+putScript+"kill $n3; wait $n3"+joinScript("1", "4")+`
		kill -9 $n1; wait $n1
		kill -9 $n2; wait $n2`+lineOf(startAll, 2)+`
		sleep 5
		kill $n3; wait $n3
		kill $n4; wait $n4
		rm -r raftexample-4
		raftexample --id 3 --cluster 3=http://127.0.0.1:32379 --port 32380 --force-new-cluster & n3=$!
		sleep 5`+joinScript("3", "4"), checkValue(t, "v", "32380", "42380"))
}

// Member 2 has started a new cluster. Then the operator moves all three members by mistake. The members of the two clusters reject
// each other.
func testMoveWithTheOldCluster(t *testing.T, run Run) {
	t.Parallel()
	for _, order := range [][]int{{0, 2, 1}, {1, 0, 2}} {
		runStory(t, run, startAll+putScript+stopAll+`
			raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!
			sleep 5
			kill $n2; wait $n2`+lineOf(moveAll, order[0])+lineOf(moveAll, order[1])+"sleep 5"+lineOf(moveAll, order[2])+"sleep 5", func(s *shell) {
			if stopped := s.stopped(); len(stopped) == 0 || !strings.Contains(stopped[0].err.Error(), "has never seen this data directory") {
				t.Errorf("no member has rejected the other cluster:\n%s", s.log)
			}
		})
	}
}

// A cluster had one voter and two learners. Later, the learners were promoted, and all members have moved away and back. Then
// somebody restores a copy of member 1, in which it is still the only voter. The copy stops, although it has a leader.
func testCopyOfTheOnlyVoter(t *testing.T, run Run) {
	t.Parallel()
	two, three := lines(joinScript("1", "2")), lines(joinScript("1", "3"))
	runStory(t, run, lineOf("raftexample --id 1 --cluster 1=http://127.0.0.1:12379 --port 12380 & n1=$!", 0)+"sleep 3\n"+strings.Join(slices.Concat(two[:3], three[:3]), "\n")+`
		kill $n1; wait $n1
		cp -r raftexample-1 copy
		raftexample --id 1 --cluster $three --port 12380 & n1=$!
		sleep 5
		`+strings.Join(slices.Concat(two[3:], three[3:]), "\n")+stopAll+moveAll+stopAll+strings.ReplaceAll(moveAll, "$moved", "$three")+`
		kill $n1; wait $n1
		mv raftexample-1 away
		mv copy raftexample-1
		raftexample --id 1 --cluster $three --port 12380 & n1=$!
		sleep 5`, func(s *shell) {
		if stopped := s.stopped(); len(stopped) != 1 || !strings.Contains(stopped[0].err.Error(), "have moved without member 1") {
			t.Errorf("the copy has not stopped:\n%s", s.log)
		}
	})
}
