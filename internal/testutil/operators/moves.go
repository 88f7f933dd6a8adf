// Moves to other addresses that go wrong, or that hide another mistake.

package operators

import (
	"context"
	"errors"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/raftexample/raft/vfs"
)

const putScript = "\ncurl http://127.0.0.1:12380/k -XPUT -d v\n"

// lineOf returns a line of a script.
func lineOf(script string, i int) string { return "\n" + lines(script)[i] + "\n" }

// joinScript adds a member to the cluster of another member. Its ID is a single digit.
func joinScript(to, id string) string {
	return strings.NewReplacer("TO", to, "ID", id).Replace(`
		curl http://127.0.0.1:TO2380/-/members/ID?learner -XPOST -d http://127.0.0.1:ID2379
		raftexample --id ID --cluster TO=http://127.0.0.1:TO2379,ID=http://127.0.0.1:ID2379 --port ID2380 --join & nID=$!
		sleep 5
		curl http://127.0.0.1:TO2380/-/members/ID -XPOST
		sleep 2`)
}

// growScript starts a cluster of one member, and adds two members.
func growScript() string {
	return lineOf("raftexample --id 1 --cluster 1=http://127.0.0.1:12379 --port 12380 & n1=$!", 0) + "sleep 3" + joinScript("1", "2") + joinScript("1", "3")
}

// forceNewScript starts a cluster with --force-new-cluster on member 2, and adds members 4 and 5.
func forceNewScript() string {
	return startAll + putScript + stopAll + lineOf("raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!", 0) +
		"sleep 5" + joinScript("2", "4") + joinScript("2", "5")
}

// runStory runs a script, and then calls check.
func runStory(t *testing.T, run Run, script string, check func(s *shell)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newShell(t, run)
		defer s.exit()
		s.runAll(prelude + "\n" + script)
		check(s)
	})
}

// reads returns what each of these members returns for a key.
func (s *shell) reads(key string, addresses ...string) (values []string) {
	for _, address := range addresses {
		_, value := s.request("GET", "http://127.0.0.1:"+address+"/"+key, "")
		values = append(values, value)
	}
	return values
}

// checkValue returns a function that checks that these nodes return a value, and that no node has stopped.
func checkValue(t *testing.T, value string, ports ...string) func(*shell) {
	return func(s *shell) {
		for i, got := range s.reads("k", ports...) {
			if got != value {
				t.Errorf("port %s returns %q, want %q", ports[i], got, value)
			}
		}
		for _, p := range s.stopped() {
			t.Errorf("%s has stopped: %v", p.name, p.err)
		}
		if t.Failed() {
			t.Log(s.log)
		}
	}
}

// The leader has more log entries than the others when all members move, because no other member has received its last
// writes. The move still ends for this member: it accepts later changes of URLs, and it no longer needs --new-addresses.
func testMoveWithTheLongestLog(t *testing.T, run Run) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShell(t, run)
		defer s.exit()
		s.runAll(prelude + startAll + `
			curl http://127.0.0.1:12380/-/leader -XPUT -d 1
			kill -9 $n2; wait $n2
			kill -9 $n3; wait $n3`)
		var writes sync.WaitGroup
		for range 20 {
			writes.Go(func() { s.request("PUT", "http://127.0.0.1:12380/k", "1") })
		}
		writes.Wait()
		s.runAll(`
			kill -9 $n1; wait $n1
			raftexample --id 2 --cluster $moved --port 22380 --new-addresses & n2=$!
			raftexample --id 3 --cluster $moved --port 32380 --new-addresses & n3=$!
			sleep 5
			raftexample --id 1 --cluster $moved --port 12380 --new-addresses & n1=$!
			sleep 5
			curl http://127.0.0.1:12380/-/leader -XPUT -d 2
			kill $n3; wait $n3
			curl http://127.0.0.1:12380/-/members/3 -XPUT -d http://127.0.0.1:43379
			sleep 1`)
		if _, list := s.request("GET", "http://127.0.0.1:12380/-/members", ""); !strings.Contains(list, "http://127.0.0.1:43379") {
			t.Errorf("member 3 has moved again, but member 1 returns %s", list)
		}
		s.runAll(`
			kill $n1; wait $n1
			raftexample --id 1 --cluster $moved --port 12380 & n1=$!`)
		time.Sleep(5 * time.Second)
		if stopped := s.stopped(); len(stopped) > 0 {
			t.Errorf("without --new-addresses, member 1 stops: %v", stopped[0].err)
		}
	})
}

