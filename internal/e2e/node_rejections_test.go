// Rejected requests. The status shows whether a retry is safe, and the body contains one line with the
// reason. None of these requests changes anything.

package e2e

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// checkRejection checks the format of an error response, its status, and that its line contains a text.
func checkRejection(t *testing.T, request string, a testutil.Response, status int, says string) {
	t.Helper()
	if a.Status != status {
		t.Errorf("%.80s: %d %q, want %d", request, a.Status, a.Body, status)
	}
	if retry := a.Header.Get("Retry-After"); (retry != "") != (a.Status == 503) {
		t.Errorf("%.80s: %d with Retry-After %q", request, a.Status, retry)
	}
	if a.Header.Get("Cache-Control") != "no-store, no-cache, no-transform" {
		t.Errorf("%.80s: Cache-Control is %q", request, a.Header.Get("Cache-Control"))
	}
	if strings.HasPrefix(request, "HEAD ") {
		return
	}
	line, rest, ended := strings.Cut(a.Body, "\n")
	if !ended || rest != "" || strings.ContainsFunc(line, unicode.IsControl) || !strings.Contains(a.Body, says) {
		t.Errorf("%.80s: %q, want one line with %q", request, a.Body, says)
	}
	if kind := a.Header.Get("Content-Type"); kind != "text/plain; charset=utf-8" {
		t.Errorf("%.80s: the content type of the error is %s", request, kind)
	}
}

// The response to an unsupported method has status 405, and its Allow header lists the supported
// methods.
func TestWrongMethods(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Shared(t)
	for path, allow := range map[string]string{
		"/k": "GET, HEAD, PUT, DELETE", "/": "GET, HEAD", "/?prefix=k": "GET, HEAD",
		"/-/status": "GET, HEAD", "/-/cluster": "GET, HEAD", "/-/members": "GET, HEAD", "/-/healthy": "GET, HEAD",
		"/-/ready": "GET, HEAD", "/-/metrics": "GET, HEAD", "/-/events": "GET, HEAD",
		"/-/leader": "GET, HEAD, PUT", "/-/members/1": "POST, PUT, DELETE", "/-/members/a%0ab": "POST, PUT, DELETE",
	} {
		for _, method := range []string{"GET", "HEAD", "PUT", "POST", "DELETE", "PATCH", "OPTIONS", "NONSENSE"} {
			if slices.Contains(strings.Split(allow, ", "), method) {
				continue
			}
			request := method + " " + path
			a := testutil.Do(method, c.URL(0, path), "1")
			if got := a.Header.Get("Allow"); got != allow {
				t.Fatalf("%s: %d with Allow %q, want %q; if you have added a route, add its method to this test", request, a.Status, got, allow)
			}
			checkRejection(t, request, a, 405, "")
		}
	}
	checkRejection(t, "POST /k", testutil.Do("POST", c.URL(0, "/k"), "x"), 405, `/k" -XPUT -d VALUE`)
	// In etcd's raftexample, these requests change members.
	checkRejection(t, "POST /4", testutil.Do("POST", c.URL(0, "/4"), "http://127.0.0.1:1"), 405, "/-/members/4")
	testutil.Put(t, c.URL(0, "/3"), "x")
	if a := testutil.Retry(t, "DELETE", c.URL(0, "/3"), ""); a.Status != 204 {
		t.Errorf("DELETE /3, a key: %d %s", a.Status, a.Body)
	}
	checkRejection(t, "DELETE /3", testutil.Retry(t, "DELETE", c.URL(0, "/3"), ""), 404, "/-/members/3")
}

// The command in an error message works in a shell for every key.
func TestAdvisedCommandWrites(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Shared(t)
	for _, path := range []string{"/advised", "/$HOME", "/`id`", "/it's", "/a%22b", "/[1-3]{a,b}", "/a!b%20c&d;e", "/%C3%A9%2Fx+y"} {
		a := testutil.Do("POST", c.URL(0, path), "")
		_, advice, found := strings.Cut(strings.TrimSpace(a.Body), "to write a value, run: ")
		if !found {
			t.Fatalf("POST %s: %d %q, want an error that advises a command; if you have added a POST route for keys, "+
				"use a method without a route in this test", path, a.Status, a.Body)
		}
		if out, err := exec.Command("bash", "-c", advice).CombinedOutput(); err != nil {
			t.Errorf("%s: %s: %v\n%s", path, advice, err, out)
		}
		if got := testutil.Get(t, c.URL(1, path)); got != "VALUE" {
			t.Errorf("after %s, %s is %q", advice, path, got)
		}
	}
}

