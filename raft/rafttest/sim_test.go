// Tests that run the simulator with many seeds, with the same seed twice, and with
// deliberate faults.

package rafttest

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
)

var (
	seedCount = flag.Uint64("seeds", 0, "number of seeds to run")
	duration  = flag.Duration("duration", 0, "run random seeds for this long")
)

// TestReplay runs the seed in RAFT_SEED, and logs its events.
func TestReplay(t *testing.T) {
	result, err := Run(testenv.Seed(t), Options{Trace: func(line string) { t.Log(line) }})
	t.Logf("%+v", result)
	if err != nil {
		t.Fatal(err)
	}
}

// Figure 3: whatever happens to nodes, disks and network, the five safety properties
// hold, and the group agrees after all faults have ended. The seeds do not depend on RAFT_SEED,
// because TestMutants relies on what they find.
func TestSeeds(t *testing.T) {
	count := cmp.Or(*seedCount, testenv.Pick[uint64](1000, 20000))
	first := uint64(1)
	if *duration > 0 {
		count = 1 << 62
		first = uint64(time.Now().UnixNano())
		t.Logf("first seed: %d", first)
	}

	var (
		next  atomic.Uint64
		wg    sync.WaitGroup
		mu    sync.Mutex
		total Result
		start = time.Now()
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for !t.Failed() {
				i := next.Add(1) - 1
				if i >= count || *duration > 0 && time.Since(start) > *duration {
					return
				}
				r, err := Run(first+i, Options{})
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				total.add(r)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	t.Logf("%d seeds in %v: %+v", min(next.Load(), count), time.Since(start).Round(time.Second), total)
	if t.Failed() || *duration > 0 {
		return
	}
	// A simulation proves something only if enough happens.
	per := func(n int) float64 { return float64(n) / float64(count) }
	if per(int(total.Committed)) < 15 || per(total.Leaders) < 2 || per(total.Reads) < 5 || per(total.Beside) < 2 ||
		per(total.Changes) < 2 || per(total.Snapshots) < 0.4 || per(total.Crashes) < 2 ||
		per(total.Recoveries) < 4 || per(total.Faults) < 0.5 || per(total.Repairs) < 0.1 || per(total.Stranded) > 0.003 {
		t.Errorf("too few events: %+v in %d seeds", total, count)
	}
}

func (r *Result) add(other Result) {
	r.Events += other.Events
	r.Committed += other.Committed
	r.Leaders += other.Leaders
	r.Changes += other.Changes
	r.Snapshots += other.Snapshots
	r.Reads += other.Reads
	r.Beside += other.Beside
	r.Crashes += other.Crashes
	r.Recoveries += other.Recoveries
	r.Faults += other.Faults
	r.Repairs += other.Repairs
	r.Stranded += other.Stranded
}

// The same seed causes the same events.
func TestDeterminism(t *testing.T) {
	run := func(seed uint64) string {
		h := fnv.New64a()
		result, err := Run(seed, Options{Trace: func(line string) { fmt.Fprintln(h, line) }})
		return fmt.Sprintf("%+v %v %x", result, err, h.Sum64())
	}
	for seed := uint64(1); seed <= 20; seed++ {
		if a, b := run(seed), run(seed); a != b {
			t.Fatalf("seed %d: the first run returned\n%s\nand the second\n%s", seed, a, b)
		}
	}
}

// The checks detect deliberate faults after a few seeds, with both kinds of disks.
func TestInjectedBugsAreDetected(t *testing.T) {
	for _, tt := range []struct {
		name  string
		plant Plant
		disk  Disk
	}{
		{"disks that lose what they acknowledged", PlantLostAck, DiskModel},
		{"files that lose what they acknowledged", PlantLostAck, DiskFiles},
		{"a log that skips one sync in fifty", PlantSkippedSync, DiskFiles},
		{"reads without asking anyone", PlantStaleRead, DiskModel},
		{"reads without asking anyone, files", PlantStaleRead, DiskFiles},
		{"notes that are late", PlantLateNotes, DiskModel},
		{"notes that are late, files", PlantLateNotes, DiskFiles},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for seed := uint64(1); seed <= 100; seed++ {
				_, err := Run(seed, Options{Plant: tt.plant, Disk: tt.disk})
				if f, ok := errors.AsType[*Failure](err); ok {
					t.Logf("found with seed %d: %s", seed, f.Reason)
					return
				}
			}
			t.Error("not found in 100 seeds")
		})
	}
}