// Each service file lists other members, because the cluster has grown. All members try to move, and cannot find each other.
// The operator returns to the old addresses, or corrects the lists. In another trial, only one member has tried to move.
func testFailedMoveIsUndone(t *testing.T, run Run) {
	t.Parallel()
	const (
		apart = `
			raftexample --id 1 --cluster 1=http://127.0.0.1:13379 --port 12380 --new-addresses & n1=$!
			raftexample --id 2 --cluster 1=http://127.0.0.1:13379,2=http://127.0.0.1:23379 --port 22380 --new-addresses & n2=$!
			raftexample --id 3 --cluster 1=http://127.0.0.1:13379,3=http://127.0.0.1:33379 --port 32380 --new-addresses & n3=$!
			sleep 8` + stopAll
		one = `
			raftexample --id 1 --cluster $moved --port 12380 --new-addresses & n1=$!
			sleep 8
			kill $n1; wait $n1`
		again = `
			raftexample --id 1 --cluster http://127.0.0.1:14379,http://127.0.0.1:24379,http://127.0.0.1:34379 --port 12380 --new-addresses & n1=$!
			sleep 8
			kill $n1; wait $n1`
		leftIn = `
			raftexample --id 2 --cluster $three --port 22380 & n2=$!
			raftexample --id 3 --cluster $three --port 32380 & n3=$!
			sleep 5
			raftexample --id 1 --cluster $three --port 12380 --new-addresses & n1=$!
			sleep 5`
	)
	for _, then := range []string{apart + startAll, apart + moveAll, apart + startAll + stopAll + moveAll, one + startAll, one + again + startAll, one + moveAll, one + leftIn} {
		synctest.Test(t, func(t *testing.T) {
			s := newShell(t, run)
			defer s.exit()
			s.runAll(prelude + growScript() + putScript + stopAll + then)
			if then == one+startAll || then == one+again+startAll {
				s.followAdvice() // a member that returns before the others needs another start
			}
			if got := s.reads("k", "12380", "22380", "32380"); got[0] != "v" || got[1] != "v" || got[2] != "v" {
				t.Errorf("%s\nThe members return %q.\n%s", then, got, s.log)
			}
		})
	}
}

// All members have moved, and --new-addresses is still in the service files. Then one member gets another port while all
// members are down. It must not leave the cluster alone.
func testOneMoreAddressAfterAMove(t *testing.T, run Run) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShell(t, run)
		defer s.exit()
		s.runAll(prelude + startAll + stopAll + moveAll + "curl http://127.0.0.1:12380/k -XPUT -d v" + stopAll + `
			raftexample --id 2 --cluster http://127.0.0.1:13379,http://127.0.0.1:43379,http://127.0.0.1:33379 --port 22380 --new-addresses & n2=$!
			sleep 3
			raftexample --id 1 --cluster $moved --port 12380 --new-addresses & n1=$!
			raftexample --id 3 --cluster $moved --port 32380 --new-addresses & n3=$!
			sleep 8`)
		if got := s.reads("k", "22380"); got[0] != "v" {
			t.Errorf("member 2 returns %q\n%s", got, s.log)
		}
	})
}

// A cluster that --force-new-cluster has started moves to another port and back. The flag is still in the service file, and must
// not take effect again.
func testFlagWorksOnceDespiteMoves(t *testing.T, run Run) {
	t.Parallel()
	r := runScript(t, run, lines(startAll+stopAll+`
		raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster & n2=$!
		sleep 5
		kill $n2; wait $n2
		raftexample --id 2 --cluster 2=http://127.0.0.1:23379 --port 22380 --force-new-cluster --new-addresses & n2=$!
		sleep 5
		kill $n2; wait $n2
		raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster --new-addresses & n2=$!
		sleep 5
		kill $n2; wait $n2
		raftexample --id 2 --cluster 2=http://127.0.0.1:22379 --port 22380 --force-new-cluster --new-addresses & n2=$!
		sleep 5`))
	if n := strings.Count(r.log, "started a new cluster with only this member"); n != 1 {
		t.Errorf("the flag has taken effect %d times:\n%s", n, r)
	}
}

