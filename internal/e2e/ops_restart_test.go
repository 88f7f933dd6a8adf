// Restarts: a rolling restart with goreman, as for an upgrade, and the restart of a single follower.

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// After goreman has restarted each node, goreman is still running, and the cluster has not lost any
// write. In its long form, the test restarts each node three times.
func TestRestartEveryNodeInTurn(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	term := newShell(t)
	term.start(startCluster)
	goreman := term.running[0]
	url := func(node int) string { return "http://127.0.0.1:" + term.ports[4+node%3] }

	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	var written [3]int // the number of acknowledged writes of each writer
	for w := range written {
		writers.Go(func() {
			for ctx.Err() == nil {
				// If a node does not respond because it is restarting, try the next node.
				for try := w; testutil.Do("PUT", fmt.Sprintf("%s/%d-%d", url(try), w, written[w]), "v").Status != 204; try++ {
					if !goreman.Running() {
						return
					}
				}
				written[w]++
			}
		})
	}

	rounds := testenv.Pick(1, 3)
	for range rounds {
		for node := range 3 {
			if out, err := term.command(fmt.Sprintf("go tool goreman run restart raftexample%d", node+1)).CombinedOutput(); err != nil {
				t.Errorf("restart node %d: %v\n%s", node+1, err, out)
			}
			testutil.WaitFor(t, "the restarted node", func() bool {
				return !goreman.Running() || testutil.Do("GET", url(node)+"/-/ready", "").Status == 200
			})
			if !goreman.Running() {
				t.Fatalf("goreman exited when node %d was restarted", node+1)
			}
		}
	}
	stop()
	writers.Wait()

	for w, n := range written {
		if n == 0 {
			t.Errorf("writer %d wrote nothing", w)
		}
		for i := range n {
			if key := fmt.Sprintf("%s/%d-%d", url(i), w, i); testutil.Retry(t, "GET", key, "").Status != 200 {
				t.Errorf("%s is missing", key)
			}
		}
	}
	if starts := strings.Count(goreman.Output(), "listens at"); starts != 3+3*rounds {
		t.Errorf("nodes were started %d times, want %d", starts, 3+3*rounds)
	}
	term.interrupt()
}

// A restarted follower has the correct term, even if no write follows its restart. So its first write
// needs only one log entry. With the wrong term in its ticket, the entry would have no effect, so a
// second entry would be necessary.
func TestRestartedFollowerKnowsItsTerm(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "v")
	follower := (c.Leader() + 1) % 3
	// The follower learns the commit index, and saves it when it stops. Otherwise, a Ready would report the term after the restart.
	testutil.Get(t, c.URL(follower, "/k"))
	c.Nodes[follower].Stop()
	c.Nodes[follower].Start()
	before := statusOf(t, c, follower)
	testutil.Put(t, c.URL(follower, "/k"), "v")
	after := statusOf(t, c, follower)
	if after.Term != before.Term {
		t.Skip("skipped, because another leader was elected meanwhile")
	}
	if n := after.LastIndex - before.LastIndex; n != 1 {
		t.Errorf("the first write took %d log entries, want 1", n)
	}
	if log := c.Nodes[follower].Output(); strings.Contains(log, "in term 0") {
		t.Errorf("the follower logged a wrong term:\n%s", log)
	}
}

// After a restart, a stale read returns 503 until the node has all the keys that it had. After a crash, this includes the last
// write, whose commit index was not on disk yet. Without a majority, the node soon returns what it knows to be committed.
func TestStaleReadWaitsForTheLoad(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1, "--tick", "500ms") // so that the node waits long enough for its election, even on a busy machine
	n := c.Nodes[0]
	for key, stop := range map[string]func(){"stopped": func() { n.Stop() }, "killed": func() { n.Kill() }} {
		testutil.Put(t, c.URL(0, "/"+key), "v")
		stop()
		n.Start()
		if a := testutil.Retry(t, "GET", c.URL(0, "/"+key+"?stale"), ""); a.Status != 200 {
			t.Errorf("after the node was %s, a stale read returns %d %s", key, a.Status, a.Body)
		}
	}

	c = Start(t, 3)
	testutil.Put(t, c.URL(0, "/first"), "v")
	testutil.Put(t, c.URL(0, "/last"), "v")
	for _, n := range c.Nodes {
		n.Kill()
	}
	c.Nodes[0].Start()
	if a := testutil.Retry(t, "GET", c.URL(0, "/first?stale"), ""); a.Status != 200 {
		t.Errorf("without a majority, a stale read returns %d %s", a.Status, a.Body)
	}
}
