// Load. These tests check how long writes pause during a leader change, and that there are no unnecessary
// elections (§5.2, §5.6; diss. §9.3). Most of them measure time, so they do not run in parallel with other
// tests.

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// load runs clients that write continuously, and write each key only once.
type load struct {
	c    *Cluster
	stop func() // stops the clients, and waits for their last responses

	mu      sync.Mutex
	written map[string]string // keys and values of writes that returned 204
	refused []string          // keys of writes that returned 503
	last    time.Time         // when the last write succeeded
	longest time.Duration     // the longest time between two successful writes
	slowest time.Duration     // the duration of the slowest sync
}

// startLoad starts clients that write to all nodes in turn.
func startLoad(t *testing.T, c *Cluster, clients int, value string) *load {
	t.Helper()
	l := &load{c: c, written: map[string]string{}, last: time.Now()}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	l.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(l.stop)
	for id := range clients {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				key, value := fmt.Sprintf("w%d.%d", id, n), strconv.Itoa(n)+value
				l.record(t, key, value, testutil.Do("PUT", c.URL((id+n)%len(c.Nodes), "/"+key), value))
			}
		})
	}
	wg.Go(func() {
		if err := l.measureSyncs(ctx, filepath.Dir(c.Nodes[0].Dir)); err != nil {
			t.Error(err)
		}
	})
	return l
}

// record records a response.
func (l *load) record(t *testing.T, key, value string, a testutil.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch a.Status {
	case 204:
		l.written[key] = value
		l.longest = max(l.longest, time.Since(l.last))
		l.last = time.Now()
	case 503:
		l.refused = append(l.refused, key)
	case 504:
	case 0:
		time.Sleep(5 * time.Millisecond) // the node is down
	default:
		t.Errorf("PUT %s: %d %s", key, a.Status, a.Body)
	}
}

// measureSyncs continuously measures the slowest sync of the disk, so that pause can subtract the time that the disk
// needs.
func (l *load) measureSyncs(ctx context.Context, dir string) error {
	f, err := os.CreateTemp(dir, "sync")
	if err != nil {
		return err
	}
	defer f.Close()
	for ctx.Err() == nil {
		began := time.Now()
		_, err := f.WriteString("x")
		if err := errors.Join(err, f.Sync()); err != nil {
			return err
		}
		l.mu.Lock()
		l.slowest = max(l.slowest, time.Since(began))
		l.mu.Unlock()
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}

// waitForWrites waits until a number of further writes have succeeded.
func (l *load) waitForWrites(t *testing.T, writes int) {
	t.Helper()
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.written)
	}
	enough := count() + writes
	testutil.WaitFor(t, fmt.Sprintf("%d further writes", writes), func() bool { return count() >= enough })
}

// pause returns the longest time without a successful write since its last call. It subtracts the time that
// the disk needs from the start of an election to the first write, which is four syncs: for two votes, the
// first entry of the term, and the write.
func (l *load) pause() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	pause := l.longest - 4*l.slowest
	l.last, l.longest, l.slowest = time.Now(), 0, 0
	return pause
}

// check stops the clients. Then it checks that the cluster has every write that was acknowledged with 204, and
// no write that was rejected with 503.
func (l *load) check(t *testing.T) {
	t.Helper()
	l.stop()
	testutil.Put(t, l.c.URL(0, "/end"), "x") // so that node 1 has applied all earlier writes
	for key, value := range l.written {
		if a := testutil.Do("GET", l.c.URL(0, "/"+key+"?stale"), ""); a.Body != value {
			t.Errorf("the write of %s returned 204, but a read returns %d %.20q", key, a.Status, a.Body)
		}
	}
	for _, key := range l.refused {
		if a := testutil.Do("GET", l.c.URL(0, "/"+key+"?stale"), ""); a.Status != 404 {
			t.Errorf("the write of %s returned 503, but the key exists", key)
		}
	}
	t.Logf("%d writes returned 204, and %d returned 503", len(l.written), len(l.refused))
}

// After a crash of the leader, writes succeed again after about an election timeout. The test kills the
// leader 3 times, or 20 times in its long form, and then also checks the median.
func TestLeaderKilled(t *testing.T) {
	testenv.SkipIfQuick(t)
	c := Start(t, 3)
	l := startLoad(t, c, 16, "")
	var pauses []time.Duration
	for range testenv.Pick(3, 20) {
		lead := c.Leader()
		before := statusOf(t, c, lead).Term
		l.waitForWrites(t, 100)
		l.pause()
		c.Nodes[lead].Kill()
		l.waitForWrites(t, 200)
		pause := l.pause()
		// Followers wait up to 2*electionTimeout, and again after each split vote. The machine may also be busy.
		if terms := statusOf(t, c, c.Leader()).Term - before; pause > time.Duration(2*terms+1)*electionTimeout {
			t.Errorf("writes paused for %v, and the term grew by %d", pause, terms)
		}
		pauses = append(pauses, pause)
		c.Nodes[lead].Start()
		c.Ready(lead)
	}
	l.check(t)
	slices.Sort(pauses)
	t.Logf("pauses: %v", pauses)
	if median := pauses[len(pauses)/2]; len(pauses) >= 20 && median > electionTimeout*3/2 {
		t.Errorf("the median of the pauses is %v", median)
	}
}