// Requests with wrong paths, queries, conditions, values, members or leaders are rejected.
func TestInvalidRequestsAreRejected(t *testing.T) {
	t.Parallel()
	c := Start(t, 1)
	testutil.Put(t, c.URL(0, "/k"), "before")
	const quotes, nobody = "in quotes", "http://127.0.0.1:1"
	long := "/" + strings.Repeat("k", 1025)
	for _, r := range []struct {
		request string // a method, a path, and an optional header
		body    string
		status  int
		says    string
	}{
		{"GET /-/", "", 404, "/-/"},
		{"PUT /-/nothing", "", 404, "/-/nothing"},
		{"GET /-/no%0athing", "", 404, "/-/no%0athing"},
		{"GET /-//status", "", 404, "/-//status"},
		{"GET /-/../k", "", 404, "/-/../k"},
		{"PUT /%2d/k", "", 400, "-/"},
		{"GET /-%2fk", "", 400, "-/"},
		{"DELETE /%00", "", 400, "control"},
		{"PUT /%0a", "", 400, "control"},
		{"PUT /a%7f", "", 400, "control"},
		{"PUT /a%c2%85", "", 400, "control"},
		{"PUT /a%ff", "", 400, "UTF-8"},
		{"GET " + long, "", 414, "1024"},
		{"PUT " + long, "", 414, "1024"},
		{"DELETE /" + strings.Repeat("%c3%a9", 513), "", 414, "1024"},
		{"HEAD /absent", "", 404, ""},
		{"GET /absent", "", 404, "no such key\n"},
		{"GET /metrics", "", 404, "/-/metrics"},
		{"GET /-/healthz", "", 404, "/-/healthy"},
		{"DELETE /absent", "", 404, "no such key"},

		{"GET /?limit=0", "", 400, "1 to 1000"},
		{"GET /?limit=1001", "", 400, "1 to 1000"},
		{"GET /?limit=", "", 400, "1 to 1000"},
		{"GET /?limit=9999999999999999999999", "", 400, "1 to 1000"},
		{"GET /?prefix=%zz", "", 400, "%zz"},
		{"GET /?prefix=a;after=b", "", 400, "semicolon"},
		{"GET /k?stale&%", "", 400, "%"},
		{"GET /k?stale=perhaps", "", 400, "true or false"},
		{"GET /?perfix=k", "", 400, "accepts prefix"},
		{"GET /?prefix=a&prefix=b", "", 400, "repeated"},
		{"GET /k?id=7", "", 400, "%3F"},
		{"PUT /k?cas=0", "", 400, `"cas"`},
		{"PUT /k?", "", 400, "%3F"},
		{`PUT /k?stale If-Match: "1"`, "", 412, "condition"}, // a write ignores stale
		{"DELETE /k?recurse", "", 400, "accepts none"},
		{"GET /-/members?learner", "", 400, "accepts stale"},
		{"GET /-/status?id=2", "", 400, "accepts none"},
		{"GET /-/cluster?id=2", "", 400, "accepts none"},
		{"GET /-/leader?term=2", "", 400, "accepts none"},
		{"PUT /-/leader?force", "1", 400, "accepts none"},
		{"HEAD /-/events?prefix=k", "", 400, ""},
		{"GET /-/log?limit=1&limit=2", "", 400, "repeated"},
		{"DELETE /-/members/1?learner", "", 400, "accepts none"},
		{"POST /-/members/2?learner=no", nobody, 400, "true or false"},

		{`PUT /k If-Match: 1`, "", 400, quotes},
		{`PUT /k If-Match: "1`, "", 400, quotes},
		{`PUT /k If-Match: "1", 2`, "", 400, quotes},
		{`PUT /k If-Match: *, "1"`, "", 400, quotes},
		{`PUT /k If-Match: `, "", 400, quotes},
		{`PUT /k If-None-Match: 1`, "", 400, quotes},
		{`PUT /k If-None-Match: `, "", 400, quotes},
		{`DELETE /k If-Match: 1`, "", 400, quotes},
		{`PUT /k If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT`, "", 400, "use If-Match"},
		{`DELETE /-/members/1 If-Match: "9"`, "", 400, "remove If-Match"},
		{`PUT /-/leader If-None-Match: *`, "1", 400, "remove If-None-Match"},
		{`PUT /k If-Match: "01"`, "", 412, "condition"},
		{`PUT /k If-Match: "99999999999999999999"`, "", 412, "condition"},
		{`PUT /k If-Match: "1"`, "", 412, "condition"},

		{"PUT /k", strings.Repeat("x", 1<<20+1), 413, "1048576"},
		{"PUT /k Content-Range: bytes 4-9/10", "resume", 400, "send the whole value"},
		{"PUT /k Content-Type: multipart/form-data; boundary=x", "--x", 415, "curl -T FILE"},
		{"PUT /k Content-Encoding: gzip", "x", 415, "without Content-Encoding"},

		{"POST /-/members/x", "", 400, `"x"`},
		{"DELETE /-/members/0", "", 400, `"0"`},
		{"PUT /-/members/-1", "", 400, `"-1"`},
		{"POST /-/members/18446744073709551615", nobody, 400, "9223372036854775807"},
		{"POST /-/members/18446744073709551616", nobody, 400, "9223372036854775807"},
		{"POST /-/members/2", "", 400, "peer URL"},
		{"POST /-/members/2?Learner", nobody, 400, "accepts learner"},
		{"POST /-/members/2?learner=false", nobody, 409, "majority"}, // as a voter
		{"POST /-/members/2", "nonsense", 400, "http://HOST:PORT"},
		{"POST /-/members/2", "ftp://127.0.0.1:1", 400, "http://HOST:PORT"},
		{"POST /-/members/2", "http://127.0.0.1", 400, "http://HOST:PORT"},
		{"POST /-/members/2", "http://127.0.0.1:0", 400, "1 to 65535"},
		{"POST /-/members/2", "http://127.0.0.1:65536", 400, "1 to 65535"},
		{"POST /-/members/2", "http://127.0.0.1:1/path", 400, "http://HOST:PORT"},
		{"POST /-/members/2", nobody + "\n" + nobody, 400, "is not a URL"},
		{"POST /-/members/2", "http://<b>a</b>:1", 400, "http://HOST:PORT"},
		{"POST /-/members/2", "http://<b>:1", 400, "invalid host"},
		{"POST /-/members/2", "http://$(id):1", 400, "invalid host"},
		{"POST /-/members/2", strings.Repeat("\x01", 1<<20), 400, "is not a URL"},
		{"POST /-/members/2?" + strings.Repeat("%01", 2000), nobody, 400, "…"},
		{"POST /-/members/2", nobody, 409, "majority"},
		{"POST /-/members/2", c.Nodes[0].Peer, 409, "member 1"},
		{"POST /-/members/2?learner", "http://" + strings.Repeat("a", 600<<10) + ":1", 409, "the limit is 524288"},
		{"POST /-/members/1", nobody, 409, "member 1 already exists"},
		{"POST /-/members/1?learner", nobody, 409, "member 1 already exists"},
		{"PUT /-/members/1", "", 400, "peer URL"},
		{"PUT /-/members/9", nobody, 404, "no member 9"},
		{"DELETE /-/members/9", "", 404, "no member 9"},
		{"DELETE /-/members/1", "", 409, "last voter"},
		{"PUT /-/leader", "x", 400, "is not a member ID"},
		{"PUT /-/leader", "", 400, "is not a member ID"},
		{"PUT /-/leader", "0", 400, "is not a member ID"},
		{"PUT /-/leader", "7", 409, "no member 7"},
	} {
		method, path, _ := strings.Cut(r.request, " ")
		path, header, has := strings.Cut(path, " ")
		var headers []string
		if has {
			name, value, _ := strings.Cut(header, ": ")
			headers = []string{name, value}
		}
		checkRejection(t, r.request+" "+r.body, testutil.Retry(t, method, c.URL(0, path), r.body, headers...), r.status, r.says)
	}
	checkRejection(t, "a URL that is not UTF-8", testutil.Retry(t, "POST", c.URL(0, "/-/members/2"), "http://h\xff:1"), 400, "http://")
	for _, framing := range []string{"\r\nnew", "Transfer-Encoding: chunked\r\n\r\n3\r\nnew\r\n0\r\n\r\n"} {
		if status, body := readResponse(t, sendRaw(t, c.Nodes[0].Port, "PUT /k HTTP/1.0\r\n"+framing)); status != 411 || !strings.Contains(body, "Content-Length") {
			t.Errorf("a PUT in HTTP/1.0 with %q returns %d %s", framing, status, body)
		}
	}
	for _, path := range []string{"/k?_=1", "/?_=1&_=2", "/-/status?_=1", "/-/leader?stale", "/-/healthy?verbose", "/-/ready?probe=1", "/-/metrics?format=prometheus"} {
		if a := testutil.Retry(t, "GET", c.URL(0, path), ""); a.Status != 200 {
			t.Errorf("GET %s returns %d %s, but its parameter is harmless", path, a.Status, a.Body)
		}
	}
	twoConditions := testutil.Retry(t, "PUT", c.URL(0, "/k"), "", "If-Match", "*", "If-None-Match", "*")
	checkRejection(t, "PUT /k with two conditions", twoConditions, 412, "condition")
	for _, path := range []string{"/k", "/", "/-/status"} {
		if a := testutil.Do("PUT", c.Nodes[0].Peer+path, "x"); a.Status != 404 || !strings.Contains(a.Body, "use port "+c.Nodes[0].Port) {
			t.Errorf("PUT %s on the port for peers returns %d %s", path, a.Status, a.Body)
		}
	}

	if a := testutil.Do("GET", c.Nodes[0].Peer+"/raft/status", "", "Origin", "http://page.example"); a.Status != 403 {
		t.Errorf("a request from a web page to the port for peers returns %d %s", a.Status, a.Body)
	}

	if got := testutil.Get(t, c.URL(0, "/k")); got != "before" {
		t.Errorf("a rejected write has changed the value to %q", got)
	}
	if p := list(t, c, ""); len(p.Keys) != 1 {
		t.Errorf("a rejected write has changed the keys: %v", p.Keys)
	}
	if got, want := testutil.Get(t, c.URL(0, "/-/members")), fmt.Sprintf(`[{"id":1,"url":%q,"learner":false}]`+"\n", c.Nodes[0].Peer); got != want {
		t.Errorf("a rejected membership change has changed the members: %s", got)
	}
}