// An operator restores an old copy of member 1, and a move with --new-addresses comes before or after that. The copy must still be
// recognized as old. Otherwise, it could elect a leader together with member 2, which also lacks an acknowledged write.
func testMoveDoesNotHideAnOldCopy(t *testing.T, run Run) {
	t.Parallel()
	copyOne := `
		curl http://127.0.0.1:12380/-/leader -XPUT -d 3
		curl http://127.0.0.1:32380/k -XPUT -d old
		sleep 2
		kill $n1; wait $n1
		cp -r raftexample-1 copy
		raftexample --id 1 --cluster $three --port 12380 & n1=$!
		sleep 8`
	writeNew := `
		kill $n2; wait $n2
		curl http://127.0.0.1:32380/k -XPUT -d new
		sleep 1`
	restore := func(start string) string {
		return `
			kill -9 $n1; wait $n1
			kill -9 $n3; wait $n3
			rm -r raftexample-1
			mv copy raftexample-1` + lineOf(start, 0) + lineOf(start, 1) + "sleep 10" + lineOf(start, 2) + "sleep 10"
	}
	for name, script := range map[string]string{
		"the copy is from before a move, and the flag is still in the service files": startAll + "curl http://127.0.0.1:12380/k -XPUT -d old" + stopAll +
			"cp -r raftexample-1 copy" + moveAll + "sleep 5\ncurl http://127.0.0.1:12380/-/leader -XPUT -d 3" + writeNew + restore(moveAll),
		"the copy was in a trial": startAll + copyOne + writeNew + `
			raftexample --id 1 --cluster $moved --port 13380 --data-dir copy --new-addresses & t1=$!
			sleep 5
			kill $t1; wait $t1` + restore(startAll),
		"member 2 has tried to move": startAll + copyOne + "\nkill $n2; wait $n2" + lineOf(moveAll, 1) + "sleep 5" + writeNew + restore(startAll),
	} {
		runStory(t, run, script, func(s *shell) {
			if got := s.reads("k", "22380", "32380"); got[0] != "new" || got[1] != "new" {
				t.Errorf("%s: reads return %q, but the client had written new\n%s", name, got, s.log)
			}
		})
	}
}

// The power fails during a move, when the log contains some of the new URLs. Member 3 is lost. The others return to their old
// addresses, perhaps after each has tried other addresses alone, and find each other.
func testReturnFromHalfAMove(t *testing.T, run Run) {
	t.Parallel()
	const apart = `
		raftexample --id 1 --cluster http://127.0.0.1:14379,http://127.0.0.1:24379,http://127.0.0.1:34379 --port 12380 --new-addresses & n1=$!
		sleep 3
		kill $n1; wait $n1
		raftexample --id 2 --cluster http://127.0.0.1:14379,http://127.0.0.1:24379,http://127.0.0.1:34379 --port 22380 --new-addresses & n2=$!
		sleep 3
		kill $n2; wait $n2`
	for i := 0; i < 16 && !t.Failed(); i++ { // the leader logs the URLs in a random order
		runStory(t, run, startAll+putScript+stopAll+lineOf(moveAll, 0)+lineOf(moveAll, 1), func(s *shell) {
			for strings.Count(s.log.String(), "is ready") < 2 {
				time.Sleep(10 * time.Millisecond)
			}
			time.Sleep(time.Duration(100+10*i) * time.Millisecond)
			s.runAll("kill -9 $n1; wait $n1\nkill -9 $n2; wait $n2" + []string{"", apart}[i%2] + lineOf(startAll, 0) + lineOf(startAll, 1) + "sleep 30")
			if strings.Count(s.log.String(), "the move to new addresses was not completed") == 2 { // otherwise, the move was completed
				checkValue(t, "v", "12380", "22380")(s)
			}
		})
	}
}

// The power fails at the end of a move, after a member has saved the new list in member.json, but before it has recorded in
// sessions.json that the move is complete. Then the operator removes --new-addresses.
func testCrashAtTheEndOfAMove(t *testing.T, run Run) {
	t.Parallel()
	const file = "raftexample-2/sessions.json"
	runStory(t, run, startAll+putScript+stopAll+lineOf(moveAll, 0)+lineOf(moveAll, 1)+lineOf(moveAll, 2), func(s *shell) {
		for last := ""; ; time.Sleep(time.Millisecond) {
			content, err := vfs.ReadFile(s.own, file)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(content), "moving") {
				last = string(content)
			} else if last != "" { // member 2 has just replaced both files
				s.run("kill -9 $n2; wait $n2")
				if err := vfs.WriteFile(s.own, file, []byte(last)); err != nil {
					t.Fatal(err)
				}
				break
			}
		}
		s.runAll("raftexample --id 2 --cluster $moved --port 22380 & n2=$!\nsleep 8")
		checkValue(t, "v", "12380", "22380", "32380")(s)
	})
}

