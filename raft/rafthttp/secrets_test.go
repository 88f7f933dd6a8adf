package rafthttp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	pb "example.com/raftexample/raft/raftpb"
)

func TestKeyInsteadOfFileNameIsNotRepeated(t *testing.T) {
	ca := newAuthority(t)
	cert, key := ca.issue(t)
	for i := range 3 {
		files := [3]string{ca.file, cert, key}
		files[i] = read(t, key)
		_, _, err := LoadTLS(files[0], files[1], files[2])
		if err == nil || !strings.Contains(err.Error(), "the file's name") || strings.Contains(err.Error(), strings.Split(files[i], "\n")[1]) {
			t.Errorf("argument %d: %v", i+1, err)
		}
	}
}

func TestPasswordInURLIsNotRepeated(t *testing.T) {
	t.Parallel()
	withPassword := strings.NewReplacer("://", "://me:sesame@").Replace
	sender, receiver := newHost(t, 1), newHost(t, 2)
	sender.SetPeer(2, withPassword(receiver.URL))
	sendUntil := func(logged string) {
		t.Helper()
		eventually(t, logged, func() bool {
			sender.Send([]pb.Message{heartbeat(1, 2, 1)})
			return sender.log.count(logged) > 0
		})
	}
	sendUntil("peer unreachable")
	receiver.up(t)
	sendUntil("peer reachable again")
	if sender.log.count("sesame") > 0 {
		t.Errorf("the log is\n%s", sender.log)
	}

	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	_, err := FetchStatus(t.Context(), other.Client(), withPassword(other.URL))
	if err == nil || !strings.Contains(err.Error(), "/raft/status: 404") || strings.Contains(err.Error(), "sesame") {
		t.Errorf("FetchStatus: %v", err)
	}
}
