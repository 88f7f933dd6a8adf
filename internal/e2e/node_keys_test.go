// The API for keys, values, conditions and lists.

package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"unicode/utf8"

	"example.com/raftexample/internal/testutil"
)

// page is the response to GET /?prefix=...
type page struct {
	Keys []struct {
		Key      string
		Revision uint64
	}
	Next string
}

// parsePage decodes a page. It accepts a testing.T or a rapid.T.
func parsePage(t interface{ Fatalf(string, ...any) }, body string) (p page) {
	if err := json.Unmarshal([]byte(body), &p); err != nil {
		t.Fatalf("%v in %s", err, body)
	}
	return p
}

// list requests a page of keys.
func list(t testing.TB, c *Cluster, query string) page {
	t.Helper()
	return parsePage(t, testutil.Get(t, c.URL(0, "/?"+query)))
}

// A key is the path exactly as the client sent it. The node does not redirect to a cleaned path, because
// curl would follow the redirect with an empty PUT.
func TestKeys(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	long := strings.Repeat("k", 1024)
	for path, key := range map[string]string{
		"/a/b": "a/b", "/a%2Fc": "a/c", "//x": "/x", "/x//y": "x//y", "/a/../d": "a/../d", "/./e": "./e",
		"/%2e%2e/f": "../f", "/trailing/": "trailing/", "/%25": "%", "/%2541": "%41", "/%3F": "?", "/q?_=123": "q",
		"/with%20blank": "with blank", "/with+plus": "with+plus", "/%C3%A9": "é", "/" + long: long,
	} {
		if a := testutil.Retry(t, "PUT", c.URL(0, path), "to "+path); a.Status != 204 {
			t.Errorf("PUT %.40s: %d %s", path, a.Status, a.Body)
		}
		if got := testutil.Get(t, c.URL(1, path)); got != "to "+path {
			t.Errorf("GET %.40s: %q", path, got)
		}
		if p := list(t, c, "limit=1&prefix="+url.QueryEscape(key)); len(p.Keys) != 1 || p.Keys[0].Key != key {
			t.Errorf("%.40s is listed as %v", path, p.Keys)
		}
	}
}

// A value can contain any bytes, up to the size limit. It can also be empty.
func TestValues(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	for _, value := range []string{"", "<html>", "\x00\xff\n\r\x80", strings.Repeat("x", 1<<20)} {
		testutil.Put(t, c.URL(0, "/value"), value)
		if a := testutil.Retry(t, "GET", c.URL(1, "/value"), ""); a.Status != 200 || a.Body != value {
			t.Errorf("%.10q came back as %d, %d bytes", value, a.Status, len(a.Body))
		}
		a := testutil.Retry(t, "HEAD", c.URL(2, "/value"), "")
		if a.Status != 200 || a.Header.Get("Content-Length") != strconv.Itoa(len(value)) || a.Body != "" {
			t.Errorf("%.10q: HEAD returned %d %v", value, a.Status, a.Header)
		}
		// A browser shows text, but would save other values as files.
		want := map[bool]string{true: "text/plain; charset=utf-8", false: "application/octet-stream"}[utf8.ValidString(value)]
		a = testutil.Retry(t, "GET", c.URL(1, "/value"), "", "Accept", "text/html,*/*;q=0.8")
		if a.Header.Get("Content-Type") != want || a.Body != value {
			t.Errorf("%.10q: a browser received the type %s and %d bytes", value, a.Header.Get("Content-Type"), len(a.Body))
		}
	}
}

// A condition is checked against the key's revision at the time at which the write is applied (RFC 9110 §13).
func TestConditions(t *testing.T) {
	t.Parallel()
	c, tries := Shared(t), 0
	testutil.WaitFor(t, "all steps to have a known outcome", func() bool {
		tries++
		return checkConditions(t, c, fmt.Sprint("/condition", tries))
	})
}

