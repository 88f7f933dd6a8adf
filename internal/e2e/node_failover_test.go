package e2e

import (
	"strings"
	"testing"

	"example.com/raftexample/internal/testutil"
)

// After a crash of the leader, the cluster accepts writes again. The old leader catches up after its restart.
func TestLeaderCrashes(t *testing.T) {
	t.Parallel()
	c := Start(t, 3)
	lead := c.Leader()
	other := (lead + 1) % 3
	testutil.Put(t, c.URL(lead, "/k"), "before")
	c.Nodes[lead].Kill()
	if got := testutil.Get(t, c.URL(other, "/k")); got != "before" {
		t.Errorf("after the crash, a read returns %q", got)
	}
	testutil.Put(t, c.URL(other, "/k"), "after")
	c.Nodes[lead].Start()
	if got := testutil.Get(t, c.URL(lead, "/k")); got != "after" {
		t.Errorf("the old leader returns %q", got)
	}
}

// A leader transfers its leadership before a graceful shutdown, so that the others do not wait for an election timeout.
func TestStoppingLeaderTransfersLeadership(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, "--tick", "600ms") // which gives a busy machine more time for the transfer
	lead := c.Leader()
	c.Nodes[lead].Stop()
	if output := c.Nodes[c.Leader()].Output(); !strings.Contains(output, "was chosen as the next leader") {
		t.Errorf("the next leader was elected without a transfer:\n%s", output)
	}
}

// Diss. §9.6: a node that cannot reach a majority does not increase its term, so it does not depose the leader when it returns.
func TestNodeWithoutMajorityKeepsItsTerm(t *testing.T) {
	t.Parallel()
	c := New(t, 3, "--tick", "10ms")
	c.Nodes[0].Start()
	testutil.Get(t, c.URL(0, "/-/status"))
	testutil.WaitFor(t, "an election timeout", func() bool { return statusOf(t, c, 0).Role != "follower" })
	if st := statusOf(t, c, 0); st.Term != 1 {
		t.Errorf("the node is a %s in term %d, want term 1", st.Role, st.Term)
	}
}
