// The store in docs/minimal.

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
	"example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/wal"
)

func TestMinimalIsLinearizableAcrossCrashes(t *testing.T) {
	e := newQuickExample(t, "minimal", 3)
	e.start(0, 1, 2)
	clients := testutil.NewClients(t, func() []string { return e.urls })
	clients.PutAndGetOnly = true
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { clients.Run(ctx, 6) })
	progress := func() {
		want := clients.Operations() + testenv.Pick(200, 500)
		testutil.WaitFor(t, "more requests", func() bool { return clients.Operations() >= want })
	}

	progress()
	leader, _ := e.leader()
	e.nodes[(leader+1)%3].Pause() // unlike a killed node, it keeps the others waiting
	for range 5 {
		e.expect("PUT", leader, "/paused", "v", 204, "")
	}
	e.nodes[(leader+1)%3].Kill()
	progress()
	e.start((leader + 1) % 3)
	progress()
	leader, _ = e.leader()
	e.restart(leader)
	progress()
	e.restart(0, 1, 2)
	progress()
	stop()
	running.Wait()
	clients.CheckLinearizable()
	e.expectOneVote(e.minimalCandidates()) // the clients rarely notice that a node has forgotten its vote
}

// Concurrent writes go through a follower, while the other follower is down and has to catch up later.
func TestMinimalReplicatesLargestWrites(t *testing.T) {
	e := newExample(t, "minimal", 3)
	e.start(0, 1)
	leader, _ := e.leader()
	e.start(2)
	e.expect("PUT", 2, "/k", "v", 204, "")
	e.nodes[2].Kill()

	key := func(i int) string { return fmt.Sprintf("/%d%s", i, strings.Repeat("%FF", 1<<10-1)) }
	var values []string
	const largest, half = 1 << 20, 380 << 10 // in base64, two values of size half fill a batch
	for _, size := range []int{largest, largest, largest, largest, half, half, half, half} {
		values = append(values, strings.Repeat("\xff", size-1)+fmt.Sprint(len(values)))
	}
	var writers sync.WaitGroup
	for i, value := range values {
		writers.Go(func() {
			if a := testutil.Do("PUT", e.urls[1-leader]+key(i), value); a.Status != 204 {
				t.Errorf("write %d returns %d %s", i, a.Status, a.Body)
			}
		})
		if testenv.Race() { // which makes JSON so slow that concurrent writes can time out
			writers.Wait()
		}
	}
	writers.Wait()
	e.start(2)
	for i, value := range values {
		e.expect("GET", 2, key(i), "", 200, value)
	}
}