// checkConditions sends requests with conditions for a new key. It returns false after a write whose outcome is
// unknown, because the results of the next steps depend on that outcome.
func checkConditions(t *testing.T, c *Cluster, key string) (isComplete bool) {
	now, old := `"2"`, `"1"`
	for i, s := range []struct {
		method, header, value string // NOW is the current revision, and OLD is the previous revision
		status                int
	}{
		{"PUT", "If-Match", "*", 412},
		{"PUT", "If-Match", "OLD", 412},
		{"PUT", "If-Match", "OLD, NOW", 412},
		{"DELETE", "If-Match", "*", 404}, // §13.2.1: the same status as without a condition
		{"DELETE", "If-Match", "OLD, NOW", 404},
		{"DELETE", "If-None-Match", "*", 404},
		{"GET", "If-Match", "*", 404},
		{"PUT", "If-None-Match", "*", 204},
		{"PUT", "If-None-Match", "*", 412},
		{"PUT", "If-None-Match", `"*"`, 400},
		{"PUT", "If-Match", "NOW", 204},
		{"PUT", "If-Match", "OLD", 412},
		{"PUT", "If-Match", "*", 204},
		{"PUT", "If-Match", "OLD, NOW", 204},
		{"PUT", "If-Match", `"a, b",NOW,,`, 204},
		{"PUT", "If-Match", `"elsewhere", W/NOW`, 412}, // §13.1.1: a weak tag matches nothing
		{"PUT", "If-Match", "W/NOW", 412},
		{"PUT", "If-Match", `"x"`, 412},
		{"PUT", "If-Match", `""`, 412},
		{"PUT", "If-None-Match", "OLD, W/NOW", 412}, // §13.1.2: in If-None-Match, a weak tag can match
		{"PUT", "If-None-Match", "OLD", 204},
		{"DELETE", "If-None-Match", "*", 412},
		{"DELETE", "If-None-Match", "NOW", 412},
		{"GET", "If-Match", "NOW", 200},
		{"GET", "If-Match", "OLD, NOW", 200},
		{"GET", "If-Match", "OLD", 412},
		{"HEAD", "If-Match", "W/NOW", 412},
		{"GET", "If-None-Match", "NOW", 304},
		{"GET", "If-None-Match", "OLD", 200},
		{"GET", "If-None-Match", "W/NOW", 304},
		{"GET", "If-None-Match", "OLD, NOW", 304},
		{"GET", "If-None-Match", `OLD, "1"`, 200},
		{"GET", "If-None-Match", "*", 304},
		{"GET", "If-None-Match", "nonsense", 200},
		{"DELETE", "If-Match", "OLD", 412},
		{"DELETE", "If-Match", "NOW", 204},
		{"GET", "If-None-Match", "NOW", 404},
	} {
		value := strings.NewReplacer("NOW", now, "OLD", old).Replace(s.value)
		a := testutil.RetryUnavailable(t, s.method, c.URL(i%3, key), "x", s.header, value)
		if a.Status == 504 {
			return false
		}
		if a.Status != s.status {
			t.Errorf("step %d: %s with %s: %s: %d %s, want %d", i, s.method, s.header, value, a.Status, a.Body, s.status)
		}
		if s.method == "PUT" && a.Status == 204 {
			now, old = a.Header.Get("ETag"), now
		}
	}
	return true
}

