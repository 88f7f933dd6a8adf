package e2e

import (
	"fmt"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// A new member receives only one snapshot. The leader must take a new snapshot for this member. The
// member could not use an older snapshot, because older snapshots do not list it.
func TestNewMemberGetsOneSnapshot(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1, "--snapshot-entries", "20")
	for i := range 20 {
		testutil.Put(t, c.URL(0, fmt.Sprintf("/k%d", i)), strings.Repeat("x", 1<<20))
	}
	testutil.WaitFor(t, "a snapshot", func() bool { return statusOf(t, c, 0).SnapshotIndex > 0 })
	i := c.AddLearner(0)
	c.Ready(i)
	testutil.WaitFor(t, "the leader to log the snapshot", func() bool { return strings.Contains(c.Nodes[0].Output(), "snapshot sent") })
	if sent := strings.Count(c.Nodes[0].Output(), "snapshot sent"); sent != 1 {
		t.Errorf("the new member received %d snapshots, want 1", sent)
	}
}

// Founders keep their data when they restart with --join, as docs/install.md advises. If a majority of them have lost
// their data, they exit, even while the only member that could detect the loss is stopped.
func TestFoundersWithJoinFormNoEmptyCluster(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "v")
	for _, n := range c.Nodes {
		n.Kill()
		n.Flags = []string{"--join"}
	}
	c.Start()
	for i, n := range c.Nodes {
		if got := testutil.Get(t, c.URL(i, "/k")); got != "v" {
			t.Errorf("node %d returns %q, want v", n.ID, got)
		}
	}

	survivor := c.Leader() // has certainly recorded the data directories of the others
	wiped := []*Node{c.Nodes[(survivor+1)%3], c.Nodes[(survivor+2)%3]}
	for _, n := range wiped {
		n.Kill()
		n.Dir = t.TempDir()
		checkRefusesToStart(t, "while the survivor runs", n, nil, lostData)
	}
	c.Nodes[survivor].Kill()
	for _, n := range wiped {
		n.Start()
	}
	for _, n := range wiped {
		if status := n.Exit(); status != 1 || !strings.Contains(n.Output(), "docs/recovery.md#nobody-to-join") {
			t.Errorf("node %d has exit status %d, want 1 and the section nobody-to-join", n.ID, status)
		}
	}
}