// Without a majority, the response to every request still arrives in time. A write that was rejected
// with 503 is never applied. Requests that do not need a majority still work.
func TestNoQuorum(t *testing.T) {
	t.Parallel()
	c := Start(t, 3)
	lead := c.Leader()
	testutil.Put(t, c.URL(lead, "/a"), "before")
	back := (lead + 1) % 3
	c.Nodes[back].Kill()
	c.Nodes[(lead+2)%3].Kill()

	refused := 0
	for i := range 4 {
		began := time.Now()
		a := testutil.Do("PUT", c.URL(lead, fmt.Sprintf("/lost%d", i)), fmt.Sprint(i))
		if took := time.Since(began); took > 6*time.Second && !testenv.Quick() || a.Status != 503 && a.Status != 504 {
			t.Errorf("without a majority, a write returns %d %s after %v", a.Status, a.Body, took)
		}
		if a.Status == 503 {
			refused |= 1 << i
		}
	}
	if refused == 0 {
		t.Error("no write returned 503")
	}
	testutil.WaitFor(t, "the leader to step down", func() bool { return testutil.Do("GET", c.URL(lead, "/-/leader"), "").Status == 503 })
	for request, body := range map[string]string{
		"PUT /k": "x", "DELETE /k": "", "GET /k": "", "HEAD /k": "", "GET /?prefix=": "",
		"GET /-/leader": "", "GET /-/ready": "", "PUT /-/leader": "2",
		"POST /-/members/4?learner": "http://127.0.0.1:1", "PUT /-/members/2": "http://127.0.0.1:1", "DELETE /-/members/2": "",
	} {
		method, path, _ := strings.Cut(request, " ")
		checkRejection(t, request, testutil.Do(method, c.URL(lead, path), body), 503, "no leader")
	}
	if a := testutil.Do("GET", c.URL(lead, "/a?stale"), ""); a.Status != 200 || a.Body != "before" {
		t.Errorf("a stale read returns %d %s", a.Status, a.Body)
	}

	c.Nodes[back].Start()
	testutil.Put(t, c.URL(lead, "/after"), "x")
	for i := range 4 {
		if a := testutil.Retry(t, "GET", c.URL(lead, fmt.Sprintf("/lost%d", i)), ""); refused&(1<<i) != 0 && a.Status != 404 {
			t.Errorf("write %d returned 503, but its key exists: %d %s", i, a.Status, a.Body)
		}
	}
}

