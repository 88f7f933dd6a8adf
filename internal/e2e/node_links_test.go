// Long and slow links between members. Requests still succeed, and there is no leader change.

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// linkedCluster is a cluster whose links a test can delay or limit.
type linkedCluster struct {
	*Cluster
	*Network
	t      *testing.T
	leader int
	term   uint64
}

func startLinked(t *testing.T) *linkedCluster {
	t.Helper()
	c := Start(t, 3)
	l := &linkedCluster{Cluster: c, Network: c.UseFaultyNetwork(), t: t}
	testutil.Put(t, c.URL(0, "/k"), "v")
	l.leader = c.Leader()
	l.term = statusOf(t, c, l.leader).Term
	return l
}

// checkSameLeader checks that there has been no election since the cluster started.
func (l *linkedCluster) checkSameLeader() {
	l.t.Helper()
	leader := l.Leader()
	for i := range l.Nodes {
		if now := statusOf(l.t, l.Cluster, i); leader != l.leader || now.Term != l.term {
			l.t.Errorf("node %d: member %d leads in term %d, want member %d in term %d", i+1, leader+1, now.Term, l.leader+1, l.term)
		}
	}
}

// load runs 16 clients that write values of 256 KiB to all nodes. Another client sends linearizable reads
// and readiness checks. load returns the number of responses by request and status.
func (l *linkedCluster) load(length time.Duration) map[string]int {
	ctx, cancel := context.WithTimeout(l.t.Context(), length)
	defer cancel()
	var mu sync.Mutex
	answers := map[string]int{}
	ask := func(method string, node int, path, value string) {
		a := testutil.Do(method, l.URL(node, path), value)
		mu.Lock()
		defer mu.Unlock()
		answers[fmt.Sprintf("%s %.2s %d", method, path, a.Status)]++
	}
	var clients sync.WaitGroup
	value := strings.Repeat("v", 256<<10)
	for client := range 16 {
		clients.Go(func() {
			for i := client; ctx.Err() == nil; i++ {
				ask("PUT", i%3, fmt.Sprint("/w", client), value)
			}
		})
	}
	for i := 0; ctx.Err() == nil; i++ {
		ask("GET", i%3, "/k", "")
		ask("GET", i%3, "/-/ready", "")
		time.Sleep(10 * time.Millisecond)
	}
	clients.Wait()
	l.t.Log(answers)
	return answers
}

// With a delay of 150 ms between members, all requests succeed, and there is no leader change.
func TestLongLinks(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := startLinked(t)
	c.Slow(Any, 150*time.Millisecond)
	for i := range c.Nodes {
		value := fmt.Sprint("from ", i)
		if a := testutil.Do("PUT", c.URL(i, "/k"), value); a.Status != 204 {
			t.Errorf("a write to node %d returns %d %s", i+1, a.Status, a.Body)
		}
		var clients sync.WaitGroup
		for k := range c.Nodes {
			clients.Go(func() {
				if a := testutil.Do("GET", c.URL(k, "/k"), ""); a.Status != 200 || a.Body != value {
					t.Errorf("a read from node %d returned %d %q, want %q", k+1, a.Status, a.Body, value)
				}
				if a := testutil.Do("GET", c.URL(k, "/-/ready"), ""); a.Status != 200 {
					t.Errorf("node %d is not ready: %d %s", k+1, a.Status, a.Body)
				}
			})
		}
		clients.Wait()
	}
	c.checkSameLeader()
}

// While large values fill the lines, heartbeats and reads still arrive in time.
func TestSaturatedLinks(t *testing.T) {
	testenv.SkipIfQuick(t)
	c := startLinked(t)
	c.Limit(Any, 100e6)
	answers := c.load(4 * time.Second)
	for _, answer := range []string{"PUT /w 204", "GET /k 200", "GET /- 200"} {
		if answers[answer] == 0 {
			t.Errorf("no request had the result %s", answer)
		}
		delete(answers, answer)
	}
	if len(answers) > 0 {
		t.Errorf("some requests had other results: %v", answers)
	}
	c.checkSameLeader()
}

// If clients write more than the lines can carry, some writes fail, but there is no leader change.
func TestOverloadedLinks(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := startLinked(t)
	c.Limit(Any, 10e6)
	answers := c.load(4 * time.Second)
	if answers["PUT /w 204"] == 0 {
		t.Error("no write succeeded")
	}
	c.checkSameLeader()
}

// A value of 1 MiB needs 2 s to reach the followers, which is longer than an election timeout. It must not
// cause a leader change.
func TestLargeValueOnSlowLinks(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := startLinked(t)
	c.Limit(Any, 8e6)
	if a := testutil.Do("PUT", c.URL(c.leader, "/k"), strings.Repeat("v", 1<<20)); a.Status != 204 {
		t.Errorf("the write returns %d %s", a.Status, a.Body)
	}
	c.checkSameLeader()
}
