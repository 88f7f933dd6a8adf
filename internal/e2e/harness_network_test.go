// A bad network. Tests can delay, limit or cut the links between nodes, and break connections. Start at
// UseFaultyNetwork.

package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testutil"
)

// Network carries the traffic between the nodes of a cluster, through a proxy in front of each node's port
// for peers. Its methods identify a node by its position in the cluster.
type Network struct {
	mu      sync.Mutex
	proxies []proxy
	cut     []link
	delay   map[int]time.Duration
	rate    map[int]float64 // bit/s
	busy    map[lineEnd]time.Time
	open    map[net.Conn]link
	ended   bool
}

// proxy forwards connections to the port for peers of a node.
type proxy struct {
	node      int
	peer, url string // the URL of the node, and the URL of the proxy
	listener  net.Listener
}

// link is the connection from one node to another, in this direction.
type link struct{ from, to int }

// lineEnd is one direction of a node's line.
type lineEnd struct {
	node  int
	sends bool
}

const (
	// packetBytes is how much a connection sends at a time. Connections on the same line take
	// turns.
	packetBytes = 16 << 10

	// A line has a queue, as in a router. It holds as much as the line carries in queueTime, and
	// at most queueBytes. While the queue is full, senders are blocked.
	queueTime  = 100 * time.Millisecond
	queueBytes = 1.5e6
)

// Any means all nodes.
const Any = -1

// matches reports whether two links are equal. Any is equal to every node.
func (l link) matches(o link) bool {
	return (l.from == o.from || l.from == Any || o.from == Any) && (l.to == o.to || l.to == Any || o.to == Any)
}

// UseFaultyNetwork connects the nodes of a running cluster through a Network, including nodes that AddLearner adds later.
func (c *Cluster) UseFaultyNetwork() *Network {
	c.t.Helper()
	n := newNetwork(c.t)
	c.network = n
	for i := range c.Nodes {
		if a := testutil.Retry(c.t, "PUT", c.member(0, i), c.peerURL(i)); a.Status != http.StatusNoContent {
			c.t.Fatalf("change the URL of node %d to that of its proxy: %d %s", i+1, a.Status, a.Body)
		}
	}
	testutil.WaitFor(c.t, "the nodes to connect through the proxies", func() bool {
		lead := c.Leader()
		n.mu.Lock()
		defer n.mu.Unlock()
		links := slices.Collect(maps.Values(n.open))
		for i := range c.Nodes {
			if i != lead && !(slices.Contains(links, link{lead, i}) && slices.Contains(links, link{i, lead})) {
				return false
			}
		}
		return true
	})
	return n
}

// newNetwork returns a network without proxies.
func newNetwork(t testing.TB) *Network {
	n := &Network{busy: map[lineEnd]time.Time{}, open: map[net.Conn]link{}}
	n.Heal()
	t.Cleanup(n.shutdown)
	return n
}

// peerURL returns the URL at which other nodes reach a node. If the node has a proxy, this is the URL of the
// proxy.
func (c *Cluster) peerURL(i int) string {
	c.t.Helper()
	return c.publicURL(i, c.Nodes[i].Peer)
}

// publicURL returns the URL at which other nodes reach a node that listens at the given URL.
func (c *Cluster) publicURL(i int, peer string) string {
	c.t.Helper()
	if c.network == nil {
		return peer
	}
	return c.network.proxyURL(c.t, i, peer)
}

// listensAt returns the URL at which a node listens if other nodes reach it at the given URL.
func (c *Cluster) listensAt(url string) string {
	if c.network == nil {
		return url
	}
	return c.network.targetURL(url)
}

// proxyURL returns the URL of the proxy for a node that listens at the given URL. It starts the proxy if
// necessary.
func (n *Network) proxyURL(t testing.TB, node int, peer string) string {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.proxies {
		if p.peer == peer {
			return p.url
		}
	}
	l, err := (&net.ListenConfig{Control: limitSocket}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := proxy{node, peer, "http://" + l.Addr().String(), l}
	n.proxies = append(n.proxies, p)
	go n.accept(p)
	return p.url
}

// targetURL returns the URL at which the node behind a proxy listens.
func (n *Network) targetURL(url string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.proxies {
		if p.url == url {
			return p.peer
		}
	}
	return url // the node has no proxy yet
}

// Cut cuts the link from one node to another, in this direction. Both can be Any. Data that is sent on the
// link arrives after Heal, unless the sender closes the connection earlier.
func (n *Network) Cut(from, to int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = append(n.cut, link{from, to})
}

// Isolate cuts all links of a node.
func (n *Network) Isolate(node int) {
	n.Cut(node, Any)
	n.Cut(Any, node)
}

// Slow delays everything that a node sends and receives, like a long link, but does not limit the
// throughput. The node can be Any. If both ends of a link are slow, the longer delay applies.
func (n *Network) Slow(node int, delay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay[node] = delay
}

// Limit connects a node through a full-duplex line. Over all its connections together, the node sends at
// most rate bit/s, and receives at most rate bit/s. With Any, each node gets its own line.
func (n *Network) Limit(node int, rate float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rate[node] = rate
}

// Heal removes all cuts, delays and limits.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut, n.delay, n.rate = nil, map[int]time.Duration{}, map[int]float64{}
}