// Member 3 was down while the others moved, and follows them later. Its list can differ from theirs, and it can keep its address.
func testMemberFollowsAMove(t *testing.T, run Run) {
	t.Parallel()
	const list = " --cluster http://127.0.0.1:13379,http://127.0.0.1:23379,http://127.0.0.1:32379 "
	for name, script := range map[string]string{
		"it has another new address": lineOf(moveAll, 0) + lineOf(moveAll, 1) + `sleep 5
			curl http://127.0.0.1:12380/-/members/3 -XPUT -d http://127.0.0.1:43379
			raftexample --id 3 --cluster http://127.0.0.1:13379,http://127.0.0.1:23379,http://127.0.0.1:43379 --port 32380 --new-addresses & n3=$!`,
		"it keeps its address": `
			raftexample --id 1` + list + `--port 12380 --new-addresses & n1=$!
			raftexample --id 2` + list + `--port 22380 --new-addresses & n2=$!
			sleep 5
			raftexample --id 3` + list + `--port 32380 --new-addresses & n3=$!`,
		"the others have listed only themselves": `
			raftexample --id 1 --cluster http://127.0.0.1:13379,http://127.0.0.1:23379 --port 12380 --new-addresses & n1=$!
			raftexample --id 2 --cluster http://127.0.0.1:13379,http://127.0.0.1:23379 --port 22380 --new-addresses & n2=$!
			sleep 5
			raftexample --id 3 --cluster $moved --port 32380 --new-addresses & n3=$!`,
	} {
		t.Run(name, func(t *testing.T) {
			runStory(t, run, startAll+putScript+stopAll+script+"\nsleep 10", checkValue(t, "v", "12380", "22380", "32380"))
		})
	}
}

// A cluster has grown from one member, and has moved. Then it loses its majority for the first time, and --force-new-cluster works
// without the cluster ID.
func testForceNewClusterAfterAMove(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, growScript()+putScript+stopAll+moveAll+stopAll+`
		raftexample --id 1 --cluster 1=http://127.0.0.1:13379 --port 12380 --force-new-cluster & n1=$!
		sleep 5`, checkValue(t, "v", "12380"))
}

// Two of three members get new addresses. One list has a mistake, and the operator corrects it, but leaves out --new-addresses. The
// move continues. If the operator returns to the old command lines, the members find each other, too.
func testMoveContinuesWithoutTheFlag(t *testing.T, run Run) {
	t.Parallel()
	start := func(list, flag string) string {
		return strings.NewReplacer("$three", list, " & ", flag+" & ").Replace(startAll + "sleep 5")
	}
	const now, typo = "http://127.0.0.1:13379,http://127.0.0.1:23379,http://127.0.0.1:32379", "http://127.0.0.1:14379,http://127.0.0.1:23379,http://127.0.0.1:32379"
	begun := putScript + stopAll + lineOf(start(now, " --new-addresses"), 0) + lineOf(start(typo, " --new-addresses"), 1) + "sleep 2" + lineOf(start(now, " --new-addresses"), 2) + "sleep 3" + stopAll
	for name, then := range map[string]string{
		"new list":                 start(now, ""),
		"old list":                 startAll + "sleep 5",
		"new list, then old lists": start(now, "") + stopAll + start("$three", " --new-addresses"),
	} {
		t.Run(name, func(t *testing.T) {
			runStory(t, run, startAll+begun+then, func(s *shell) {
				s.followAdvice() // because member 3 has kept its address, and does not know of the move
				checkValue(t, "v", "12380", "22380", "32380")(s)
			})
		})
	}
}

// startKeepingAddress starts a member with --new-addresses. Members 1 and 3 get new addresses, and member 2 keeps its own.
func startKeepingAddress(id string) string {
	return strings.ReplaceAll("\nraftexample --id ID --cluster http://127.0.0.1:13379,http://127.0.0.1:22379,http://127.0.0.1:33379 --new-addresses --port ID2380 & nID=$!\nsleep 5\n", "ID", id)
}

