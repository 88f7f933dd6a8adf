// Full memory: the limit on the size of the data.

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// fill writes values until the cluster rejects one because of memory. It returns the number of accepted values.
func fill(t *testing.T, c *Cluster, value string) (taken int) {
	t.Helper()
	for ; taken < 150; taken++ {
		a := testutil.Do("PUT", c.URL(0, fmt.Sprintf("/%d", taken)), value)
		if a.Status == http.StatusServiceUnavailable && strings.Contains(a.Body, "memory") && strings.Contains(a.Body, "member ") {
			return taken
		}
		if a.Status != http.StatusNoContent {
			t.Fatalf("value %d: %d %s", taken, a.Status, a.Body)
		}
	}
	t.Fatalf("nodes with 100 MiB of memory accepted %d values of %d bytes", taken, len(value))
	return 0
}

// A cluster whose memory is full rejects only requests that need more memory. It has all data after a restart.
func TestFullMemory(t *testing.T) {
	testenv.SkipIfQuick(t)
	c := New(t, 3)
	t.Setenv("GOMEMLIMIT", "100MiB")
	c.Start()
	large := strings.Repeat("x", 1_000_000)
	taken := fill(t, c, large)
	check := func(method, path, body string, status int, headers ...string) {
		t.Helper()
		for i := range c.Nodes {
			testutil.Get(t, c.URL(i, "/0")) // so that the node has applied all earlier writes
			try := testutil.Do
			if status != 503 { // a member may be short of memory until its next snapshot
				try = func(method, url, body string, headers ...string) testutil.Response {
					return testutil.Retry(t, method, url, body, headers...)
				}
			}
			if a := try(method, c.URL(i, path), body, headers...); a.Status != status {
				t.Errorf("%s %s on node %d: %d %.100s, want %d", method, path, i+1, a.Status, a.Body, status)
			}
		}
	}
	check("GET", "/0", "", 200)
	check("PUT", "/new", large, 503)
	check("PUT", "/new", large, 503, "If-None-Match", "*")
	check("PUT", "/1", large, 204)
	check("PUT", "/1", "small", 204)
	check("PUT", "/1", large, 204)
	check("DELETE", "/nothing", "", 404)
	for i := range 3 {
		testutil.Retry(t, "DELETE", c.URL(i, fmt.Sprintf("/%d", i)), "")
	}
	testutil.Put(t, c.URL(0, "/new"), large)

	for _, n := range c.Nodes {
		n.Stop()
	}
	c.Start()
	for i := range c.Nodes {
		if got := testutil.Get(t, c.URL(i, fmt.Sprintf("/%d", taken-1))); got != large {
			t.Errorf("after a restart, node %d returns %.20q", i+1, got)
		}
	}
}

// If a learner has too little memory for the data, the cluster still accepts new keys, even through the
// learner. But the learner cannot be promoted until it has more memory.
func TestLearnerWithLittleMemory(t *testing.T) {
	testenv.SkipIfQuick(t)
	c := Start(t, 1)
	value := strings.Repeat("x", 1_000_000)
	for i := range 17 {
		testutil.Put(t, c.URL(0, fmt.Sprintf("/%d", i)), value)
	}
	t.Setenv("GOMEMLIMIT", "60MiB")
	learner := c.AddLearner(0)
	c.Ready(learner)
	testutil.Put(t, c.URL(0, "/new"), value)
	testutil.Put(t, c.URL(learner, "/newer"), value)
	testutil.WaitFor(t, "the promotion to be rejected", func() bool {
		a := testutil.Do("POST", c.member(0, learner), "")
		return a.Status == http.StatusConflict && strings.Contains(a.Body, "learner 2 has memory for 15728640 bytes")
	})
	c.Nodes[learner].Stop()
	t.Setenv("GOMEMLIMIT", "1GiB")
	c.Nodes[learner].Start()
	c.Promote(0, learner)
	testutil.Put(t, c.URL(0, "/newest"), value)
}

// In a small container, a follower's disk fills up while clients overwrite keys. The follower cannot write a snapshot, so
// its memory may stay short. The other members still accept writes.
func TestFullDiskInASmallContainer(t *testing.T) {
	testenv.NeedRoot(t)
	t.Setenv("GOMEMLIMIT", "51MiB")
	c := New(t, 3)
	disk := smallDisks(t, 200, c.Nodes[2])[0]
	c.Start()
	c.MakeLeader(0)
	for i := range 150 {
		if i == 25 {
			fillDisk(t, disk)
		}
		testutil.Put(t, c.URL(i%2, fmt.Sprintf("/%d", i%10)), strings.Repeat("x", 1_000_000))
	}
	freeDisk(t, disk)
	testutil.Put(t, c.URL(2, "/0"), "x")
}

// A member can store its log, but not its snapshots, so it cannot free its memory. It transfers its leadership, and the other
// members continue. A single node rejects writes, and gives the cause. Both catch up when the cause is gone.
func TestFailingSnapshotsInASmallContainer(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Setenv("GOMEMLIMIT", "51MiB")
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " members"), func(t *testing.T) {
			c := Start(t, size)
			c.MakeLeader(0)
			snap := filepath.Join(c.Nodes[0].Dir, "snap")
			if err := os.Remove(snap); err != nil {
				t.Fatal(err)
			}
			writeFile(t, snap, "") // in the way of a new directory
			if size == 1 {
				waitForRejection(t, "PUT", c.URL(0, "/0"), mebibyte, "member 1", "unable to write a snapshot")
			} else {
				for i := range 60 {
					testutil.Put(t, c.URL(i%size, "/0"), mebibyte)
				}
				testutil.WaitFor(t, "another leader", func() bool { return c.Leader() != 0 })
			}
			if err := os.Remove(snap); err != nil {
				t.Fatal(err)
			}
			testutil.WaitFor(t, "a snapshot", func() bool { return statusOf(t, c, 0).SnapshotIndex > 0 })
			testutil.Put(t, c.URL(0, "/0"), "new")
			c.checkSameData(1)
		})
	}
}

// A node whose memory is too small for its own needs reports this at the start.
func TestTooLittleMemory(t *testing.T) {
	testenv.SkipIfQuick(t)
	for limit, warns := range map[string]bool{"8MiB": true, "51MiB": false} {
		t.Setenv("GOMEMLIMIT", limit)
		c := New(t, 1)
		c.Nodes[0].Start()
		testutil.Get(t, c.URL(0, "/-/status"))
		if out := c.Nodes[0].Output(); strings.Contains(out, "too little memory") != warns {
			t.Errorf("with %s, the node logs:\n%s", limit, out)
		}
	}
}
