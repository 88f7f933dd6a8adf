// The API against a model. The responses of random nodes to random requests must be the same as those of a
// plain map. Start at TestAPIAgainstModel.

package e2e

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// item is the expected value of a key, and its entity tag.
type item struct{ value, etag string }

// model is the expected state of the store.
type model struct {
	t     *rapid.T
	c     *Cluster
	items map[string]item
	last  *uint64 // the highest revision so far
}

// randomKey draws a key from pieces that are special in a path, a query or an escape sequence.
func randomKey(t *rapid.T) string {
	pieces := []string{"a", "b", "/", "//", ".", "..", "%", "%41", "%2F", "?", "#", " ", "+", ";", "&", "=", `"`, "<", "é", "漢", "-", "~", ":", "@", "stale", "\\"}
	key := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 1, 4).Draw(t, "key"), "")
	if strings.HasPrefix(key, "-/") {
		return "a" + key
	}
	return key
}

// request sends a request for a key to a random node, and checks the status. At random, it escapes the slashes
// in the key. If a write returns 504, request finds out what has happened, and returns the response that was lost.
func (m *model) request(status int, method, key, body string, header ...string) testutil.Response {
	path := url.PathEscape(key)
	if rapid.Bool().Draw(m.t, "plain slashes") {
		path = strings.ReplaceAll(path, "%2F", "/")
	}
	node := m.randomNode()
	a := testutil.RetryUnavailable(m.c.t, method, m.c.URL(node, "/"+path), body, header...)
	for a.Status == 504 {
		testutil.Retry(m.c.t, "DELETE", m.c.URL(node, "/absent"), "") // after a later write, the first one can no longer be applied
		now := testutil.Retry(m.c.t, "GET", m.c.URL(node, "/"+path), "")
		switch etag := now.Header.Get("ETag"); {
		case etag == m.items[key].etag: // the write had no effect
			a = testutil.RetryUnavailable(m.c.t, method, m.c.URL(node, "/"+path), body, header...)
		case method == "PUT" && now.Status == 200 && now.Body == body, method == "DELETE" && now.Status == 404:
			a = testutil.Response{Status: 204, Header: now.Header}
		default:
			m.t.Fatalf("after %s %s returned 504, a read returns %d %q %s", method, path, now.Status, now.Body, etag)
		}
	}
	if a.Status != status {
		m.t.Fatalf("%s %s %q: %d %s, want %d", method, path, header, a.Status, a.Body, status)
	}
	return a
}

func (m *model) randomNode() int { return rapid.IntRange(0, len(m.c.Nodes)-1).Draw(m.t, "node") }

// randomCondition draws a header, and reports whether the condition holds now.
func (m *model) randomCondition(key string) (header []string, holds bool) {
	now, present := m.items[key]
	switch rapid.IntRange(0, 4).Draw(m.t, "condition") {
	case 0:
		return []string{"If-Match", "*"}, present
	case 1:
		return []string{"If-Match", `"1"`}, false // no key has revision 1, because entry 1 is not a write
	case 2:
		if present {
			return []string{"If-Match", now.etag}, true
		}
	}
	return nil, true
}

func (m *model) put() {
	key := randomKey(m.t)
	value := string(rapid.SliceOfN(rapid.Byte(), 0, 64).Draw(m.t, "value"))
	header, holds := m.randomCondition(key)
	if _, present := m.items[key]; header == nil && rapid.Bool().Draw(m.t, "create") {
		header, holds = []string{"If-None-Match", "*"}, !present
	}
	if !holds {
		m.request(412, "PUT", key, value, header...)
		return
	}
	etag := m.request(204, "PUT", key, value, header...).Header.Get("ETag")
	revision, err := strconv.ParseUint(strings.Trim(etag, `"`), 10, 64)
	if err != nil || revision <= *m.last {
		m.t.Fatalf("PUT %q: revision %s after %d", key, etag, *m.last)
	}
	*m.last = revision
	m.items[key] = item{value, etag}
}

func (m *model) remove() {
	key := randomKey(m.t)
	header, holds := m.randomCondition(key)
	status := 204
	if _, present := m.items[key]; !present {
		status = 404
	} else if !holds {
		status = 412
	}
	m.request(status, "DELETE", key, "", header...)
	if status == 204 {
		delete(m.items, key)
	}
}

func (m *model) get() {
	key := randomKey(m.t)
	method := rapid.SampledFrom([]string{"GET", "HEAD"}).Draw(m.t, "method")
	it, present := m.items[key]
	if !present {
		m.request(404, method, key, "")
		return
	}
	if rapid.Bool().Draw(m.t, "known") {
		m.request(304, method, key, "", "If-None-Match", it.etag)
		return
	}
	a := m.request(200, method, key, "")
	if method == "GET" && a.Body != it.value || a.Header.Get("ETag") != it.etag || a.Header.Get("Content-Length") != strconv.Itoa(len(it.value)) {
		m.t.Fatalf("%s %q: %q %v, want %v", method, key, a.Body, a.Header, it)
	}
}

func (m *model) list() {
	prefix := rapid.SampledFrom([]string{"", "a", "/", "%", "é"}).Draw(m.t, "prefix")
	limit := rapid.IntRange(1, 20).Draw(m.t, "limit")
	query := url.Values{"prefix": {prefix}, "limit": {strconv.Itoa(limit)}}
	after := ""
	if rapid.Bool().Draw(m.t, "from the middle") {
		after = randomKey(m.t)
		query.Set("after", after)
	}
	var want, got []string
	for key := range m.items {
		if strings.HasPrefix(key, prefix) && key > after {
			want = append(want, key)
		}
	}
	slices.Sort(want)
	more := len(want) > limit
	want = want[:min(limit, len(want))]
	p := parsePage(m.t, testutil.Get(m.c.t, m.c.URL(m.randomNode(), "/?"+query.Encode())))
	for _, k := range p.Keys {
		got = append(got, k.Key)
		if etag := fmt.Sprintf(`"%d"`, k.Revision); etag != m.items[k.Key].etag {
			m.t.Fatalf("the list contains %q with revision %s, want %s", k.Key, etag, m.items[k.Key].etag)
		}
	}
	if !slices.Equal(got, want) || more != (p.Next != "") || more && p.Next != want[limit-1] {
		m.t.Fatalf("list %v: got %q and the next page after %q, want %q", query, got, p.Next, want)
	}
}

// All nodes respond like a map with revisions. After a restart from snapshots and logs, they still have all
// data.
func TestAPIAgainstModel(t *testing.T) {
	testenv.SkipIfQuick(t)
	testenv.SeedRapid(t)
	t.Parallel()
	c := Start(t, 3, "--snapshot-entries", "100")
	items, last := map[string]item{}, uint64(0)
	rapid.Check(t, func(t *rapid.T) {
		m := &model{t: t, c: c, items: items, last: &last}
		for range 20 {
			rapid.SampledFrom([]func(){m.put, m.put, m.remove, m.get, m.list}).Draw(t, "request")()
		}
	})
	for _, n := range c.Nodes {
		n.Stop()
	}
	c.Start()
	for key, it := range items {
		for i := range c.Nodes {
			a := testutil.Retry(t, "GET", c.URL(i, "/"+url.PathEscape(key)), "")
			if a.Body != it.value || a.Header.Get("ETag") != it.etag {
				t.Errorf("node %d has %q = %q %s, want %v", i+1, key, a.Body, a.Header.Get("ETag"), it)
			}
		}
	}
}