// One member keeps its address, and all members have the same list and flags. The members that are running find each other, if
// necessary after a restart.
func testMajorityMovesWhileOneAddressStays(t *testing.T, run Run) {
	t.Parallel()
	stop := "\nkill $n1; wait $n1\nkill $n2; wait $n2"
	runStory(t, run, startAll+putScript+stopAll+startKeepingAddress("1")+startKeepingAddress("2")+"sleep 10"+stop+startKeepingAddress("1")+startKeepingAddress("2")+"sleep 10\nkill $n1; wait $n1"+startKeepingAddress("1")+"sleep 10", checkValue(t, "v", "12380", "22380"))
}

// As before, but all members are running. The operator restarts member 1, announces its URL, and then follows its advice.
func testAllMoveWhileOneAddressStays(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+putScript+stopAll+startKeepingAddress("1")+startKeepingAddress("2")+startKeepingAddress("3")+"sleep 10\nkill $n1; wait $n1"+startKeepingAddress("1")+`
		sleep 10
		curl http://127.0.0.1:32380/-/members/1 -XPUT -d http://127.0.0.1:13379
		sleep 5`, func(s *shell) {
		for range 3 {
			s.runAll("kill $n1; wait $n1" + startKeepingAddress("1") + "sleep 10")
		}
		checkValue(t, "v", "12380", "22380", "32380")(s)
	})
}

// With an early version, member 1 has tried to move alone. All members are upgraded, and return to the old addresses.
func testUpgradeDuringAMove(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, growScript()+putScript+stopAll+lineOf(moveAll, 0)+"sleep 8\nkill $n1; wait $n1", func(s *shell) {
		const name = "raftexample-1/sessions.json"
		content, err := vfs.ReadFile(s.own, name)
		if err != nil {
			t.Fatal(err)
		}
		content = regexp.MustCompile(`,"(before|left|forced)":("[^"]*"|\w+)`).ReplaceAll(content, nil) // as f6c20aa writes it
		if err := vfs.WriteFile(s.own, name, content); err != nil {
			t.Fatal(err)
		}
		s.runAll(startAll + "sleep 10")
		for range 3 {
			s.runAll("kill $n1; wait $n1\nraftexample --id 1 --cluster $three --port 12380 --new-addresses & n1=$!\nsleep 10")
		}
		checkValue(t, "v", "12380", "22380", "32380")(s)
	})
}

// Only member 1 has tried to move. All members return to the old addresses with --new-addresses.
func testAllReturnWithTheFlag(t *testing.T, run Run) {
	t.Parallel()
	back := func(id string) string {
		return strings.ReplaceAll("\nraftexample --id ID --cluster $three --port ID2380 --new-addresses & nID=$!\nsleep 4\n", "ID", id)
	}
	runStory(t, run, growScript()+putScript+stopAll+lineOf(moveAll, 0)+"sleep 8\nkill $n1; wait $n1"+back("1")+back("2")+back("3")+"sleep 10", func(s *shell) {
		for range 2 {
			s.runAll("kill $n1; wait $n1" + back("1") + "sleep 10")
		}
		checkValue(t, "v", "12380", "22380", "32380")(s)
	})
}

// The cluster has grown from one member. Member 3 was down while the others moved, and moved back. It follows them, although its
// stored list is the same as theirs.
func testMemberFollowsAMoveAndBack(t *testing.T, run Run) {
	t.Parallel()
	back := strings.ReplaceAll(moveAll, "$moved", "$three")
	runStory(t, run, growScript()+putScript+stopAll+lineOf(moveAll, 0)+lineOf(moveAll, 1)+`
		sleep 5
		kill $n1; wait $n1
		kill $n2; wait $n2`+lineOf(back, 0)+lineOf(back, 1)+"sleep 5"+lineOf(back, 2)+"sleep 10", checkValue(t, "v", "12380", "22380", "32380"))
}

// All members have moved, and return to their first addresses without --new-addresses. They stop, and their advice works.
func testMoveBackWithoutTheFlag(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+putScript+stopAll+moveAll+stopAll+startAll, func(s *shell) {
		s.followAdvice()
		time.Sleep(5 * time.Second)
		checkValue(t, "v", "12380", "22380", "32380")(s)
	})
}

