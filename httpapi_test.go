// The REST API, as a client sees it, but without a network. To test a new route, copy TestKeysAreWrittenReadAndDeleted.

package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"example.com/raftexample/raft/vfs/crashfs"
)

func TestKeysAreWrittenReadAndDeleted(t *testing.T) {
	c := newClient(t)
	c.send("PUT", "/my-key", "foo").expect(204, "")
	c.send("GET", "/my-key", "").expect(200, "foo")
	c.send("GET", "/other-key", "").expect(404, "no such key\n")
	c.send("DELETE", "/my-key", "").expect(204, "")
	c.send("GET", "/my-key", "").expect(404, "no such key\n")
}

func TestWriteWithFalseConditionChangesNothing(t *testing.T) {
	c := newClient(t)
	revision := c.send("PUT", "/my-key", "foo").Header().Get("ETag")
	c.send("PUT", "/my-key", "bar", "If-Match", revision).expect(204, "")
	c.send("PUT", "/my-key", "baz", "If-Match", revision).expect(412, "the key does not meet the condition in If-Match or If-None-Match\n")
	c.send("GET", "/my-key", "").expect(200, "bar")
}

// client sends requests to the routes of a node.
type client struct {
	t      *testing.T
	routes http.Handler
}

// newClient starts a single node on a simulated disk, and stops it at the end of the test.
func newClient(t *testing.T) client {
	t.Helper()
	node, err := startSingleNode(t.Context(), crashfs.New())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.shutdown(); err != nil {
			t.Error(err)
		}
	})
	api := &httpAPI{node: node.raftNode, store: node.store, server: node.ops.NewServer()}
	return client{t, api.routes()}
}

// send sends a request. header lists names and values in turn.
func (c client) send(method, path, body string, header ...string) response {
	req := httptest.NewRequest(method, "http://127.0.0.1:12380"+path, strings.NewReader(body))
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	r := response{httptest.NewRecorder(), c.t}
	c.routes.ServeHTTP(r, req)
	return r
}

type response struct {
	*httptest.ResponseRecorder
	t *testing.T
}

// expect checks the status and the body.
func (r response) expect(status int, body string) {
	r.t.Helper()
	if r.Code != status || r.Body.String() != body {
		r.t.Errorf("got %d %q, want %d %q", r.Code, r.Body, status, body)
	}
}