func TestMinimalRejectsInvalidInput(t *testing.T) {
	e := newExample(t, "minimal", 1)
	e.start(0)
	e.expect("PUT", 0, "/k", " v\n", 204, "")
	long := "/" + strings.Repeat("k", 1<<10)
	e.expect("PUT", 0, "/k", strings.Repeat("v", 1<<20+1), 413, "the body is larger than 1048576 bytes\n")
	e.expect("PUT", 0, long+"k", "v", 414, "the key is longer than 1024 bytes\n")

	heartbeat := func(from, to uint64) string {
		m := raftpb.Message{Type: raftpb.MsgHeartbeat, From: from, To: to, Term: 100}
		data, err := m.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	for name, c := range map[string]struct {
		body   string
		status int
	}{
		"too large":         {strings.Repeat("x", 2*(1<<20+1<<10)+1), 413},
		"not a message":     {"\xff", 400},
		"from a non-member": {heartbeat(2, 1), 400},
		"for another node":  {heartbeat(1, 2), 400},
	} {
		if a := testutil.Do("POST", e.peers[0]+"/message", c.body, "Content-Type", "application/x-protobuf"); a.Status != c.status {
			t.Errorf("%s: got %d %s, want %d", name, a.Status, a.Body, c.status)
		}
	}
	if a := testutil.Do("POST", e.peers[0]+"/message", "", "Content-Type", "text/plain"); a.Status != 404 {
		t.Errorf("a type that web pages can send: got %d %s, want 404", a.Status, a.Body)
	}
	e.expect("GET", 0, "/k", "", 200, " v\n")
	e.expect("GET", 0, long, "", 404, "no such key\n")
}

func TestMinimalRespondsAfterHalfClose(t *testing.T) {
	e := newExample(t, "minimal", 1)
	e.start(0)
	e.expect("PUT", 0, "/k", "v", 204, "")
	e.expectAfterHalfClose("PUT", "/k", 204)
}

// curl -C sends only the end of a file, which must not become the whole value.
func TestMinimalRejectsPartialValue(t *testing.T) {
	e := newExample(t, "minimal", 1)
	e.start(0)
	e.expect("PUT", 0, "/k", "abc", 204, "")
	e.expectRaw(e.urls[0], "PUT /k HTTP/1.0\r\nContent-Range: bytes 3-5/6\r\nContent-Length: 3\r\n\r\ndef", 400)
	e.expect("GET", 0, "/k", "", 200, "abc")
}

// HTTP/1.0 has no chunks, so net/http ignores a body without a length.
func TestMinimalRejectsValueWithoutLength(t *testing.T) {
	e := newExample(t, "minimal", 1)
	e.start(0)
	e.expect("PUT", 0, "/k", "v", 204, "")
	e.expectRaw(e.urls[0], "PUT /k HTTP/1.0\r\n\r\nnew", 411)
	e.expectRaw(e.urls[0], "PUT /k HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nnew\r\n0\r\n\r\n", 411)
	e.expectRaw(e.urls[0], "GET /k HTTP/1.0\r\n\r\n", 200)
	e.expect("GET", 0, "/k", "", 200, "v")
	e.expectRaw(e.urls[0], "PUT /k HTTP/1.0\r\nContent-Length: 0\r\n\r\n", 204)
	e.expect("GET", 0, "/k", "", 200, "")
}

// A node without a leader holds a write. If it proposed the write after its client has given up, that client's next write could be lost.
func TestMinimalDropsAbandonedWrite(t *testing.T) {
	e := newExample(t, "minimal", 2)
	e.start(0)
	e.expect("GET", 0, "/", "", 404, "404 page not found\n")
	conn := sendRaw(t, strings.TrimPrefix(e.urls[0], loopback), "PUT /k HTTP/1.0\r\nContent-Length: 1\r\n\r\n1")
	time.Sleep(time.Second) // the client's timeout
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	e.start(1)
	if status, body := readResponse(t, conn); status != 504 {
		t.Errorf("the abandoned write returns %d %q, want 504", status, body)
	}
	e.expect("GET", 0, "/k", "", 404, "no such key\n")
}

// The test forwards a proposal, as a follower with a newer version would.
func TestMinimalStopsAtUnknownCommand(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ command, want string }{
		"a new method": {`{"Method":"DELETE"}`, `unknown command "DELETE"; upgrade this node`},
		"a new field":  {`{"Method":"PUT","Expires":1}`, `unknown field "Expires"; upgrade this node`},
	} {
		t.Run(name, func(t *testing.T) {
			e := newExample(t, "minimal", 1)
			e.start(0)
			e.expect("PUT", 0, "/k", "v", 204, "")
			m := raftpb.Message{Type: raftpb.MsgProp, From: 1, To: 1, Entries: []raftpb.Entry{{Data: []byte(c.command)}}}
			data, err := m.Marshal()
			if err != nil {
				t.Fatal(err)
			}
			testutil.Do("POST", e.peers[0]+"/message", string(data), "Content-Type", "application/x-protobuf") // the node may exit before it responds
			if p := e.nodes[0]; p.Exit() != 1 || !strings.Contains(p.Output(), c.want) {
				t.Errorf("want exit status 1 and %q", c.want)
			}
		})
	}
}

func TestMinimalRecoversFromCrashInFirstStart(t *testing.T) {
	for name, crash := range map[string]func(e *example, node int){
		"before the first save": func(e *example, node int) {
			disk, _, err := wal.Open(filepath.Join(e.dir, fmt.Sprint("minimal-", node+1)), wal.Options{})
			if err != nil {
				e.t.Fatal(err)
			}
			if err := disk.Close(); err != nil {
				e.t.Fatal(err)
			}
		},
		"before the first election": func(e *example, node int) {
			e.start(node)
			testutil.WaitFor(e.t, "a campaign", func() bool { return strings.Contains(e.nodes[node].Output(), "candidate") })
			e.nodes[node].Kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := newExample(t, "minimal", 2)
			crash(e, 0)
			crash(e, 1)
			e.start(0, 1)
			e.expect("PUT", 0, "/k", "v", 204, "")
			e.expect("GET", 1, "/k", "", 200, "v")
		})
	}
}