// Break closes all connections of a node, which can be Any. Messages in flight are lost.
func (n *Network) Break(node int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for conn, l := range n.open {
		if node == Any || l.from == node || l.to == node {
			conn.Close()
		}
	}
}

func (n *Network) shutdown() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ended = true
	for _, p := range n.proxies {
		p.listener.Close()
	}
	for conn := range n.open {
		conn.Close()
	}
}

// accept accepts connections to a node.
func (n *Network) accept(p proxy) {
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			return // closed
		}
		go n.forward(conn, p)
	}
}

// forward forwards a connection to a node in both directions, until either side closes it. A header of the
// first request identifies the sending node.
func (n *Network) forward(in net.Conn, p proxy) {
	defer in.Close()
	var head bytes.Buffer
	req, err := http.ReadRequest(bufio.NewReader(io.TeeReader(in, &head)))
	if err != nil {
		return
	}
	there := link{from: Any, to: p.node}
	if id, err := strconv.Atoi(req.Header.Get("Raft-From")); err == nil {
		there.from = id - 1
	}
	out, err := (&net.Dialer{Control: limitSocket}).Dial("tcp", strings.TrimPrefix(p.peer, "http://"))
	if err != nil {
		return
	}
	defer out.Close()
	n.mu.Lock()
	n.open[in], n.open[out] = there, there
	handshake := 2 * n.delayOf(there)
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.open, in)
		delete(n.open, out)
	}()
	time.Sleep(handshake) // on a real link, connecting takes a round trip
	go func() {
		defer in.Close()
		defer out.Close()
		n.copyOverLink(in, out, link{there.to, there.from})
	}()
	n.copyOverLink(out, io.MultiReader(&head, in), there)
}

// packet is a part of the data on a connection, with the time at which it arrives.
type packet struct {
	data []byte
	due  time.Time
}

// copyOverLink copies a connection's bytes over a link, until either side closes the connection.
func (n *Network) copyOverLink(to io.Writer, from io.Reader, l link) {
	packets, done := make(chan packet, 4096), make(chan struct{})
	defer close(done)
	go func() {
		defer close(packets)
		for b := make([]byte, packetBytes); ; {
			size, err := from.Read(b)
			if err != nil {
				return
			}
			due, next := n.transmit(l, size)
			select {
			case packets <- packet{n.rewriteSenderURL(b[:size]), due}:
			case <-done:
				return
			}
			time.Sleep(time.Until(next))
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			return
		}
	}
}

// transmit waits while a link is cut, then sends bytes on it. It returns the time at which they arrive, and
// the time at which the queue has room for more.
func (n *Network) transmit(l link, size int) (due, next time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for !n.ended && slices.ContainsFunc(n.cut, l.matches) {
		n.mu.Unlock()
		time.Sleep(2 * time.Millisecond)
		n.mu.Lock()
	}
	now := time.Now()
	due, next = now, now
	for _, e := range []lineEnd{{l.from, true}, {l.to, false}} {
		rate := cmp.Or(n.rate[e.node], n.rate[Any])
		if rate == 0 || e.node == Any {
			continue
		}
		takes := func(bytes float64) time.Duration { return time.Duration(8 * bytes / rate * float64(time.Second)) }
		passed := latest(now, n.busy[e]).Add(takes(float64(size)))
		n.busy[e] = passed
		due = latest(due, passed)
		next = latest(next, passed.Add(-min(queueTime, takes(queueBytes))))
	}
	return due.Add(n.delayOf(l)), next
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// delayOf returns the delay of a link. The caller holds n.mu.
func (n *Network) delayOf(l link) time.Duration {
	return max(n.delay[l.from], n.delay[l.to], n.delay[Any])
}

// rewriteSenderURL returns a copy of data. In the header with the sender's URL, it replaces this URL with the URL of
// the sender's proxy. Otherwise, responses would bypass the network.
func (n *Network) rewriteSenderURL(data []byte) []byte {
	data = bytes.Clone(data)
	const header = "Raft-From-Url: "
	_, url, found := bytes.Cut(data, []byte(header))
	if !found {
		return data
	}
	url, _, _ = bytes.Cut(url, []byte("\r\n"))
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.proxies {
		if p.peer == string(url) {
			return bytes.Replace(data, []byte(header+p.peer), []byte(header+p.url), 1)
		}
	}
	return data
}