// A web page of another site can send requests to this node through a browser on this machine. The node
// rejects these requests, even if the host name of that site resolves to this machine.
func TestOtherSites(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	for name, value := range map[string]string{"Origin": "http://elsewhere.example", "Sec-Fetch-Site": "cross-site"} {
		a := testutil.Do("POST", c.URL(0, "/-/members/67?learner"), "http://127.0.0.1:9", name, value)
		checkRejection(t, name+": "+value, a, 403, "")
	}
	if members := testutil.Get(t, c.URL(0, "/-/members")); strings.Contains(members, `"id":67`) {
		t.Errorf("members: %s", members)
	}
	for host, status := range map[string]int{
		"127.0.0.1": 200, "[::1]:80": 200, "10.1.2.3": 200, "localhost:" + c.Nodes[0].Port: 200,
		"elsewhere.example": 403, "127.0.0.1.example:80": 403, "localhost.example": 403,
	} {
		if got, body := readResponse(t, sendRaw(t, c.Nodes[0].Port, "GET /-/status HTTP/1.1\r\nHost: "+host+"\r\n\r\n")); got != status {
			t.Errorf("with the host %s: %d %s", host, got, body)
		}
	}
}

// With --allowed-hosts, a node accepts requests for these host names.
func TestAllowedHosts(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, "--allowed-hosts", "raspberrypi.local,balancer.example")
	for host, status := range map[string]int{"RaspberryPi.local:80": 200, "balancer.example.": 200, "elsewhere.example": 403} {
		if got, body := readResponse(t, sendRaw(t, c.Nodes[0].Port, "GET /-/status HTTP/1.1\r\nHost: "+host+"\r\n\r\n")); got != status || status == 403 && !strings.Contains(body, "--allowed-hosts "+host) {
			t.Errorf("with the host %s: %d %s", host, got, body)
		}
	}
}

