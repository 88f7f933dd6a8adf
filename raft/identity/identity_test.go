// Nodes that have storage and a port, but no elections. internal/e2e tests whole counters.

package identity

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/raftexample/raft"
	"example.com/raftexample/raft/rafthttp"
	"example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/storage"
)

// testNode has a port and a directory, which it keeps when it restarts.
type testNode struct {
	*Identity
	t       *testing.T
	config  Config
	handler atomic.Pointer[http.Handler] // nil while the node is down
	stop    func()
}

func newNodes(t *testing.T, size int) (nodes []*testNode) {
	var urls []string
	for id := range uint64(size) {
		n := &testNode{t: t, stop: func() {}}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if h := n.handler.Load(); h != nil {
				(*h).ServeHTTP(w, req)
			}
		}))
		n.config = Config{Dir: t.TempDir(), IsNew: true, Transport: rafthttp.Config{ID: id + 1, URL: server.URL, Logger: slog.New(slog.DiscardHandler)}}
		t.Cleanup(func() { n.stop(); server.Close() })
		nodes, urls = append(nodes, n), append(urls, server.URL)
	}
	for _, n := range nodes {
		n.config.URLs = urls
	}
	return nodes
}

// open stops the node, and starts it again, but does not save its first Ready.
func (n *testNode) open(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	n.stop()
	disk, err := storage.Open(n.config.Dir, storage.Options{})
	n.must(err)
	n.config.Storage, n.stop = disk, func() {}
	if n.Identity, err = Open(ctx, n.config); err != nil {
		return errors.Join(err, disk.Close())
	}
	config := &raft.Config{ID: n.config.Transport.ID, Storage: disk, ElectionTick: 10, HeartbeatTick: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 1}
	var node raft.Node
	if disk.Empty() {
		node = raft.StartNode(config, []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}})
	} else {
		node = raft.RestartNode(config)
	}
	transport := n.NewTransport(node)
	n.handler.Store(new(n.Handler()))
	n.stop = func() {
		n.handler.Store(nil)
		transport.Stop()
		node.Stop()
		n.must(disk.Close())
		n.stop = func() {}
	}
	return nil
}

// start is like open, but also saves and applies the entries of a founder.
func (n *testNode) start() *testNode {
	n.t.Helper()
	n.must(n.open(n.t.Context()))
	if n.status().IsStarting {
		rd := <-n.node.Ready()
		n.must(n.config.Storage.Save(rd))
		for _, entry := range rd.CommittedEntries {
			var change raftpb.ConfChange
			n.must(change.Unmarshal(entry.Data))
			n.node.ApplyConfChange(change)
		}
		n.node.Advance()
	}
	return n
}

func (n *testNode) wipe() {
	n.stop()
	n.config.Dir = n.t.TempDir()
}

func (n *testNode) visitNode(other *testNode) { n.visit(n.t.Context(), other.config.Transport.URL) }

func (n *testNode) accepts(other *testNode) bool {
	return n.transport.Members.CheckPeer(other.transport.ID, other.transport.Incarnation) == nil
}

