package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/raftexample/internal/testutil"
	"example.com/raftexample/raft"
)

// The only node that can tell is down at first, and the other two would be a majority.
func TestFoundersThatHaveLostTheirLogsNeverStart(t *testing.T) {
	nodes := newNodes(t, 3)
	start(nodes...)
	nodes[0].wipe("*")
	nodes[1].wipe("wal/*.wal")
	nodes[2].stop()
	var starts sync.WaitGroup
	for _, n := range nodes[:2] {
		starts.Go(func() { expectError(t, n.open(8*interval), "deadline exceeded") })
	}
	starts.Wait()
	start(nodes[2])
	for _, n := range nodes[:2] {
		expectError(t, n.open(time.Minute), lostLog)
	}
}

// A founder that the others have never met could later help one of them that has lost its log to elect a leader.
func TestFoundersMeetBeforeRaftStarts(t *testing.T) {
	nodes := newQuickNodes(t, 3)
	opened := []<-chan error{nodes[0].openLater(), nodes[1].openLater()}
	nodes[0].awaitLine(nodes[2].config.Transport.URL)
	nodes[1].awaitLine(nodes[2].config.Transport.URL)
	opened = append(opened, nodes[2].openLater())
	for i, n := range nodes {
		if n.must(<-opened[i]); !n.HasMet(1) || !n.HasMet(2) || !n.HasMet(3) {
			t.Errorf("node %d has met only %v", i+1, n.files.all())
		}
	}
}

// The founders find each other immediately, but node 3 was added later, and still has its log. Open fails, so it does
// not matter how soon Raft would elect a leader.
func TestFoundersThatHaveLostTheirLogsExitForAddedNode(t *testing.T) {
	for name, founders := range map[string]int{"one founder": 1, "two founders": 2} {
		t.Run(name, func(t *testing.T) {
			nodes := newNodes(t, 3)
			added := nodes[2]
			for _, n := range nodes[:founders] {
				n.config.URLs = n.config.URLs[:founders]
			}
			start(nodes[:founders]...)
			added.config.IsNew = false
			start(added)
			for _, n := range nodes[:founders] {
				n.wipe("*")
			}
			var starts sync.WaitGroup
			defer starts.Wait()
			for _, n := range nodes[:founders] {
				listening := make(chan struct{})
				n.config.Listen = func() (net.Listener, error) { defer close(listening); return n.listen() }
				starts.Go(func() { expectError(t, n.open(time.Minute), lostLog) })
				<-listening
				added.visit(t.Context(), n.config.Transport.URL, false)
			}
		})
	}
}

// Until its file is removed, a founder that lost its log would return with the same incarnation.
func TestFounderAcceptsNoMessageBeforeItsStartIsFinished(t *testing.T) {
	nodes := newNodes(t, 2)
	one, two := nodes[0], nodes[1]
	opened := two.openLater()
	start(one)
	two.must(<-opened)
	if two.must(two.finishStart()); two.accepts(one) {
		t.Error("node 2 accepts messages while its log is empty")
	}
	if two.saveFirstEntries(); !two.accepts(one) {
		t.Error("node 2 accepts no messages")
	}
	two.wipe("wal/*.wal")
	expectError(t, two.open(time.Minute), lostLog)
}

func TestStartingOverCreatesAnotherCluster(t *testing.T) {
	nodes := newNodes(t, 2)
	start(nodes...)
	first := nodes[0].transport.Cluster
	nodes[0].wipe("*")
	nodes[1].wipe("*")
	if start(nodes...); nodes[0].transport.Cluster == first || !nodes[0].accepts(nodes[1]) {
		t.Errorf("the clusters have the IDs %x, and then %x and %x", first, nodes[0].transport.Cluster, nodes[1].transport.Cluster)
	}
}

func TestFounderCanCrashBeforeItsFirstSave(t *testing.T) {
	for name, isNew := range map[string]bool{"as a founder": true, "as a joining node": false} {
		t.Run(name, func(t *testing.T) {
			nodes := newNodes(t, 2)
			one, two := nodes[0], nodes[1]
			opened := two.openLater()
			start(one)
			two.must(<-opened)
			two.config.IsNew = isNew
			if start(two); !one.accepts(two) || !two.accepts(one) {
				t.Error("the nodes do not accept each other")
			}
		})
	}
}

// Nodes in separate containers can all call themselves http://0.0.0.0:7001, in order to listen on all addresses.
func TestNodeJoinsHostThatReportsTheSameURL(t *testing.T) {
	nodes := newNodes(t, 2)
	one, two := nodes[0], nodes[1]
	one.config.URLs, two.config.IsNew = one.config.URLs[:1], false
	start(one)
	s := one.status()
	s.URL = two.config.Transport.URL
	host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(s) }))
	defer host.Close()
	two.config.URLs = []string{host.URL, s.URL}
	if start(two); !two.accepts(one) {
		t.Error("node 2 has not joined")
	}
}

