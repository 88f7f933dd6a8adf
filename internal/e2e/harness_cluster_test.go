// Clusters of nodes, and their membership changes. Start at Start.

package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"example.com/raftexample/internal/testutil"
)

// Cluster is a cluster of nodes. Nodes[0] is member 1, Nodes[1] is member 2, and so on.
type Cluster struct {
	Nodes []*Node

	t       testing.TB
	dir     string
	flags   []string
	network *Network // nil if the nodes are connected directly
}

// Node is a member in its own process. Tests can change the fields before Start.
type Node struct {
	*Process // nil before the first Start

	ID      int
	Program string   // the path of the program
	Peer    string   // the URL for other members
	Port    string   // the port for clients
	Dir     string   // the data directory
	Flags   []string // further flags, which override earlier ones
	Limit   string   // arguments of the shell's ulimit, such as "-n 256"
	Attr    *syscall.SysProcAttr

	cluster *Cluster
}

// New returns a cluster of n nodes with the given flags, and does not start them.
func New(t testing.TB, n int, flags ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t, dir: t.TempDir(), flags: flags}
	for range n {
		c.add()
	}
	return c
}

// Start starts a cluster of n nodes, and waits until all of them are ready.
func Start(t testing.TB, n int, flags ...string) *Cluster {
	t.Helper()
	c := New(t, n, flags...)
	c.Start()
	return c
}

// Start starts all nodes, and waits until they are ready.
func (c *Cluster) Start() {
	c.t.Helper()
	for _, n := range c.Nodes {
		n.Start()
	}
	for i := range c.Nodes {
		c.Ready(i)
	}
}

// Ready waits until a node is ready, which means that the node can serve a linearizable read.
func (c *Cluster) Ready(i int) {
	c.t.Helper()
	testutil.Get(c.t, c.URL(i, "/-/ready"))
}

// add adds a node to the list, but not to the membership.
func (c *Cluster) add() *Node {
	c.t.Helper()
	ports := testutil.FreePorts(c.t, 2)
	id := len(c.Nodes) + 1
	n := &Node{
		ID: id, Program: Program(c.t), Peer: "http://127.0.0.1:" + ports[0], Port: ports[1],
		Dir: filepath.Join(c.dir, strconv.Itoa(id)), Flags: c.flags, cluster: c,
	}
	c.Nodes = append(c.Nodes, n)
	return n
}

// Start starts the node. The given flags apply only to this start.
func (n *Node) Start(flags ...string) {
	n.cluster.t.Helper()
	var members []string
	for i, m := range n.cluster.Nodes {
		url := m.Peer
		if m != n {
			url = n.cluster.peerURL(i)
		}
		members = append(members, fmt.Sprintf("%d=%s", m.ID, url))
	}
	args := slices.Concat([]string{n.Program, "--id", strconv.Itoa(n.ID), "--port", n.Port, "--data-dir", n.Dir}, n.Flags, flags)
	if !slices.Contains(args, "--cluster") { // which cannot be repeated
		args = append(args, "--cluster", strings.Join(members, ","))
	}
	if n.Limit != "" {
		args = append([]string{"sh", "-c", "ulimit " + n.Limit + ` && exec "$0" "$@"`}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.SysProcAttr = n.Attr
	n.Process = StartProcess(n.cluster.t, cmd)
}

// URL returns the URL of a path on a node, for clients. The path begins with a slash.
func (c *Cluster) URL(i int, path string) string {
	return "http://127.0.0.1:" + c.Nodes[i].Port + path
}

// Leader waits until all running nodes report the same leader, and returns its position.
func (c *Cluster) Leader() int {
	c.t.Helper()
	lead := 0
	testutil.WaitFor(c.t, "a leader", func() bool {
		lead = 0
		for i, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			id, err := strconv.Atoi(strings.TrimSpace(testutil.Do("GET", c.URL(i, "/-/leader"), "").Body))
			if err != nil || lead != 0 && lead != id {
				return false
			}
			lead = id
		}
		return lead != 0 && c.Nodes[lead-1].Running()
	})
	return lead - 1
}

// MakeLeader makes a node the leader.
func (c *Cluster) MakeLeader(i int) {
	c.t.Helper()
	if a := testutil.Retry(c.t, "PUT", c.URL(i, "/-/leader"), strconv.Itoa(i+1)); a.Status != http.StatusNoContent {
		c.t.Fatalf("make node %d the leader: %d %s", i+1, a.Status, a.Body)
	}
}

// member returns the URL at which another node accepts changes of member i.
func (c *Cluster) member(via, i int) string {
	return c.URL(via, "/-/members/"+strconv.Itoa(i+1))
}

// change makes a membership change. It retries until the change is done, perhaps by an earlier request
// whose response was lost.
func (c *Cluster) change(method, url, body string) {
	c.t.Helper()
	testutil.WaitFor(c.t, method+" "+url, func() bool {
		a := testutil.Do(method, url, body)
		return a.Status == http.StatusNoContent ||
			a.Status == http.StatusConflict && strings.Contains(a.Body, "exists") ||
			a.Status == http.StatusNotFound && method == "DELETE"
	})
}

// AddLearner adds a learner through the given node, and starts the learner. It returns the learner's position.
func (c *Cluster) AddLearner(via int) int {
	c.t.Helper()
	n, i := c.add(), len(c.Nodes)-1
	c.change("POST", c.member(via, i)+"?learner", c.peerURL(i))
	n.Start("--join")
	return i
}

// Promote makes learner i a voter through another node, as soon as the learner has caught up.
func (c *Cluster) Promote(via, i int) {
	c.t.Helper()
	c.change("POST", c.member(via, i), "")
}

// Remove removes node i through another node. If node i is running, Remove waits until it exits.
func (c *Cluster) Remove(via, i int) {
	c.t.Helper()
	c.change("DELETE", c.member(via, i), "")
	if c.Nodes[i].Running() {
		c.Nodes[i].WaitRemoved()
	}
}

// WaitRemoved waits until a node exits. Its error must say that it was removed from the cluster.
func (n *Node) WaitRemoved() {
	n.t.Helper()
	if status := n.Exit(); status != 1 || !strings.Contains(n.Output(), "this member was removed from the cluster") {
		n.t.Errorf("node %d was removed, but has exit status %d, and printed\n%s", n.ID, status, n.Output())
	}
}

// SmallDisk returns a directory on a separate disk of the given size. It needs root on Linux.
func SmallDisk(t testing.TB, mebibytes int) string {
	t.Helper()
	dir := t.TempDir()
	options := fmt.Sprintf("size=%dm", mebibytes)
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", options, "tmpfs", dir).CombinedOutput(); err != nil {
		t.Fatalf("mount a small disk: %v %s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", dir).CombinedOutput(); err != nil {
			t.Errorf("umount %s: %v %s", dir, err, out)
		}
	})
	return dir
}