// Member 1 has tried to move, and has returned to the others. Then members 2 and 3 get new URLs. Member 1 must not replace them by
// the old URLs when it leads, because members 2 and 3 could not find each other without it.
func testReturnedMemberKeepsLaterURLs(t *testing.T, run Run) {
	t.Parallel()
	const list = " --cluster http://127.0.0.1:12379,http://127.0.0.1:42379,http://127.0.0.1:43379 "
	both := `
		raftexample --id 2` + list + `--port 22380 & n2=$!
		raftexample --id 3` + list + `--port 32380 & n3=$!
		sleep 10`
	runStory(t, run, startAll+putScript+"kill $n1; wait $n1"+lineOf(moveAll, 0)+`
		sleep 5
		kill $n1; wait $n1`+lineOf(startAll, 0)+`
		sleep 5
		curl http://127.0.0.1:32380/-/members/2 -XPUT -d http://127.0.0.1:42379
		kill $n2; wait $n2`+lineOf(both, 0)+`
		sleep 5
		curl http://127.0.0.1:22380/-/members/3 -XPUT -d http://127.0.0.1:43379
		kill $n3; wait $n3`+lineOf(both, 1)+`
		sleep 5
		curl http://127.0.0.1:12380/-/leader -XPUT -d 1
		sleep 5`+stopAll+both, checkValue(t, "v", "22380", "32380"))
}

// Members 1 to 3 move, and member 4 keeps its address. In whatever order they start, they find each other, perhaps after the restarts
// that their messages recommend.
func testMoveWithoutOneMember(t *testing.T, run Run) {
	t.Parallel()
	const flags = " --cluster http://127.0.0.1:13379,http://127.0.0.1:23379,http://127.0.0.1:33379,http://127.0.0.1:42379 --new-addresses --port "
	start := func(id string) string { return "\nraftexample --id " + id + flags + id + "2380 & n" + id + "=$!\n" }
	learner := strings.Join(lines(joinScript("1", "4"))[:3], "\n")
	for order, added := range map[string]string{"4123": learner, "1423": joinScript("1", "4"), "1234": learner} {
		script := startAll + added + putScript + stopAll + "kill $n4; wait $n4\n"
		for _, id := range order {
			script += start(string(id)) + "sleep 1\n"
		}
		runStory(t, run, script+"sleep 10", func(s *shell) {
			for range 3 {
				for _, p := range s.stopped() {
					s.runAll(start(p.name[1:]))
				}
				s.runAll("sleep 10")
			}
			checkValue(t, "v", "12380", "22380", "32380", "42380")(s)
		})
	}
}

// All members have moved. Then member 1 returns to its first address without --new-addresses, and finds the others.
func testOneMemberMovesBack(t *testing.T, run Run) {
	t.Parallel()
	runStory(t, run, startAll+putScript+stopAll+moveAll+"kill $n1; wait $n1"+lineOf(startAll, 0)+`
		sleep 5
		curl http://127.0.0.1:22380/-/members/1 -XPUT -d http://127.0.0.1:12379
		sleep 5`, checkValue(t, "v", "12380", "22380", "32380"))
}

// forward accepts connections, and forwards them to another address.
func (s *shell) forward(from, to string) {
	l, err := s.own.Listen(from)
	if err != nil {
		s.t.Fatal(err)
	}
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // until one of the two is closed
		_ = errors.Join(to.Close(), from.Close())
	}
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			if out, err := s.own.Dial(context.Background(), "tcp", to); err == nil {
				go pass(out, in)
				go pass(in, out)
			} else {
				_ = in.Close()
			}
		}
	}()
}

// The operator has changed the URLs of all members to those of proxies, but --cluster still lists their own URLs. After a power
// failure, all members start again.
func testMembersBehindProxies(t *testing.T, run Run) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShell(t, run)
		defer s.exit()
		s.runAll(prelude + startAll + putScript)
		for _, id := range []string{"1", "2", "3"} {
			s.forward("127.0.0.1:"+id+"3379", "127.0.0.1:"+id+"2379")
			s.runAll("curl http://127.0.0.1:12380/-/members/" + id + " -XPUT -d http://127.0.0.1:" + id + "3379\nsleep 3")
		}
		s.runAll(stopAll + startAll + "sleep 5")
		checkValue(t, "v", "12380", "22380", "32380")(s)
	})
}