func TestMinimalRejectsLogOfAnotherCluster(t *testing.T) {
	for name, c := range map[string]struct{ before, after int }{"more members": {1, 3}, "fewer members": {3, 1}} {
		t.Run(name, func(t *testing.T) {
			e := newExample(t, "minimal", 3)
			peers := e.peers
			startWith := func(members int) *Process {
				e.peers = peers[:members]
				e.start(0)
				return e.nodes[0]
			}
			campaign := func() bool { return strings.Contains(e.nodes[0].Output(), "candidate") }
			startWith(c.before)
			testutil.WaitFor(t, "a campaign", campaign)
			e.nodes[0].Kill()

			want := fmt.Sprintf("minimal-1 is from a cluster of %d, but --cluster lists %d: use the earlier --cluster", c.before, c.after)
			if p := startWith(c.after); p.Exit() != 1 || !strings.Contains(p.Output(), want) {
				t.Errorf("want exit status 1 and %q", want)
			}
			startWith(c.before)
			testutil.WaitFor(t, "a campaign with the earlier --cluster", campaign)
		})
	}
}

// A comma at the end of --cluster would add a voter that never runs. The log contains no URLs, so any URL corrects the list.
func TestMinimalRejectsEmptyURL(t *testing.T) {
	e := newExample(t, "minimal", 3)
	e.start(0, 1)
	e.expect("PUT", 0, "/k", "v", 204, "")
	e.peers[2] = ""
	e.restart(0)
	if p, want := e.nodes[0], "in --cluster, give URLs of the form"; p.Exit() != 2 || !strings.Contains(p.Output(), want) {
		t.Errorf("want exit status 2 and %q", want)
	}
	e.peers[2] = loopback + testutil.FreePorts(t, 1)[0]
	e.start(0)
	e.expect("GET", 0, "/k", "", 200, "v")
}

func TestMinimalReportsDifferentClusterFlags(t *testing.T) {
	t.Parallel()
	t.Run("another order", func(t *testing.T) { // both nodes list themselves first, so each receives messages for a node 2
		e := newExample(t, "minimal", 2)
		e.start(0)
		e.dir = t.TempDir()
		slices.Reverse(e.peers)
		slices.Reverse(e.urls)
		e.start(0)
		testutil.WaitFor(t, "the advice", func() bool { return strings.Contains(e.nodes[0].Output(), "the same --cluster") })
	})
	t.Run("a missing URL", func(t *testing.T) { // node 4 learns of member 5 from the log, and later asks for its vote
		e := newExample(t, "minimal", 5)
		e.start(0, 1, 2)
		e.leader()
		e.peers = e.peers[:4]
		e.start(3)
		e.expect("PUT", 3, "/k", "v", 204, "")
		for _, p := range e.nodes[:3] {
			p.Kill()
		}
		if p, want := e.nodes[3], "--cluster has no URL for member 5"; p.Exit() != 1 || !strings.Contains(p.Output(), want) {
			t.Errorf("want exit status 1 and %q", want)
		}
	})
}

func TestMinimalPageWorks(t *testing.T) {
	testenv.NeedPrograms(t, "bash", "curl", "pgrep")
	e, term := newExample(t, "minimal", 0), newShell(t)
	program := filepath.Join(term.dir, "bin", "raftexample-minimal") // a path that killNodes finds
	if err := errors.Join(os.Symlink(e.program, program), os.MkdirAll(filepath.Join(term.dir, "docs/minimal"), 0o750)); err != nil {
		t.Fatal(err)
	}
	procfile := term.replace.Replace(readFile(t, "../../docs/minimal/Procfile"))
	writeFile(t, filepath.Join(term.dir, "docs/minimal/Procfile"), strings.ReplaceAll(procfile, "go run ./docs/minimal", program))

	commands := pageCommands(t, "minimal")
	term.running = append(term.running, StartProcess(t, term.command("exec "+commands[0].line)))
	for _, c := range commands[1:] {
		term.curl(c)
	}
	term.curl(command{line: "curl http://127.0.0.1:32380/my-key", prints: "foo"})
	term.interrupt()
}

// Node 3 starts late, which must not count as a loss.
func TestWipedMinimalNodeDoesNotStart(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]string{"the directory": "", "the log": "*.wal"} {
		t.Run(name, func(t *testing.T) {
			e := newExample(t, "minimal", 3)
			e.start(0)
			testutil.WaitFor(t, "a campaign", func() bool { return strings.Contains(e.nodes[0].Output(), "candidate") })
			e.start(1)
			e.expect("PUT", 0, "/k", "old", 204, "")
			e.start(2)
			e.expect("GET", 2, "/k", "", 200, "old")
			leader, wiped, stale := e.wipeNodeWithWrite(lost, func(node int) { e.expect("PUT", node, "/k", "new", 204, "") })
			e.start(wiped, stale)
			if p, want := e.nodes[wiped], "has no log"; p.Exit() != 1 || !strings.Contains(p.Output(), want) {
				t.Errorf("want exit status 1 and %q", want)
			}
			e.start(leader)
			e.expect("GET", stale, "/k", "", 200, "new")
		})
	}
}
