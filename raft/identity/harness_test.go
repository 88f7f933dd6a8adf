// Nodes that have storage and a port. internal/e2e tests whole counters.

package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
	"example.com/raftexample/raft"
	"example.com/raftexample/raft/rafthttp"
	"example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/storage"
)

// testNode has a port and a directory, which it keeps when it restarts.
type testNode struct {
	*Identity
	t            *testing.T
	config       Config
	tls          *tls.Config // of its server
	electionTick int
	stop         func()

	log   recorder
	posts atomic.Int64 // how many statuses it has received
}

// newNodes is newQuickNodes for a test that the quick run skips, because each start of a founder takes a second.
func newNodes(t *testing.T, size int) []*testNode {
	testenv.SkipIfQuick(t)
	return newQuickNodes(t, size)
}

// newQuickNodes returns founders that are not running yet.
func newQuickNodes(t *testing.T, size int) (nodes []*testNode) {
	t.Parallel()
	var urls []string
	for i, port := range testutil.FreePorts(t, size) {
		n, url := &testNode{t: t, electionTick: 10, stop: func() {}}, "http://127.0.0.1:"+port
		logger := slog.New(slog.NewTextHandler(&n.log, nil))
		n.config = Config{Dir: t.TempDir(), IsNew: true, Transport: rafthttp.Config{ID: uint64(i + 1), URL: url, Logger: logger}}
		t.Cleanup(func() { n.stop() })
		nodes, urls = append(nodes, n), append(urls, url)
	}
	for _, n := range nodes {
		n.config.URLs = urls
	}
	return nodes
}

// useTLS changes the node's own URL to https. All nodes get the same certificate.
func (n *testNode) useTLS() {
	example := httptest.NewTLSServer(nil)
	defer example.Close()
	n.tls, n.config.Transport.TLS = example.TLS, example.Client().Transport.(*http.Transport).TLSClientConfig
	n.config.Transport.URL, n.config.Listen = strings.Replace(n.config.Transport.URL, "http:", "https:", 1), n.listen
}

func (n *testNode) listen() (net.Listener, error) {
	u, err := url.Parse(n.config.Transport.URL)
	if err != nil {
		return nil, err
	}
	if n.tls != nil {
		return tls.Listen("tcp", u.Host, n.tls)
	}
	return net.Listen("tcp", u.Host)
}

// open stops the node, and starts it again, but does not save its first Ready.
func (n *testNode) open(timeout time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), timeout)
	defer cancel()
	n.stop()
	disk, err := storage.Open(n.config.Dir, storage.Options{})
	if err != nil {
		return err
	}
	n.config.Storage = disk
	if n.Identity, err = Open(ctx, n.config); err != nil {
		return errors.Join(err, disk.Close())
	}
	listener, err := n.listen()
	if err != nil {
		return errors.Join(err, disk.Close())
	}
	config := &raft.Config{ID: n.config.Transport.ID, Storage: disk, ElectionTick: n.electionTick, HeartbeatTick: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 1}
	var node raft.Node
	if disk.Empty() {
		node = raft.StartNode(config, []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}})
	} else {
		node = raft.RestartNode(config)
	}
	transport, handler := n.NewTransport(node), n.Handler()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost && req.URL.Path == statusPath {
			n.posts.Add(1)
		}
		handler.ServeHTTP(w, req)
	})}
	go server.Serve(listener)
	n.stop = sync.OnceFunc(func() {
		transport.Stop()
		node.Stop()
		listener.Close()
		server.Close()
		n.must(disk.Close())
	})
	return nil
}

// openLater calls open in the background, at most until the end of the test.
func (n *testNode) openLater() <-chan error {
	opened := make(chan error, 1)
	var opening sync.WaitGroup
	opening.Go(func() { opened <- n.open(time.Minute) })
	n.t.Cleanup(opening.Wait)
	return opened
}

// start is like open, but also saves and applies the entries of a founder. The nodes start at the same time.
func start(nodes ...*testNode) {
	var opened []<-chan error
	for _, n := range nodes {
		opened = append(opened, n.openLater())
	}
	for i, n := range nodes {
		if n.must(<-opened[i]); n.config.Storage.Empty() {
			n.saveFirstEntries()
		}
	}
}

func (n *testNode) saveFirstEntries() {
	rd := <-n.node.Ready()
	n.must(n.config.Storage.Save(rd))
	n.apply(rd.CommittedEntries)
	n.node.Advance()
	n.must(n.finishStart())
}

func (n *testNode) apply(entries []raftpb.Entry) {
	for _, entry := range entries {
		var change raftpb.ConfChange
		n.must(change.Unmarshal(entry.Data))
		n.node.ApplyConfChange(change)
	}
}

// run runs Watch and a Raft loop until the node stops. The members do not change.
func (n *testNode) run(members []*testNode) {
	urls := map[uint64]string{}
	for _, m := range members {
		urls[m.transport.ID] = m.transport.URL
		n.transport.SetPeer(m.transport.ID, m.transport.URL)
	}
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	stop := n.stop
	n.stop = func() { cancel(); running.Wait(); stop() }
	running.Go(func() {
		if err := n.Watch(ctx, func() map[uint64]string { return maps.Clone(urls) }); ctx.Err() == nil {
			n.t.Error(err)
		}
	})
	running.Go(func() {
		for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; {
			select {
			case <-ticks:
				n.node.Tick()
			case rd := <-n.node.Ready():
				if err := n.config.Storage.Save(rd); err != nil {
					n.t.Error(err)
				}
				n.transport.SendAppends(rd.Messages)
				n.transport.SendOthers(rd.Messages)
				n.node.Advance()
			}
		}
	})
}

func (n *testNode) wipe(pattern string) {
	n.stop()
	names, err := filepath.Glob(filepath.Join(n.config.Dir, pattern))
	n.must(err)
	for _, name := range names {
		n.must(os.RemoveAll(name))
	}
}

func (n *testNode) accepts(other *testNode) bool {
	return n.transport.Cluster == other.transport.Cluster && n.transport.Members.CheckPeer(other.transport.ID, other.transport.Incarnation) == nil
}

// awaitLine waits until the last line of the node's output contains all parts.
func (n *testNode) awaitLine(parts ...string) {
	n.t.Helper()
	testutil.WaitFor(n.t, "a line with "+strings.Join(parts, " and "), func() bool {
		lines := n.log.lines()
		return len(lines) > 0 && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(lines[len(lines)-1], part) })
	})
}

// recorder keeps the lines of a logger.
type recorder struct {
	mu  sync.Mutex
	all []string
}

func (r *recorder) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, string(line))
	return len(line), nil
}

func (r *recorder) lines() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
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
