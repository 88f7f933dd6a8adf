package identity

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"example.com/raftexample/internal/testutil"
)

// Node 2 has not met the first node 3, because it was down.
func TestWatchReturnsWhenAddedNodeLearnsOfItsLoss(t *testing.T) {
	nodes := newNodes(t, 3)
	one, two, three := nodes[0], nodes[1], nodes[2]
	one.config.URLs, two.config.URLs, three.config.IsNew = one.config.URLs[:2], one.config.URLs[:2], false
	start(one, two)
	start(three)
	one.visit(t.Context(), three.transport.URL, false)
	one.stop()
	three.wipe("*")
	start(three)
	start(one)
	if one.accepts(three) {
		t.Error("node 1 accepts node 3")
	}
	expectError(t, three.Watch(t.Context(), func() map[uint64]string { return nil }), lostLog)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := one.Watch(ctx, func() map[uint64]string { return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("Watch on the healthy node returns %v, want only the cancellation", err)
	}
}

// A node that has saved the sender's incarnation would count as a member of the sender's cluster, even if its own
// cluster only has the same ID.
func TestNodesDoNotMeetThroughMessages(t *testing.T) {
	n := newNodes(t, 1)[0]
	start(n)
	expectError(t, n.transport.Members.CheckPeer(4, 40), "has not met node 4")
	if n.HasMet(4) {
		t.Error("the node has saved the sender's incarnation")
	}
}

func TestVisitSendsStatusOnlyWithNews(t *testing.T) {
	nodes := newQuickNodes(t, 2)
	one, two := nodes[0], nodes[1]
	start(nodes...)
	expectPosts := func(after string, want int64) {
		t.Helper()
		for range 3 {
			one.visit(t.Context(), two.transport.URL, false)
		}
		if got := two.posts.Swap(0); got != want {
			t.Errorf("after %s, three visits have sent the status %d times, want %d", after, got, want)
		}
	}
	expectPosts("the start", 1)
	expectPosts("no change", 0)
	one.must(one.files.add(table{7: 70}))
	expectPosts("a meeting with a third node", 1)
	one.config.Transport.URL = "http://127.0.0.1:" + testutil.FreePorts(t, 1)[0]
	start(one)
	expectPosts("a move", 1)
	if !two.HasMet(7) || two.transport.ReportedURL(1) != one.transport.URL {
		t.Errorf("node 2 lacks the news: %+v", two.status())
	}
}

// A backup's Config.URLs lead to the other nodes of that backup.
func TestReplayingNodeReportsAndVisitsNoMembers(t *testing.T) {
	nodes := newNodes(t, 2)
	start(nodes...)
	n := nodes[0]
	start(n)
	if urls := n.peerURLs(nil); len(urls) > 0 {
		t.Errorf("the node visits %q", urls)
	}
	rd := <-n.node.Ready()
	n.apply(rd.CommittedEntries[:1])
	if members := n.status().Members; len(members) > 0 {
		t.Errorf("after one of three entries, the node reports the members %v", members)
	}
	n.apply(rd.CommittedEntries[1:])
	n.node.Advance()
	if members := n.status().Members; !slices.Equal(members, []uint64{1, 2, 3}) {
		t.Errorf("after the replay, the node reports the members %v", members)
	}
}

func TestWatchWritesDeletedFilesAgain(t *testing.T) {
	nodes := newNodes(t, 1)
	n := nodes[0]
	start(n)
	n.run(nodes)
	before := n.status()
	for _, name := range []string{clusterFile, incarnationsFile} {
		path := filepath.Join(n.config.Dir, name)
		n.must(os.Remove(path))
		testutil.WaitFor(t, name, func() bool { _, err := os.Stat(path); return err == nil })
	}
	if start(n); n.status().Cluster != before.Cluster || n.status().Incarnation != before.Incarnation {
		t.Errorf("after a restart, the status is %+v, want %+v", n.status(), before)
	}
}
