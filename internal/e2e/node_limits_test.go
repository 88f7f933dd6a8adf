// The limits in docs/limits.md. Clients and peers that are slow, idle or numerous, or that send too much, do not
// disturb the cluster.

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// sendRaw connects to a port of a node, and sends a text.
func sendRaw(t *testing.T, port, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(60 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	return conn
}

// readResponse reads the next response. The status is 0 if the node has closed the connection.
func readResponse(t *testing.T, conn net.Conn) (status int, body string) {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, ""
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil && len(b) == 0 { // after a response, a node can close the connection before it has read everything
		return 0, ""
	}
	return resp.StatusCode, string(b)
}

// checkNoElection starts a cluster, and runs f. Afterwards, the leader and the term must be the same, and the
// cluster must accept a write.
func checkNoElection(t *testing.T, f func(c *Cluster, port string)) {
	t.Helper()
	c := Start(t, 3)
	c.Leader()
	term := func() string {
		return regexp.MustCompile(`"term":\d+,"leader":\d+`).FindString(testutil.Get(t, c.URL(0, "/-/status")))
	}
	before := term()
	f(c, c.Nodes[0].Port)
	if after := term(); before == "" || after != before {
		t.Errorf("there was a leader change: before, the status contained %s, and now %s", before, after)
	}
	if a := testutil.Do("PUT", c.URL(1, "/after"), "x"); a.Status != 204 {
		t.Errorf("a write afterwards returns %d %s", a.Status, a.Body)
	}
}

// A client has 5 s to send its headers, and 30 s for the whole request. After that, the node returns an
// error. A slow client that stays within these limits can write a value.
func TestSlowSenders(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	checkNoElection(t, func(c *Cluster, port string) {
		const put = "PUT /unfinished HTTP/1.1\r\nHost: localhost\r\n"
		var wg sync.WaitGroup
		for text, want := range map[string]struct {
			status          int
			atLeast, atMost time.Duration
		}{
			put + "X-":                           {400, 3 * time.Second, 10 * time.Second},
			put + "Content-Length: 1000\r\n\r\n": {408, 20 * time.Second, 40 * time.Second},
			put + "Transfer-Encoding: chunked\r\n\r\n3e8\r\nx": {408, 20 * time.Second, 40 * time.Second},
		} {
			for range 10 {
				conn, began := sendRaw(t, port, text), time.Now()
				wg.Go(func() {
					for range 50 { // one byte a second, until the node closes the connection
						if _, err := io.WriteString(conn, "x"); err != nil {
							return
						}
						time.Sleep(time.Second)
					}
				})
				wg.Go(func() {
					status, body := readResponse(t, conn)
					conn.Close()
					if took := time.Since(began); status != want.status || body == "" || took < want.atLeast || took > want.atMost {
						t.Errorf("%q: %d %q after %v", text, status, body, took)
					}
				})
			}
		}
		steady := sendRaw(t, port, "PUT /steady HTTP/1.1\r\nHost: localhost\r\nContent-Length: 7\r\n\r\n")
		for range 7 { // longer than RequestTimeout, which begins only after the body has arrived
			if _, err := io.WriteString(steady, "x"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if status, body := readResponse(t, steady); status != 204 || testutil.Get(t, c.URL(0, "/steady")) != "xxxxxxx" {
			t.Errorf("a slow but steady write returns %d %s", status, body)
		}
		wg.Wait()
		if a := testutil.Do("GET", c.URL(0, "/unfinished"), ""); a.Status != 404 {
			t.Errorf("a read of the key after an incomplete write returns %d %s", a.Status, a.Body)
		}
	})
}

// A body that is too large is rejected before the node has read all of it, even without a Content-Length.
// Incomplete bodies use a limited amount of memory. When the limit is reached, the node rejects further
// large values with 503.
func TestHugeBodies(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	checkNoElection(t, func(c *Cluster, port string) {
		began := time.Now()
		const put = "PUT /huge HTTP/1.1\r\nHost: localhost\r\n"
		status, body := readResponse(t, sendRaw(t, port, put+"Content-Length: 1073741824\r\n\r\n"))
		if took := time.Since(began); status != 413 || strings.Count(body, "\n") != 1 || took > 5*time.Second {
			t.Errorf("with a Content-Length, the response is %d %q after %v", status, body, took)
		}
		conn := sendRaw(t, port, put+"Transfer-Encoding: chunked\r\n\r\n")
		go func() {
			chunk := fmt.Sprintf("%x\r\n%s\r\n", 1<<16, strings.Repeat("x", 1<<16))
			for range 1 << 14 { // 1 GiB
				if _, err := io.WriteString(conn, chunk); err != nil {
					return // the node has closed the connection, as expected
				}
			}
			t.Error("the node has read 1 GiB of a body that is too large")
		}()
		if status, _ := readResponse(t, conn); status != 413 {
			t.Errorf("without a Content-Length, the response is %d", status)
		}
		if a := testutil.Do("GET", c.URL(0, "/huge"), ""); a.Status != 404 {
			t.Errorf("a read of the key after a rejected write returns %d", a.Status)
		}

		largest := strings.Repeat("x", 1<<20)
		for unfinished := 0; ; unfinished++ {
			if a := testutil.Do("PUT", c.URL(0, "/largest"), largest); a.Status == 503 {
				break
			}
			if unfinished == 200 {
				t.Fatalf("the node accepts %d incomplete values at the same time", unfinished)
			}
			sendRaw(t, port, put+"Content-Length: 1048576\r\n\r\n"+largest[1:])
		}
	})
}

// Thousands of idle connections use little memory each, even if they have announced a large body.
func TestIdleConnections(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	checkNoElection(t, func(c *Cluster, port string) {
		const idle = 2000
		before := memoryInUse(t, c)
		for i := range idle {
			text := "GET /k?stale HTTP/1.1\r\nHost: localhost\r\n\r\n"
			if i%2 == 0 { // the node must not allocate 1 MiB before the body arrives
				text = "PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1048576\r\n\r\n"
			}
			sendRaw(t, port, text)
		}
		if a := testutil.Do("PUT", c.URL(0, "/meanwhile"), "x"); a.Status != 204 {
			t.Errorf("a write meanwhile returns %d %s", a.Status, a.Body)
		}
		each := (memoryInUse(t, c) - before) / idle
		t.Logf("an idle connection uses %.0f bytes", each)
		if each > 64<<10 {
			t.Errorf("an idle connection uses %.0f bytes", each)
		}
	})
}

// memoryInUse returns how much memory a node uses, according to its metrics.
func memoryInUse(t *testing.T, c *Cluster) (sum float64) {
	t.Helper()
	metrics := testutil.Get(t, c.URL(0, "/-/metrics"))
	for _, name := range []string{"go_memstats_heap_inuse_bytes", "go_memstats_stack_inuse_bytes"} {
		found := regexp.MustCompile(`(?m)^` + name + ` (.*)$`).FindStringSubmatch(metrics)
		if found == nil {
			t.Fatalf("there is no metric %s", name)
		}
		n, err := strconv.ParseFloat(found[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		sum += n
	}
	return sum
}

// A node keeps running if the program that reads its log exits.
func TestNobodyReadsTheLog(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 1)
	script := filepath.Join(t.TempDir(), "raftexample")
	text := fmt.Sprintf("#!/bin/bash\nexec %s \"$@\" &> >(head -n 1)\n", c.Nodes[0].Program)
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	c.Nodes[0].Program = script
	c.Start()
	for id := range 3 { // so that the node writes to its log
		addLearner(t, c, fmt.Sprint(id+2))
	}
	testutil.Put(t, c.URL(0, "/k"), "v")
	c.Nodes[0].Stop()
}

// Lists of keys that clients request but do not read use little memory.
func TestUnreadPages(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1)
	for i := range 1000 { // each "<" takes six bytes in JSON
		testutil.Put(t, c.URL(0, fmt.Sprintf("/%s%d", strings.Repeat("%3C", 1015), i)), "")
	}
	before := memoryInUse(t, c)
	for range 300 {
		sendRaw(t, c.Nodes[0].Port, "GET /?limit=1000 HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
	testutil.Put(t, c.URL(0, "/k"), "v")
	time.Sleep(time.Second)
	if grown := (memoryInUse(t, c) - before) / (1 << 20); grown > 200 {
		t.Errorf("300 unread lists of keys use %.0f MiB", grown)
	}
}

// The number of clients for the stream of events is limited, because too many clients would slow down
// writes.
func TestManyListeners(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1)
	for range 1000 {
		sendRaw(t, c.Nodes[0].Port, "GET /-/events HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
	if a := testutil.Do("GET", c.URL(0, "/-/events"), ""); a.Status != 503 {
		t.Errorf("for one more client, the stream returns %d %s, want 503", a.Status, a.Body)
	}
	testutil.Put(t, c.URL(0, "/k"), "v")
}

// A node needs to open files for its log, its snapshots and its peers. Idle connections to the port for
// peers cannot use up its limit on open files.
func TestIdleConnectionsToThePeerPort(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 1, "--snapshot-entries", "5")
	c.Nodes[0].Limit = "-n 256"
	c.Start()
	for range 400 {
		conn, err := net.Dial("tcp", strings.TrimPrefix(c.Nodes[0].Peer, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	for range 3 {
		before := statusOf(t, c, 0).SnapshotIndex
		for i := range 5 {
			testutil.Put(t, c.URL(0, "/k"), fmt.Sprint(i))
		}
		testutil.WaitFor(t, "the next snapshot", func() bool { return statusOf(t, c, 0).SnapshotIndex > before })
	}
	checkNeverOutOfFiles(t, c.Nodes[0])
}

// Requests that a node forwards to a member that does not respond cannot use up its limit on open files, either.
func TestRequestsForAPausedPeer(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 3, "--snapshot-entries", "5")
	c.Nodes[0].Limit = "-n 400" // too few for a second connection per client
	c.Start()
	c.MakeLeader(0)
	c.Nodes[1].Pause()
	var clients sync.WaitGroup
	end := time.Now().Add(3 * time.Second)
	for range 220 {
		clients.Go(func() {
			for time.Now().Before(end) {
				testutil.Do("GET", c.URL(0, "/-/cluster"), "")
			}
		})
	}
	for i := 0; time.Now().Before(end); i++ {
		testutil.Put(t, c.URL(0, "/k"), fmt.Sprint(i))
	}
	clients.Wait()
	testutil.Put(t, c.URL(0, "/k"), "v")
	if !c.Nodes[0].Running() {
		t.Error("the node has exited")
	}
	checkNeverOutOfFiles(t, c.Nodes[0])
}

// checkNeverOutOfFiles checks that a node has never used up its limit on open files. Successful writes do not
// show this, because the log is already open.
func checkNeverOutOfFiles(t *testing.T, n *Node) {
	t.Helper()
	if strings.Contains(n.Output(), syscall.EMFILE.Error()) {
		t.Error("the node has used up its limit on open files")
	}
}
