// Members that restart at another address, or without their data.

package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// Move changes the address of node i through another node, and restarts node i there.
func (c *Cluster) Move(via, i int) {
	c.t.Helper()
	n := c.Nodes[i]
	n.Peer = "http://127.0.0.1:" + testutil.FreePorts(c.t, 1)[0]
	if a := testutil.Retry(c.t, "PUT", c.member(via, i), n.Peer); a.Status != http.StatusNoContent {
		c.t.Fatalf("move node %d: %d %s", i+1, a.Status, a.Body)
	}
	n.Kill()
	n.Start()
	c.Ready(i)
}

// One member moves while another member is down, so the member that is down has only the old address. It learns
// the new address from the leader, even if the leader is the member that has moved. It also votes for the moved
// member, which in the end is the only running member with the last write.
func TestMovedMemberGetsReplies(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 5)
	c.MakeLeader(1)
	c.Nodes[0].Kill()
	c.Move(1, 4)
	c.MakeLeader(4)
	c.Nodes[0].Start()
	c.Ready(0)

	c.Nodes[0].Kill()
	c.MakeLeader(1)
	c.Move(1, 4)
	c.Nodes[3].Kill()
	testutil.Put(t, c.URL(4, "/k"), "v")
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	c.Nodes[0].Start()
	c.Nodes[3].Start()
	if got := testutil.Get(t, c.URL(0, "/k")); got != "v" {
		t.Errorf("the remaining majority returns %q", got)
	}
}

// Only the leader and one follower have the last write. Both crash, and the follower loses its disk. The other
// follower must not accept the wiped follower as a new member, because the two followers would be a majority
// without the last write. The other follower can detect the loss, even though followers do not need to send each
// other messages.
func TestFollowerDetectsAWipedFollower(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	c.MakeLeader(2)
	c.waitForIncarnations(0, 1, 2)
	c.Nodes[1].Kill()
	testutil.Put(t, c.URL(0, "/k"), "v")
	c.Nodes[2].Kill()
	c.Nodes[0].Kill()
	if err := os.RemoveAll(c.Nodes[0].Dir); err != nil {
		t.Fatal(err)
	}
	c.Nodes[1].Start()
	statusOf(t, c, 1)
	c.Nodes[0].Start()
	if status := c.Nodes[0].Exit(); status != 1 || !strings.Contains(c.Nodes[0].Output(), lostData) {
		t.Errorf("the wiped follower has exit status %d, and printed\n%s", status, c.Nodes[0].Output())
	}
	c.Nodes[2].Start()
	if got := testutil.Get(t, c.URL(1, "/k")); got != "v" {
		t.Errorf("the other members return %q", got)
	}
}

// All machines get new addresses, but the log contains only the old addresses. The nodes refuse to start, and
// their errors name the flag that helps. With this flag, the cluster works again. No node connects to the old
// addresses, where another cluster with a copy of the data may run.
func TestAllMembersMove(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		c := Start(t, nodes)
		c.waitForIncarnations([]int{0, 1, 2}[:nodes]...)
		testutil.Put(t, c.URL(0, "/k"), "v")
		for _, n := range c.Nodes {
			n.Stop()
		}
		var ends []func()
		for i, port := range testutil.FreePorts(t, nodes) {
			old := strings.TrimPrefix(c.Nodes[i].Peer, "http://")
			c.Nodes[i].Peer = "http://127.0.0.1:" + port
			ends = append(ends, expectNoConnections(t, old))
		}
		for _, n := range c.Nodes {
			n.Start()
			if status := n.Exit(); status != 1 || !strings.Contains(n.Output(), "docs/recovery.md#other-addresses") {
				t.Errorf("node %d has exit status %d, and printed\n%s", n.ID, status, n.Output())
			}
		}
		for i := range max(1, nodes-1) { // a majority is enough
			c.Nodes[i].Start("--new-addresses")
		}
		if got := testutil.Get(t, c.URL(0, "/k")); got != "v" {
			t.Errorf("%d nodes: after the move, node 1 returns %q", nodes, got)
		}
		testutil.Put(t, c.URL(0, "/k"), "w")
		if nodes > 1 {
			c.Nodes[nodes-1].Start("--new-addresses")
		}
		c.AddLearner(0)
		for i := range c.Nodes {
			testutil.WaitFor(t, "the new addresses", func() bool {
				var members []member
				getJSON(t, c.URL(i, "/-/members"), &members)
				for _, m := range members {
					if m.URL != c.Nodes[m.ID-1].Peer {
						return false
					}
				}
				return len(members) == nodes+1
			})
			if got := testutil.Get(t, c.URL(i, "/k")); got != "w" {
				t.Errorf("%d nodes: node %d returns %q", nodes, i+1, got)
			}
		}
		for _, end := range ends {
			end()
		}
		c.waitForAddresses()
		for _, n := range c.Nodes {
			n.Stop()
		}
		for i, n := range c.Nodes { // later restarts work with the flag and without it
			n.Start([]string{"--new-addresses", "--log-level=info"}[i%2])
		}
		testutil.Put(t, c.URL(0, "/k"), "x")
		if nodes == 1 {
			continue
		}

		// After a move, --force-new-cluster still works.
		for i := range c.Nodes {
			c.Ready(i) // the write needed only a majority, so a node may not handle signals yet
		}
		for _, n := range c.Nodes {
			n.Stop()
		}
		c.Nodes = c.Nodes[:1]
		c.Nodes[0].Start("--force-new-cluster")
		if got := testutil.Get(t, c.URL(0, "/k")); got != "x" {
			t.Errorf("the new cluster returns %q", got)
		}
	}
}

// waitForIncarnations waits until the nodes have recorded each other's incarnation. Two followers can be ready before that,
// because they only poll each other once a second. Until then, they do not notice that the other has lost its data, and they
// reject each other after a move.
func (c *Cluster) waitForIncarnations(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		testutil.WaitFor(c.t, fmt.Sprintf("node %d to record the other incarnations", i+1), func() bool {
			var s struct{ Incarnations map[int]string }
			err := json.Unmarshal([]byte(testutil.Get(c.t, c.URL(i, "/-/status"))), &s)
			return err == nil && !slices.ContainsFunc(nodes, func(k int) bool { return s.Incarnations[k+1] == "" })
		})
	}
}

// waitForAddresses waits until every data directory contains the current addresses of all members. From then on, the
// nodes can start without --new-addresses.
func (c *Cluster) waitForAddresses() {
	c.t.Helper()
	for _, n := range c.Nodes {
		testutil.WaitFor(c.t, "the new addresses in "+n.Dir, func() bool {
			identity, err := os.ReadFile(filepath.Join(n.Dir, "member.json"))
			isMissing := func(m *Node) bool { return !strings.Contains(string(identity), `"`+m.Peer+`"`) }
			return err == nil && !slices.ContainsFunc(c.Nodes, isMissing)
		})
	}
}

// expectNoConnections listens at an address until end is called. The test fails if anyone connects.
func expectNoConnections(t *testing.T, address string) (end func()) {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	called := make(chan error, 1)
	go func() {
		_, err := l.Accept()
		called <- err
	}()
	return func() {
		l.Close()
		if err := <-called; err == nil {
			t.Errorf("a node has connected to the old address %s", address)
		}
	}
}