func TestFoundersElectLeader(t *testing.T) {
	for name, prepare := range map[string]func(n *testNode){
		"URLs that end in a slash": func(n *testNode) { n.config.Transport.URL += "/" },
		"TLS with a round trip of 350 ms": func(n *testNode) {
			n.useTLS()
			n.electionTick = 40 * int(n.config.Transport.ID) // long enough for new connections, and without a split vote
			n.config.Transport.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				time.Sleep(roundTrip)
				conn, err := new(net.Dialer).DialContext(ctx, network, address)
				return &distantConn{Conn: conn}, err
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := newNodes(t, 3)
			for i, n := range nodes {
				prepare(n)
				n.config.URLs[i] = n.config.Transport.URL // all nodes share the list
			}
			start(nodes...)
			for _, n := range nodes {
				n.run(nodes)
			}
			testutil.WaitFor(t, "a leader", func() bool {
				return !slices.ContainsFunc(nodes, func(n *testNode) bool { return n.node.Status().Lead == raft.None })
			})
		})
	}
}

const roundTrip = 350 * time.Millisecond

// distantConn delays each response by a round trip, also in a handshake.
type distantConn struct {
	net.Conn
	hasWritten atomic.Bool
}

func (c *distantConn) Write(b []byte) (int, error) {
	c.hasWritten.Store(true)
	return c.Conn.Write(b)
}

func (c *distantConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.hasWritten.Swap(false) {
		time.Sleep(roundTrip)
	}
	return n, err
}

// The program uses http.StripPrefix.
func TestWaitingFounderRespondsBelowPath(t *testing.T) {
	n := newNodes(t, 2)[0]
	n.config.Transport.URL += "/group"
	n.config.URLs[0] = n.config.Transport.URL
	n.openLater()
	testutil.WaitFor(t, "the status", func() bool { return testutil.Do("GET", n.config.URLs[0]+statusPath, "").Status == 200 })
}

// A host name can lead to an address that the others cannot reach. The founder itself reaches them, so it may not wait at all.
func TestFounderLogsItsAddress(t *testing.T) {
	n := newNodes(t, 1)[0]
	address := strings.TrimPrefix(n.config.Transport.URL, "http://")
	n.config.Transport.URL = strings.Replace(n.config.Transport.URL, "127.0.0.1", "localhost", 1)
	n.config.URLs[0] = n.config.Transport.URL
	n.must(n.open(time.Minute))
	if lines := n.log.lines(); len(lines) != 1 || !strings.Contains(lines[0], "address="+address) {
		t.Errorf("got %q, want one line with %s", lines, address)
	}
}

func TestWaitingNodeLogsEachChangeOnce(t *testing.T) {
	nodes := newNodes(t, 4)
	one, two, three, four := nodes[0], nodes[1], nodes[2], nodes[3]
	urls := one.config.URLs
	two.config.URLs, four.config.IsNew = urls[:2], false
	var dials atomic.Int64
	one.config.Transport.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	one.openLater()
	one.awaitLine(urls[1]+" (dial tcp", urls[2]+" (dial tcp", urls[3]+" (dial tcp")
	two.openLater()
	one.awaitLine(urls[1]+" (it has another list", urls[2]+" (dial tcp")
	three.openLater()
	one.awaitLine(urls[1] + " (it has another list of URLs, or another order), " + urls[3])
	four.openLater()
	four.awaitLine(urls[0] + " (it is waiting for its founders, but this node was not started as a founder)")
	before := dials.Load()
	testutil.WaitFor(t, "eight more requests to node 4", func() bool { return dials.Load() >= before+8 })
	if lines := one.log.lines(); len(lines) != 4 {
		t.Errorf("got %q, want the address and three changes", lines)
	}
}

func TestWaitingFounderLogsUnknownAuthority(t *testing.T) {
	nodes := newNodes(t, 2)
	for i, n := range nodes {
		n.useTLS()
		n.config.URLs[i], n.config.Transport.TLS = n.config.Transport.URL, &tls.Config{RootCAs: x509.NewCertPool()}
	}
	for _, n := range nodes {
		n.openLater()
	}
	nodes[0].awaitLine(nodes[1].config.Transport.URL+" (", "unknown authority")
	nodes[1].awaitLine(nodes[0].config.Transport.URL+" (", "unknown authority")
	if lines := nodes[0].log.lines(); slices.ContainsFunc(lines[1:], func(line string) bool { return !strings.Contains(line, "this node waits") }) {
		t.Errorf("got %q, want no line for each failed handshake", lines)
	}
}

func TestOpenRejectsWhatCannotWork(t *testing.T) {
	damage := func(n *testNode, name string) {
		n.config.URLs = n.config.URLs[:1]
		start(n)
		n.must(os.WriteFile(filepath.Join(n.config.Dir, name), []byte("x"), 0o600))
	}
	for want, prepare := range map[string]func(n *testNode){
		"cluster-id is damaged":           func(n *testNode) { damage(n, clusterFile) },
		"incarnations is damaged":         func(n *testNode) { damage(n, incarnationsFile) },
		"starting is damaged: delete it":  func(n *testNode) { damage(n, startingFile); n.wipe("wal/*.wal") },
		"do not contain its own":          func(n *testNode) { n.config.URLs = nil },
		"without the URL of another node": func(n *testNode) { n.config.IsNew, n.config.URLs = false, n.config.URLs[:1] },
		"needs identity.Config.Listen":    func(n *testNode) { n.useTLS(); n.config.URLs[0], n.config.Listen = n.config.Transport.URL, nil },
	} {
		t.Run(want, func(t *testing.T) {
			n := newNodes(t, 2)[0]
			prepare(n)
			expectError(t, n.open(time.Minute), want)
		})
	}
}
