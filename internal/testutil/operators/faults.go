// Faults that Raft tolerates: crashes, network partitions, disks that are full or hang, and snapshots that fail. The guards
// must not make them worse. The tests use the simulated machine of shell.go, in fake time.

package operators

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
)

// A fault affects one member. It returns the function that ends it.
type fault struct {
	name  string
	begin func(s *shell, p *process) (end func())
}

var toleratedFaults = []fault{
	{"crash", func(s *shell, p *process) func() {
		s.play("kill " + p.name)
		return func() { s.run(p.command(p.args...)) }
	}},
	{"network partition", func(s *shell, p *process) func() {
		s.isolated.Store(new(p.o.PeerAddress()))
		return func() { s.isolated.Store(nil) }
	}},
	{"disk that hangs", func(s *shell, p *process) func() {
		hang := func(hangs bool) {
			for _, dir := range []string{"/wal", "/snap"} {
				if err := s.machine.Hang(p.o.DataDir+dir, hangs); err != nil {
					s.t.Fatal(err)
				}
			}
		}
		hang(true)
		return func() { hang(false) }
	}},
	fullDisk,
	{"failing snapshots", failSnapshots},
}

// failSnapshots makes a member's snapshots fail, while it can still store its log. The member must accept writes and log the
// cause. It then restarts from its log, and takes a snapshot when the fault has ended.
func failSnapshots(s *shell, p *process) (end func()) {
	s.run("fill " + p.o.DataDir + "/snap")
	logged := len(p.output.String())
	for range p.o.SnapshotEntries {
		s.mustAccept([]*process{p}, "while snapshots fail")
	}
	s.write(p)
	time.Sleep(3 * time.Second)
	if !strings.Contains(p.output.String()[logged:], syscall.ENOSPC.Error()) {
		s.fail(p.name + " does not log why its snapshots fail")
	}
	return func() {
		s.play("kill " + p.name)
		s.run(p.command(p.args...))
		for _, fails := range []bool{true, false} {
			time.Sleep(10 * time.Second)
			if _, status := s.request("GET", "http://"+p.o.Address()+"/-/status", ""); !strings.Contains(status, fmt.Sprint(`"snapshotFails":`, fails)) {
				s.fail(fmt.Sprintf("%s returns %s, want snapshotFails %v", p.name, status, fails))
			}
			s.run("empty " + p.o.DataDir + "/snap")
		}
	}
}

var fullDisk = fault{"full disk", func(s *shell, p *process) func() {
	s.run("fill " + p.o.DataDir)
	return func() { s.run("empty " + p.o.DataDir) }
}}

// inject injects a fault into some of the members, for a while. It checks these rules:
//
//   - No member stops.
//   - If the other members are a majority, they accept writes.
//   - Soon after the fault has ended, every member accepts writes, even if the cluster has been idle.
func (s *shell) inject(f fault, victims []*process, length time.Duration, beforeEnd func()) {
	s.t.Helper()
	healthy := slices.DeleteFunc(s.running(), func(p *process) bool { return slices.Contains(victims, p) })
	var ends []func()
	for _, p := range victims {
		s.run(fmt.Sprintf("# %s of %s, for %v", f.name, p.name, length))
		ends = append(ends, f.begin(s, p))
	}
	if len(healthy) > len(victims) {
		s.write(healthy[0]) // with retries, because the members may have to elect a leader
		time.Sleep(5 * time.Second)
		for range 3 * segmentBytes / largeValue / len(healthy) { // so that a full disk has no room for the log
			s.mustAccept(healthy, "during the fault")
		}
		time.Sleep(length)
		s.mustAccept(healthy, "at the end of the fault")
	} else {
		for _, p := range s.running() {
			time.Sleep(length / 3)
			s.request("PUT", "http://"+p.o.Address()+"/large", "may fail")
		}
		time.Sleep(length)
	}
	beforeEnd()
	for _, end := range ends {
		end()
	}
	time.Sleep(15 * time.Second)
	for _, p := range s.stopped() {
		s.fail(fmt.Sprintf("%s has stopped: %v", p.name, p.err))
	}
	s.mustAccept(s.running(), "after the fault")
	s.write(s.running()[0])
}

// write writes a new key through a member. The function checkInvariants checks that the key is not lost.
func (s *shell) write(p *process) {
	s.run(fmt.Sprintf("curl http://%s/k%d -XPUT -d v", p.o.Address(), len(s.writes)))
}

const largeValue = 32 << 10

// mustAccept sends one write to each member, without a retry.
func (s *shell) mustAccept(members []*process, when string) {
	s.t.Helper()
	for _, p := range members {
		if status, body := s.request("PUT", "http://"+p.o.Address()+"/large", strings.Repeat("x", largeValue)); status != 204 {
			s.fail(fmt.Sprintf("%s, %s returns %d %s", when, p.name, status, body))
		}
	}
}

// TestToleratedFaults injects each fault into one random member, and then into several. The cluster has three founders,
// or has grown from one.
func TestToleratedFaults(t *testing.T, run Run) {
	t.Parallel()
	first := testenv.Seed(t)
	for seed := first; seed < first+testenv.Pick[uint64](1, 12); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			withShell(t, run, func(s *shell) {
				s.play([]string{
					"start 1 2 3 --snapshot-entries 30; sleep 3",
					"start 1 --cluster 1=:12379 --snapshot-entries 30; sleep 3; join 1 2 --snapshot-entries 30; join 1 3 --snapshot-entries 30",
				}[random.IntN(2)])
				for _, i := range random.Perm(2 * len(toleratedFaults)) {
					members := s.running()
					random.Shuffle(len(members), func(a, b int) { members[a], members[b] = members[b], members[a] })
					victims := members[:1+i%2*(1+random.IntN(2))]
					s.inject(toleratedFaults[i/2], victims, 100*time.Millisecond<<random.IntN(10), func() {})
				}
				if wrong := s.checkInvariants(); wrong != "" {
					s.fail(wrong)
				}
			})
		})
	}
}

// TestDiskIsFullForHours checks that a member with a full disk does not need more and more memory, and still returns its
// status and stale reads. The test measures the memory of the process,
// so it does not run in parallel with other tests.
func TestDiskIsFullForHours(t *testing.T, run Run) {
	testenv.SkipIfQuick(t)
	testenv.SkipIfRace(t) // it adds only time to TestToleratedFaults
	inUse := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc >> 20)
	}
	withShell(t, run, func(s *shell) {
		s.play("up; put 1 k v")
		s.inject(fullDisk, s.running()[2:], time.Minute, func() {
			before := inUse()
			time.Sleep(testenv.Pick(20*time.Minute, 2*time.Hour))
			if after := inUse(); after > before+8 {
				t.Errorf("the memory in use has grown from %d MiB to %d MiB", before, after)
			}
			next := 3 - slices.Index([]string{"", "1", "2"}, s.reads("-/leader", "12380")[0])
			s.play("lead 1 " + strconv.Itoa(next))
			time.Sleep(time.Second)
			got := slices.Concat(s.reads("k?stale", "32380"), s.reads("-/leader", "32380"))
			if want := []string{"v", strconv.Itoa(next)}; !slices.Equal(got, want) {
				t.Errorf("the member returns %q as the value and the leader, want %q", got, want)
			}
		})
	})
}