// If a client sends an invalid request, both ports return an error, or close the connection.
func TestGarbageOnThePorts(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	checkNoElection(t, func(c *Cluster, port string) {
		noise := make([]byte, 4096)
		if _, err := rand.NewChaCha8([32]byte{}).Read(noise); err != nil {
			t.Fatal(err)
		}
		_, peers, _ := net.SplitHostPort(strings.TrimPrefix(c.Nodes[0].Peer, "http://"))
		const put = "PUT /k HTTP/1.1\r\nHost: localhost\r\n"
		for _, port := range []string{port, peers} {
			for _, text := range []string{
				string(noise), "\r\n\r\n\r\n", "GET\r\n\r\n", "PUT /k HTTP/1.1\r\n\r\n", "PUT /k HTTP/9.9\r\nHost: localhost\r\n\r\n",
				put + "Content-Length: -1\r\n\r\n",
				put + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
				put + "Transfer-Encoding: chunked\r\n\r\nzz\r\n",
				"PUT /%zz HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx",
				put + "X: " + strings.Repeat("y", 64<<10) + "\r\n\r\n",
				"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", // the beginning of a TLS handshake
			} {
				conn := sendRaw(t, port, text)
				if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
					continue // the node has already closed the connection
				}
				if status, _ := readResponse(t, conn); status != 0 && (status < 400 || status > 505) {
					t.Errorf("the response to %.60q has status %d", text, status)
				}
			}
		}
		for _, start := range []string{
			"POST /raft HTTP/1.1\r\n", "POST /raft/snapshot HTTP/1.1\r\n",
			"POST /raft HTTP/1.1\r\nRaft-Cluster: 1\r\nRaft-From: 2\r\nRaft-To: 1\r\nRaft-Incarnation: 1\r\n",
		} {
			status, body := readResponse(t, sendRaw(t, peers, start+"Host: localhost\r\nContent-Length: 3\r\n\r\nabc"))
			if status != 400 && status != 403 || strings.Count(body, "\n") != 1 {
				t.Errorf("the response to %.60q is %d %q", start, status, body)
			}
		}
	})
}
