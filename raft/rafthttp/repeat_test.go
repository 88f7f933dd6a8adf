// Streams that a proxy repeats.

package rafthttp

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	pb "example.com/raftexample/raft/raftpb"
)

// A proxy passes on a stream, and sends it again, both while the first request is open and after it has ended.
func TestRepeatedStreamIsRejected(t *testing.T) {
	sender, receiver := newHost(t, 1), newHost(t, 2)
	body := encoded(proposal(1, 2, "x"))
	headers := make(chan http.Header, 1)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if _, err := io.ReadFull(req.Body, make([]byte, len(body))); err != nil {
			t.Error(err)
		}
		headers <- req.Header
		if err := http.NewResponseController(w).EnableFullDuplex(); err != nil { // respond before the stream ends
			t.Error(err)
		}
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer proxy.Close()
	sender.SetPeer(2, proxy.URL)
	nextStream := func() http.Header {
		lost := sender.raft.losses(2)
		sender.Send([]pb.Message{proposal(1, 2, "x")})
		sender.raft.await(t, "the end of the stream", func() bool { return sender.raft.lost[2] > lost })
		return <-headers
	}
	deliver := func(header http.Header, body io.Reader, status int, says string) {
		req, resp := httptest.NewRequest(http.MethodPost, "/raft", body), httptest.NewRecorder()
		req.Header = header
		receiver.Handler().ServeHTTP(resp, req)
		if resp.Code != status || !strings.Contains(resp.Body.String(), says) {
			t.Errorf("status %d, %s; want %d, %s", resp.Code, resp.Body, status, says)
		}
	}

	first := nextStream()
	rest, end := io.Pipe()
	defer end.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		deliver(first, io.MultiReader(bytes.NewReader(body), rest), http.StatusNoContent, "")
	}()
	receiver.raft.await(t, "the proposal", func() bool { return len(receiver.raft.messages) == 1 })
	deliver(first, bytes.NewReader(body), http.StatusConflict, "turn off its retries")
	end.Close()
	<-ended
	deliver(nextStream(), bytes.NewReader(body), http.StatusNoContent, "")
	deliver(first, bytes.NewReader(body), http.StatusConflict, "turn off its retries")
	if n := len(receiver.raft.messages); n != 2 {
		t.Errorf("%d proposals reached Raft, want one from each of the two streams", n)
	}
	if receiver.log.count("turn off its retries") != 1 {
		t.Errorf("the log is %q", receiver.log)
	}
}

func TestStreamNeedsID(t *testing.T) {
	h := newHosts(t, 1)[0]
	for _, id := range []string{"", "xyz"} {
		status, text := post(t, h, "/raft", map[string]string{headerStream: id}, encoded(proposal(2, 1, "x")))
		if status != http.StatusBadRequest || len(h.raft.messages) > 0 {
			t.Errorf("with the ID %q: status %d, %s, and %d proposals reached Raft", id, status, text, len(h.raft.messages))
		}
	}
}

// The IDs need bounded memory. But a stream can be open for months, so its ID counts as recent until after its end.
func TestOnlyOldEndedStreamsAreForgotten(t *testing.T) {
	var s streamIDs
	const last = maxEndedStreams + 10
	for id := range uint64(last + 1) {
		if !s.begin(id) {
			t.Fatalf("the new ID %d is rejected", id)
		}
		if id > 0 {
			s.end(id)
		}
	}
	if len(s.open) != 1 || len(s.ended) != maxEndedStreams {
		t.Errorf("%d open and %d ended streams, want 1 and %d", len(s.open), len(s.ended), maxEndedStreams)
	}
	if s.begin(0) || s.begin(11) || s.begin(last) {
		t.Error("an open or recent stream is accepted again")
	}
	if s.end(0); s.begin(0) {
		t.Error("a long stream is accepted again directly after its end")
	}
}