func (n *testNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

func TestNodeThatWasMetThroughAnotherCannotLoseItsLog(t *testing.T) {
	nodes := newNodes(t, 3)
	one, two := nodes[0].start(), nodes[1].start()
	if one.accepts(two) {
		t.Error("node 1 accepts node 2 before they have met")
	}
	two.visitNode(one)
	two.wipe()
	three := nodes[2].start()
	one.stop()
	if !three.start().HasMet(2) {
		t.Error("after a restart, node 3 has not met node 2")
	}
	for _, two.config.IsNew = range []bool{true, false} {
		expectError(t, two.open(t.Context()), "has lost its log")
	}
}

func TestWatchReturnsWhenNodeLearnsOfItsLoss(t *testing.T) {
	nodes := newNodes(t, 3)
	one, two := nodes[0].start(), nodes[1].start()
	one.visitNode(two)
	one.stop()
	two.wipe()
	two.start()
	one.start().visitNode(two)
	if one.accepts(two) || two.accepts(one) {
		t.Error("one of the nodes accepts the other")
	}
	expectError(t, two.Watch(t.Context(), func() map[uint64]string { return map[uint64]string{2: ""} }), "has lost its log")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := one.Watch(ctx, func() map[uint64]string { return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("Watch on the healthy node returns %v, want only the cancellation", err)
	}
}

// Node 3 starts late, and meets node 2 only after that node has lost its log.
func TestLateFounderThatHasMetWipedNodeMeetsTheOthers(t *testing.T) {
	nodes := newNodes(t, 3)
	one, two, three := nodes[0].start(), nodes[1].start(), nodes[2]
	one.visitNode(two)
	one.stop()
	two.wipe()
	two.start().visitNode(three.start())
	if one.start().visitNode(three); !one.accepts(three) || !three.accepts(one) || one.accepts(two) {
		t.Error("want that only nodes 1 and 3 accept each other")
	}
}

// Node 2 asks node 3 before it exits, but node 3 does not respond, and node 1 closes its connection meanwhile.
func TestSilentNodeDoesNotHideLoss(t *testing.T) {
	nodes := newNodes(t, 3)
	one, two := nodes[0].start(), nodes[1].start()
	one.visitNode(two)
	one.stop()
	two.wipe()
	two.start()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	nodes[2].handler.Store(new(http.Handler(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		cancel()
		<-req.Context().Done()
	}))))
	two.meet(ctx, one.start().status())
	select {
	case err := <-two.failed:
		expectError(t, err, "has lost its log")
	default:
		t.Error("node 2 keeps running")
	}
}

func TestFounderCanCrashBeforeItsFirstSave(t *testing.T) {
	nodes := newNodes(t, 3)
	one, two := nodes[0].start(), nodes[1]
	two.must(two.open(t.Context()))
	one.visitNode(two)
	two.visitNode(one)
	if one.visitNode(two.start()); !one.accepts(two) || !two.accepts(one) {
		t.Error("the nodes do not accept each other")
	}
}

func TestJoiningNodeCanRestartBeforeItsFirstEntry(t *testing.T) {
	nodes := newNodes(t, 3)
	one, two := nodes[0].start(), nodes[1]
	two.config.IsNew, two.config.URLs = false, two.config.URLs[:2]
	two.start().visitNode(one)
	if two.start(); !one.accepts(two) || !two.accepts(one) || two.cluster != one.cluster {
		t.Error("the nodes do not accept each other")
	}
}

func TestOpenRejectsWhatCannotWork(t *testing.T) {
	write := func(n *testNode, name string) {
		n.start().must(os.WriteFile(filepath.Join(n.config.Dir, name), []byte("x"), 0o600))
	}
	for want, prepare := range map[string]func(n, other *testNode){
		"cluster-id is damaged":           func(n, _ *testNode) { write(n, "cluster-id") },
		"incarnations is damaged":         func(n, _ *testNode) { write(n, "wal/incarnations") },
		"URLs lack its own":               func(n, _ *testNode) { n.config.URLs = nil },
		"without the URL of another node": func(n, _ *testNode) { n.config.IsNew, n.config.URLs = false, n.config.URLs[:1] },
		"is already running":              func(n, other *testNode) { n.config.Transport.URL = other.start().transport.URL },
	} {
		t.Run(want, func(t *testing.T) {
			nodes := newNodes(t, 2)
			prepare(nodes[0], nodes[1])
			expectError(t, nodes[0].open(t.Context()), want)
		})
	}
}

func TestCanceledJoinStoresNothing(t *testing.T) {
	n := newNodes(t, 2)[0]
	n.config.IsNew = false
	ctx, cancel := context.WithTimeout(t.Context(), interval)
	defer cancel()
	if err := n.open(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the context's error", err)
	}
	if _, err := os.Stat(filepath.Join(n.config.Dir, "cluster-id")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file cluster-id exists: %v", err)
	}
}
