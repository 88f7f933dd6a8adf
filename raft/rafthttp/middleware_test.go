// Servers and middleware around the handler.

package rafthttp

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "example.com/raftexample/raft/raftpb"
)

// statusWriter records the status code of a response, as many logging middlewares do. It does not
// have an Unwrap method, so http.ResponseController cannot set the deadlines of the connection.
type statusWriter struct {
	http.ResponseWriter
	status int
}

func (s *statusWriter) WriteHeader(status int) {
	s.status = status
	s.ResponseWriter.WriteHeader(status)
}

func TestMiddlewareWithoutUnwrap(t *testing.T) {
	hosts := newHosts(t, 2)
	next := hosts[1].server.Handler
	hosts[1].server.Handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		next.ServeHTTP(&statusWriter{ResponseWriter: w}, req)
	})
	withState(hosts[0], func() io.Reader { return strings.NewReader("x") }, 0)
	appended := pb.Message{Type: pb.MsgApp, From: 1, To: 2, Term: 1}
	hosts[0].Send([]pb.Message{heartbeat(1, 2, 1), appended, snapshotTo(1, 2)})
	hosts[1].raft.await(t, "both streams and the snapshot", func() bool { return len(hosts[1].raft.messages) == 3 })
	eventually(t, "the peer is reachable", func() bool { return hosts[0].Reachable()[2] })
	if lost := hosts[0].raft.losses(2); lost > 0 {
		t.Errorf("%d messages were reported lost", lost)
	}

	if status, _ := post(t, hosts[1], "/raft", nil, encoded(heartbeat(1, 2, 1))); status != http.StatusForbidden {
		t.Errorf("a message to another member: status %d", status)
	}
	if status, _ := post(t, hosts[1], "/raft", map[string]string{headerFrom: "3", headerTo: "2"}, []byte("\x03abc")); status != http.StatusBadRequest {
		t.Errorf("an invalid message: status %d", status)
	}
}

// A stream lasts longer than the server's WriteTimeout. This is tested with HTTP/2, where
// a deadline that has passed cannot be extended.
func TestStreamOutlivesTheWriteTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := make(pipes)
		h := virtualHosts(t, 1)[0]
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		server := &http.Server{Handler: h.Handler(), Protocols: &protocols, WriteTimeout: time.Second}
		go server.Serve(network)
		transport := &http.Transport{Protocols: &protocols, DialContext: network.dial}
		defer server.Close()
		defer close(network)
		defer transport.CloseIdleConnections()

		body, stream := io.Pipe()
		go func() {
			stream.Write(encoded(heartbeat(2, 1, 1)))
			time.Sleep(2 * server.WriteTimeout)
			stream.Write(encoded(heartbeat(2, 1, 2)))
			stream.Close()
		}()
		req, err := http.NewRequest(http.MethodPost, "http://peer/raft", body)
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range map[string]string{
			headerCluster: FormatID(testCluster), headerFrom: "2", headerTo: "1", headerIncarnation: FormatID(7), headerStream: "1",
		} {
			req.Header.Set(name, value)
		}
		resp, err := transport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusNoContent || resp.ProtoMajor != 2 || len(h.raft.messages) != 2 {
			t.Errorf("%s %s after %d messages", resp.Proto, resp.Status, len(h.raft.messages))
		}
	})
}