// During a rolling restart, no write is lost, and writes pause for less than an election timeout, because a
// leader transfers leadership before it stops. It does not transfer leadership to a learner.
func TestRollingRestart(t *testing.T) {
	testenv.SkipIfQuick(t)
	c := Start(t, 3)
	c.Ready(c.AddLearner(0))
	l := startLoad(t, c, 16, "")
	for i, n := range c.Nodes[:3] {
		c.MakeLeader(i)
		l.waitForWrites(t, 100)
		l.pause()
		n.Stop()
		l.waitForWrites(t, 200)
		if pause := l.pause(); pause > electionTimeout {
			t.Errorf("writes paused for %v when node %d was stopped, want less than an election timeout", pause, i+1)
		}
		n.Start()
		c.Ready(i)
	}
	l.check(t)
}

// While the leader is running, there is no election, even if all nodes are busy. The test takes 5 s, or a
// minute in its long form.
func TestNoFalseElections(t *testing.T) {
	testenv.SkipIfQuick(t)
	c := Start(t, 3)
	before := statusOf(t, c, 0)
	l := startLoad(t, c, 256, strings.Repeat("x", 100))
	time.Sleep(testenv.Pick(5*time.Second, time.Minute))
	l.stop()
	for i := range c.Nodes {
		if now := statusOf(t, c, i); now.Term != before.Term && l.slowest < electionTimeout/2 {
			t.Errorf("there was an election: the term of node %d was %d, and is now %d", i+1, before.Term, now.Term)
		}
	}
	t.Logf("%d writes, longest pause %v, slowest sync %v", len(l.written), l.longest, l.slowest)
}

// Without a majority, a node rejects writes, never applies them later, and uses a limited amount of memory.
// The test takes 8 s, or a minute in its long form.
func TestFloodWithoutQuorum(t *testing.T) {
	testenv.SkipIfQuick(t)
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "v")
	memory := func() int { // MiB
		t.Helper()
		out, err := exec.Command("ps", "-o", "rss=", "-p", strconv.Itoa(c.Nodes[0].Pid())).Output()
		if err != nil {
			t.Fatal(err)
		}
		kib, err := strconv.Atoi(strings.TrimSpace(string(out)))
		if err != nil {
			t.Fatal(err)
		}
		return kib >> 10
	}
	before := memory()
	c.Nodes[1].Stop()
	c.Nodes[2].Stop()
	l := startLoad(t, c, 200, strings.Repeat("x", 10<<10))
	time.Sleep(testenv.Pick(8*time.Second, time.Minute))
	began := time.Now()
	l.stop()
	if took := time.Since(began); took > 7*time.Second {
		t.Errorf("the last response came %v after the end of the load", took)
	}
	after := memory()
	t.Logf("%d MiB, then %d MiB", before, after)
	if after > before+150 {
		t.Errorf("memory grew from %d MiB to %d MiB", before, after)
	}
	if len(l.refused) < 100 || len(l.written) > 0 {
		t.Errorf("%d writes were rejected and %d succeeded, want at least 100 and none", len(l.refused), len(l.written))
	}
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	l.refused = l.refused[:min(len(l.refused), 2000)]
	l.check(t)
}

// A leader that was paused has not yet noticed that there is a new leader. Even so, it does not return stale
// values.
func TestPausedLeader(t *testing.T) {
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "old")
	for round := range 3 {
		old := c.Leader()
		c.Nodes[old].Pause()
		value := fmt.Sprint("new ", round)
		testutil.Put(t, c.URL((old+1)%3, "/k"), value) // succeeds when there is another leader

		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				a := testutil.Do("GET", c.URL(old, "/k"), "")
				if a.Status != 503 && (a.Status != 200 || a.Body != value) {
					t.Errorf("the old leader returned %d %q after %q was written", a.Status, a.Body, value)
				}
			})
		}
		time.Sleep(100 * time.Millisecond) // so that the requests are pending when the old leader continues
		c.Nodes[old].Resume()
		wg.Wait()
		c.Ready(old)
	}
}