// Clients increment a counter with compare-and-swap. The counter equals the number of increments that were
// acknowledged with 204. Only an increment that returned 504 may or may not count.
func TestCompareAndSwap(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	testutil.Put(t, c.URL(0, "/counter"), "0")
	var unknown atomic.Int64
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for done := 0; done < 10; {
				now := testutil.Retry(t, "GET", c.URL(w%3, "/counter"), "")
				n, err := strconv.Atoi(now.Body)
				if err != nil {
					t.Errorf("the counter is %q", now.Body)
					return
				}
				condition := now.Header.Get("ETag")
				if w%2 == 0 { // because kv.Write handles a list of revisions in another way
					condition += `, "elsewhere"`
				}
				a := testutil.Do("PUT", c.URL((w+1)%3, "/counter"), strconv.Itoa(n+1), "If-Match", condition)
				switch a.Status {
				case 204:
					done++
				case 504:
					unknown.Add(1)
				case 412, 503:
				default:
					t.Errorf("an increment returns %d %s", a.Status, a.Body)
					return
				}
			}
		})
	}
	wg.Wait()
	got, err := strconv.ParseInt(testutil.Get(t, c.URL(0, "/counter")), 10, 64)
	if err != nil || got < 80 || got > 80+unknown.Load() {
		t.Errorf("after 80 increments, and %d with an unknown outcome, the counter is %d, %v", unknown.Load(), got, err)
	}
}

// If a condition remains true, the write succeeds even if other clients change the key meanwhile.
func TestConditionsThatStayTrue(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for range 10 {
				if a := testutil.Retry(t, "PUT", c.URL(w%3, "/busy"), "x", "If-None-Match", `"elsewhere"`); a.Status != 204 {
					t.Errorf("client %d: %d %s", w, a.Status, a.Body)
				}
			}
		})
	}
	wg.Wait()
}

// A read from any node returns every write that another node has already acknowledged.
func TestReadsSeeWrites(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	var wg sync.WaitGroup
	for w := range 12 {
		wg.Go(func() {
			for i := range 30 {
				key, value := fmt.Sprintf("/seen%d", w), strconv.Itoa(i)
				testutil.Put(t, c.URL((w+i)%3, key), value)
				if got := testutil.Get(t, c.URL((w+i+1)%3, key)); got != value {
					t.Errorf("%s is %q, but %q was written before", key, got, value)
				}
			}
		})
	}
	wg.Wait()
}

// The pages of a list together contain every key once, in order.
func TestList(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	var want, got []string
	for i := range 25 {
		want = append(want, fmt.Sprintf("p/%02d", i))
		testutil.Put(t, c.URL(0, "/"+want[i]), "v")
	}
	testutil.Put(t, c.URL(0, "/p0"), "v")
	for after := ""; ; {
		p := list(t, c, "prefix=p/&limit=10&after="+after)
		for _, k := range p.Keys {
			got = append(got, k.Key)
		}
		if after = p.Next; after == "" {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("listed %v", got)
	}
}

// The response to a stale read contains the node's applied index, whatever the status is. Other responses do
// not contain it.
func TestStaleReadAppliedHeader(t *testing.T) {
	t.Parallel()
	c := Start(t, 1) // not Shared, because the writes of other tests would raise the index
	testutil.Put(t, c.URL(0, "/k"), "x")
	revision := testutil.Retry(t, "GET", c.URL(0, "/k"), "").Header.Get("ETag")
	for _, tt := range []struct {
		method, path, known string
		status              int
	}{
		{"GET", "/k?stale", "", 200},
		{"HEAD", "/k?stale", "", 200},
		{"GET", "/k?_=1&stale=", "", 200},
		{"GET", "/k?stale", revision, 304},
		{"GET", "/absent?stale", "", 404},
		{"GET", "/?prefix=k&stale", "", 200},
	} {
		for _, path := range []string{tt.path, strings.NewReplacer("stale=", "", "stale", "").Replace(tt.path)} {
			var header []string
			if tt.known != "" {
				header = []string{"If-None-Match", tt.known}
			}
			want := ""
			if path == tt.path {
				want = strings.Trim(revision, `"`)
			}
			a := testutil.Retry(t, tt.method, c.URL(0, path), "", header...)
			if got := a.Header.Get("Raft-Applied"); a.Status != tt.status || got != want {
				t.Errorf("%s %s: %d, applied %q, want %d, %q", tt.method, path, a.Status, got, tt.status, want)
			}
		}
	}
}
