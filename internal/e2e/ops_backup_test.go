// Data directories that are restored from copies, or moved while their nodes are running.

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// backUp stops a node, copies its data directory, and starts it again.
func (c *Cluster) backUp(i int) (dir string) {
	c.t.Helper()
	c.Nodes[i].Stop()
	dir = c.backUpLive(i)
	c.Nodes[i].Start()
	c.Ready(i)
	return dir
}

// backUpLive copies the data directory of a node that may be running.
func (c *Cluster) backUpLive(i int) (dir string) {
	c.t.Helper()
	dir = filepath.Join(c.t.TempDir(), fmt.Sprint(i+1))
	if err := os.CopyFS(dir, os.DirFS(c.Nodes[i].Dir)); err != nil {
		c.t.Fatal(err)
	}
	return dir
}

// All data directories are replaced by copies that were made together, while all members were stopped. Later
// writes are lost on every node.
func TestRestoreAllMembers(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "copied")
	for _, n := range c.Nodes {
		n.Stop()
	}
	copies := t.TempDir()
	if err := os.CopyFS(copies, os.DirFS(c.dir)); err != nil {
		t.Fatal(err)
	}
	c.Start()
	testutil.Put(t, c.URL(0, "/k"), "later")
	for _, n := range c.Nodes {
		n.Stop()
		n.Dir = filepath.Join(copies, fmt.Sprint(n.ID))
	}
	c.Start()
	for i := range c.Nodes {
		if got := testutil.Get(t, c.URL(i, "/k")); got != "copied" {
			t.Errorf("node %d returns %q", i+1, got)
		}
	}
	testutil.Put(t, c.URL(1, "/k"), "restored")
}

// The newest copy starts a new cluster, and two new members join. Then the cluster tolerates the loss of its first
// member. A member of the old cluster exits.
func TestNewestCopyGetsNewMembers(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "v")
	testutil.Get(t, c.URL(2, "/k"))
	restored := c.Nodes[2]
	backup := c.backUp(2)
	for _, n := range c.Nodes {
		n.Kill()
	}
	restored.Dir = backup
	restored.Start("--force-new-cluster", "--cluster", "3="+restored.Peer)
	c.Promote(2, c.AddLearner(2))
	c.Promote(2, c.AddLearner(2))
	old := c.Nodes[0]
	old.Start()
	if status := old.Exit(); status != 1 || !strings.Contains(old.Output(), "choose which of the two clusters") {
		t.Errorf("the old member has exit status %d, and printed\n%s", status, old.Output())
	}
	restored.Kill()
	if got := testutil.Get(t, c.URL(4, "/k")); got != "v" {
		t.Errorf("the new members return %q", got)
	}
}

// A node first runs as a cluster of its own, and later starts together with two other nodes. It must not join these
// nodes with its old data. The advice in the error works.
func TestMemberFirstStartedAlone(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 3)
	first := c.Nodes[0]
	first.Start("--cluster", "1="+first.Peer)
	testutil.Put(t, c.URL(0, "/k"), "alone")
	first.Stop()
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	testutil.Put(t, c.URL(1, "/k"), "together")
	first.Start()
	if status := first.Exit(); status != 1 || !strings.Contains(first.Output(), twoClusters) {
		t.Errorf("exit status %d, and the output\n%s", status, first.Output())
	}
	if err := os.Rename(first.Dir, first.Dir+"-away"); err != nil {
		t.Fatal(err)
	}
	first.Start()
	if got := testutil.Get(t, c.URL(0, "/k")); got != "together" {
		t.Errorf("the first node returns %q", got)
	}
}

// A member that started with a wrong --cluster accepts a corrected --cluster, as long as it has no vote and no
// data. Later, the list in the data directory takes precedence.
func TestFirstCommandLineIsCorrected(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 3)
	list := func(order ...int) (urls string) {
		for _, i := range order {
			urls += "," + c.Nodes[i].Peer
		}
		return urls[1:]
	}
	typo := strings.Replace(list(0, 1, 2), c.Nodes[1].Peer, "http://127.0.0.1:9", 1)
	for i, wrong := range [][]string{
		{"--cluster", typo},
		{"--cluster", list(1, 0, 2), "--id", "1"}, // an easy mistake if each administrator lists their own machine first
		{"--cluster", list(2, 0, 1), "--id", "1"},
	} {
		n := c.Nodes[i]
		n.Start(wrong...)
		testutil.Get(t, c.URL(i, "/-/status"))
		n.Kill()
	}
	c.Start()
	testutil.Put(t, c.URL(0, "/k"), "v")
	for _, n := range c.Nodes {
		n.Stop()
	}
	c.Nodes[0].Start("--cluster", typo)
	c.Nodes[1].Start()
	if got := testutil.Get(t, c.URL(0, "/k")); got != "v" {
		t.Errorf("node 1 returns %q", got)
	}
}

// An operator moves the data directory of a running node, and later moves it back. Meanwhile, the node serves
// reads, but rejects writes, because new writes would be lost in a restart.
func TestDataDirectoryIsMoved(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1)
	n := c.Nodes[0]
	testutil.Put(t, c.URL(0, "/k"), "v")
	if err := os.Rename(n.Dir, n.Dir+"-away"); err != nil {
		t.Fatal(err)
	}
	testutil.WaitFor(t, "writes to be rejected", func() bool {
		a := testutil.Do("PUT", c.URL(0, "/k"), "w")
		return a.Status == 503 && strings.Contains(a.Body, "move the directory back")
	})
	if got := testutil.Get(t, c.URL(0, "/k")); got != "w" && got != "v" {
		t.Errorf("without its directory, the node returns %q", got)
	}
	if a := testutil.Do("GET", c.URL(0, "/-/healthy"), ""); a.Status != 200 || !strings.Contains(a.Body, "was deleted, moved or replaced") {
		t.Errorf("/-/healthy: %d %s", a.Status, a.Body)
	}
	testutil.WaitFor(t, "the metrics to count the rejection", func() bool {
		return strings.Contains(testutil.Get(t, c.URL(0, "/-/metrics")), `http_request_seconds_count{code="503",method="PUT"}`)
	})
	if !strings.Contains(n.Output(), "was deleted, moved or replaced") {
		t.Errorf("the log does not mention the moved directory:\n%s", n.Output())
	}
	if err := os.Rename(n.Dir+"-away", n.Dir); err != nil {
		t.Fatal(err)
	}
	testutil.Put(t, c.URL(0, "/k"), "x")
	n.Kill()
	n.Start()
	if got := testutil.Get(t, c.URL(0, "/k")); got != "x" {
		t.Errorf("after a restart, the node returns %q", got)
	}
}
