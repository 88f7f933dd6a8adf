// Deadlines. Whatever happens to the cluster, the response to every request arrives in time, and has a
// correct status.

package e2e

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// timedRequests contains one request of each kind, with its time limit and the possible statuses.
var timedRequests = []struct {
	method, path, body string
	limit              time.Duration
	statuses           []int
}{
	{"PUT", "/k", "x", 5 * time.Second, []int{204, 503, 504}},
	{"DELETE", "/absent", "", 5 * time.Second, []int{404, 503, 504}},
	{"GET", "/k", "", 5 * time.Second, []int{200, 503}},
	{"HEAD", "/k", "", 5 * time.Second, []int{200, 503}},
	{"GET", "/?prefix=k", "", 5 * time.Second, []int{200, 503}},
	{"PUT", "/-/leader", "2", 5 * time.Second, []int{204, 409, 503, 504}},
	{"PUT", "/-/leader", "3", 5 * time.Second, []int{204, 409, 503, 504}},
	{"POST", "/-/members/9?learner", "http://127.0.0.1:9", 5 * time.Second, []int{204, 409, 503, 504}},
	{"DELETE", "/-/members/9", "", 5 * time.Second, []int{204, 404, 409, 503, 504}},
	{"GET", "/-/cluster", "", 2 * time.Second, []int{200}},
	{"GET", "/-/members", "", 5 * time.Second, []int{200, 503}},
	{"GET", "/-/ready", "", 2 * time.Second, []int{200, 503}},

	// These requests do not need other nodes.
	{"GET", "/k?stale", "", time.Second, []int{200}},
	{"GET", "/?prefix=k&stale", "", time.Second, []int{200}},
	{"GET", "/-/status", "", time.Second, []int{200}},
	{"GET", "/-/members?stale", "", time.Second, []int{200}},
	{"GET", "/-/leader", "", time.Second, []int{200, 503}},
	{"GET", "/-/healthy", "", time.Second, []int{200}},
	{"GET", "/-/metrics", "", time.Second, []int{200}},
}

// sendAll sends all timedRequests to a node at the same time.
func sendAll(t *testing.T, when string, c *Cluster, node int) {
	t.Helper()
	var wg sync.WaitGroup
	for _, r := range timedRequests {
		wg.Go(func() {
			began := time.Now()
			a := testutil.Do(r.method, c.URL(node, r.path), r.body)
			if took := time.Since(began); took > r.limit+500*time.Millisecond || !slices.Contains(r.statuses, a.Status) {
				t.Errorf("%s: %s %s: %d %.200s after %v, want one of %v within %v", when, r.method, r.path, a.Status, a.Body, took, r.statuses, r.limit)
			}
		})
	}
	wg.Wait()
}

// The response to every request arrives in time while the leader is paused, just after the loss of the
// majority, a while later, and during a shutdown without a majority.
func TestEveryRequestHasADeadline(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "x")
	for i := range c.Nodes {
		c.Ready(i)
	}
	paused := c.Leader()
	c.Nodes[paused].Pause()
	sendAll(t, "while the leader is paused", c, (paused+1)%3)
	c.Nodes[paused].Resume()

	lead := c.Leader()
	c.Ready(lead)
	for i, n := range c.Nodes {
		if i != lead {
			n.Pause()
		}
	}
	sendAll(t, "just after the loss of the majority", c, lead)
	sendAll(t, "a while after the loss of the majority", c, lead)
	for i, n := range c.Nodes {
		if i != lead {
			n.Resume()
		}
	}
	for i := range c.Nodes {
		c.Ready(i)
	}

	lead = c.Leader()
	for i, n := range c.Nodes {
		if i != lead {
			n.Pause()
		}
	}
	var wg sync.WaitGroup
	for i := range 60 {
		method := []string{"PUT", "GET", "DELETE"}[i%3]
		wg.Go(func() {
			a := testutil.Do(method, c.URL(lead, fmt.Sprintf("/stop%d", i)), "x")
			if a.Status != 503 && (a.Status != 504 || method == "GET") {
				t.Errorf("a pending %s returns %d %s during the shutdown", method, a.Status, a.Body)
			}
		})
	}
	time.Sleep(100 * time.Millisecond) // so that all requests wait for a majority
	began := time.Now()
	c.Nodes[lead].Signal(syscall.SIGTERM)
	for _, r := range timedRequests[:9] {
		wg.Go(func() {
			if a := testutil.Do(r.method, c.URL(lead, r.path), r.body); a.Status != 0 && !slices.Contains(r.statuses, a.Status) {
				t.Errorf("%s %s returns %d %s after the signal to stop", r.method, r.path, a.Status, a.Body)
			}
		})
	}
	status := c.Nodes[lead].Stopped()
	if took := time.Since(began); status != 0 || took > 3*time.Second { // longer means that the node has waited for a request to time out
		t.Errorf("the node took %v to stop, with exit status %d", took, status)
	}
	wg.Wait()
}
