// Votes that survive a crash. Clients rarely notice a forgotten vote, so these tests act as the candidates themselves.

package e2e

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"example.com/raftexample/internal/testutil"
	"example.com/raftexample/raft"
	"example.com/raftexample/raft/rafthttp"
	"example.com/raftexample/raft/raftpb"
)

// candidates stands in for nodes 2 and 3 of an example.
type candidates struct {
	send       func(raftpb.Message) // to node 1
	isRejected sync.Map             // a bool for each candidate that has received a response, by ID
}

func (c *candidates) Step(_ context.Context, m raftpb.Message) error {
	if m.Type == raftpb.MsgVoteResp {
		c.isRejected.Store(m.To, m.Reject)
	}
	return nil
}

func (*candidates) ReportUnreachable(uint64)                   {}
func (*candidates) ReportSnapshot(uint64, raft.SnapshotStatus) {}

// replaceNode kills a node, and serves its port for peers with a handler.
func (e *example) replaceNode(node int, handler http.Handler) {
	e.t.Helper()
	e.nodes[node].Kill()
	listener, err := net.Listen("tcp", strings.TrimPrefix(e.peers[node], "http://"))
	if err != nil {
		e.t.Fatal(err)
	}
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	e.t.Cleanup(func() { server.Close() })
}

// expectOneVote lets both candidates ask node 1 for its vote in the same term. The node crashes before each request.
func (e *example) expectOneVote(c *candidates) {
	e.t.Helper()
	const term = 1000 // later than that of any entry, so the log does not reveal it
	for _, from := range []uint64{2, 3} {
		e.restart(0)
		testutil.WaitFor(e.t, "the response to a vote request", func() bool {
			c.send(raftpb.Message{Type: raftpb.MsgVote, From: from, To: 1, Term: term, LogTerm: term - 1, Index: 1})
			_, hasResponse := c.isRejected.Load(from)
			return hasResponse
		})
		if isRejected, _ := c.isRejected.Load(from); isRejected != (from == 3) {
			e.t.Fatalf("node 1 rejects node %d: %t, but must vote only for node 2, which has asked first", from, isRejected)
		}
	}
}

// minimalCandidates replaces nodes 2 and 3 of the minimal program.
func (e *example) minimalCandidates() *candidates {
	c := &candidates{send: func(m raftpb.Message) {
		data, err := m.Marshal()
		if err != nil {
			e.t.Fatal(err)
		}
		testutil.Do("POST", e.peers[0]+"/message", string(data), "Content-Type", "application/x-protobuf")
	}}
	receive := http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		var m raftpb.Message
		if data, err := io.ReadAll(req.Body); err == nil && m.Unmarshal(data) == nil { // a crash can truncate a message
			c.Step(req.Context(), m)
		}
	})
	e.replaceNode(1, receive)
	e.replaceNode(2, receive)
	return c
}

func TestCounterKeepsItsVote(t *testing.T) {
	e := newExample(t, "counter", 3, "-new")
	e.start(0, 1, 2)
	e.expectIncrement("1", 1)
	transports := map[uint64]*rafthttp.Transport{}
	c := &candidates{send: func(m raftpb.Message) { transports[m.From].SendOthers([]raftpb.Message{m}) }}
	for node := 1; node <= 2; node++ {
		var s struct{ Cluster, ID, Incarnation uint64 }
		if err := json.Unmarshal([]byte(testutil.Get(t, e.urls[node]+"/raft/status")), &s); err != nil {
			t.Fatal(err)
		}
		transport := rafthttp.New(rafthttp.Config{ID: s.ID, URL: e.urls[node], Cluster: s.Cluster, Incarnation: s.Incarnation, Raft: c})
		defer transport.Stop()
		transport.SetPeer(1, e.urls[0])
		transports[s.ID] = transport
		e.replaceNode(node, transport.Handler())
	}
	e.expectOneVote(c)
}
