// Clusters of the example programs in docs/minimal and docs/counter. Start at newExample.

package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// example is a cluster of an example program.
type example struct {
	t       *testing.T
	program string
	dir     string
	peers   []string // the URLs for other nodes
	urls    []string // the URLs for clients
	flags   []string // for all nodes
	nodes   []*Process
}

// buildingExample prevents two tests from writing the same program.
var buildingExample sync.Mutex

const loopback = "http://127.0.0.1:"

// newExample is newQuickExample for a test that the quick run skips.
func newExample(t *testing.T, name string, size int, flags ...string) *example {
	t.Helper()
	testenv.SkipIfQuick(t)
	return newQuickExample(t, name, size, flags...)
}

// newQuickExample builds the program in docs/name, and returns a cluster whose nodes are not running yet.
func newQuickExample(t *testing.T, name string, size int, flags ...string) *example {
	t.Helper()
	t.Parallel()
	e := &example{t: t, program: filepath.Join(programDir, name), dir: t.TempDir(), flags: flags, nodes: make([]*Process, size)}
	for range size {
		ports := testutil.FreePorts(t, 2)
		e.peers, e.urls = append(e.peers, loopback+ports[0]), append(e.urls, loopback+ports[1])
	}
	if name == "counter" { // it has only one port
		e.urls = e.peers
	}
	buildingExample.Lock()
	defer buildingExample.Unlock()
	if _, err := exec.LookPath(e.program); err != nil {
		if err := trackSources("../.."); err != nil {
			t.Fatal(err)
		}
		build := exec.Command("go", "build", "-buildvcs=false", "-race="+strconv.FormatBool(testenv.Race()), "-o", e.program, "../../docs/"+name)
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	return e
}

// start starts nodes, which count from 0.
func (e *example) start(nodes ...int) {
	e.t.Helper()
	for _, i := range nodes {
		args := []string{"-id", strconv.Itoa(i + 1), "-cluster", strings.Join(e.peers, ",")}
		if e.urls[i] != e.peers[i] {
			args = append(args, "-port", strings.TrimPrefix(e.urls[i], loopback))
		}
		cmd := exec.Command(e.program, append(args, e.flags...)...)
		cmd.Dir = e.dir
		e.nodes[i] = StartProcess(e.t, cmd)
	}
}

// restart kills nodes, and then starts them again.
func (e *example) restart(nodes ...int) {
	e.t.Helper()
	for _, i := range nodes {
		if !e.nodes[i].Running() {
			e.t.Fatalf("node %d has exited", i+1)
		}
		e.nodes[i].Kill()
	}
	e.start(nodes...)
}

var becameLeader = regexp.MustCompile(`became leader in term (\d+)`)

// leader waits until a node has won an election since its last start, and returns the winner of the highest term.
func (e *example) leader() (node, term int) {
	e.t.Helper()
	testutil.WaitFor(e.t, "a leader", func() bool {
		for i, p := range e.nodes {
			if !p.Running() {
				continue
			}
			for _, found := range becameLeader.FindAllStringSubmatch(p.Output(), -1) {
				if n, err := strconv.Atoi(found[1]); err == nil && n > term {
					node, term = i, n
				}
			}
		}
		return term > 0
	})
	return node, term
}

// expect retries a request until it gets a result, and checks the status and the body.
func (e *example) expect(method string, node int, path, body string, status int, want string) {
	e.t.Helper()
	if a := testutil.Retry(e.t, method, e.urls[node]+path, body); a.Status != status || a.Body != want {
		e.t.Fatalf("%s %.40s on node %d returns %d %.100q, want %d %.100q", method, path, node+1, a.Status, a.Body, status, want)
	}
}

// expectAfterHalfClose sends a request like nc -N, which closes its sending side and then waits for the response. It
// repeats the request, because the node may respond before it notices the end of the input.
func (e *example) expectAfterHalfClose(method, path string, status int) {
	e.t.Helper()
	for range 20 {
		conn := sendRaw(e.t, strings.TrimPrefix(e.urls[0], loopback), method+" "+path+" HTTP/1.0\r\nContent-Length: 1\r\n\r\n1")
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
			e.t.Fatal(err)
		}
		if got, body := readResponse(e.t, conn); got != status {
			e.t.Fatalf("%s %s returns %d %q, want %d", method, path, got, body, status)
		}
	}
}

// expectRaw sends a request to the node at a URL, exactly as it is given, and checks the status.
func (e *example) expectRaw(url, request string, status int) {
	e.t.Helper()
	if got, body := readResponse(e.t, sendRaw(e.t, strings.TrimPrefix(url, loopback), request)); got != status {
		e.t.Errorf("%q returns %d %q, want %d", request, got, body, status)
	}
}

// pageCommands returns the commands on an example's page.
func pageCommands(t *testing.T, name string) (commands []command) {
	t.Helper()
	for _, s := range sections(readFile(t, "../../docs/"+name+"/README.md")) {
		commands = append(commands, s.commands...)
	}
	if len(commands) < 3 {
		t.Fatalf("found only %d commands on the page", len(commands))
	}
	return commands
}

// forBothExamples runs a test on a running node of each example. The method write has changed path, so that it returns want.
func forBothExamples(t *testing.T, test func(t *testing.T, e *example, write, path, want string)) {
	t.Helper()
	t.Parallel()
	t.Run("minimal", func(t *testing.T) {
		e := newExample(t, "minimal", 1)
		e.start(0)
		e.expect("PUT", 0, "/k", "1", 204, "")
		test(t, e, "PUT", "/k", "1")
	})
	t.Run("counter", func(t *testing.T) {
		e := newExample(t, "counter", 1, "-new")
		e.start(0)
		e.expect("POST", 0, "/", "1", 200, "1\n")
		test(t, e, "POST", "/", "1\n")
	})
}

func TestExamplesRejectDNSRebinding(t *testing.T) {
	forBothExamples(t, func(t *testing.T, e *example, write, path, want string) {
		for _, host := range []string{"page.example", "page.example:80", "localhost.page.example", "127.0.0.1.page.example:80"} {
			for _, method := range []string{"GET", write} {
				e.expectRaw(e.urls[0], fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: 1\r\n\r\n2", method, path, host), 403)
			}
		}
		for _, host := range []string{"localhost", "LocalHost:80", "127.0.0.1", "[::1]:80", "192.0.2.1:80"} {
			e.expectRaw(e.urls[0], fmt.Sprintf("GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, host), 200)
		}
		e.expect("GET", 0, path, "", 200, want)

		// Another node may use any name. Its request passes, and gets 400 because it is not a message.
		message := map[string]string{"PUT": "/message", "POST": "/raft"}[write]
		request := "POST " + message + " HTTP/1.1\r\nHost: page.example\r\nContent-Type: application/x-protobuf\r\n"
		e.expectRaw(e.peers[0], request+"\r\n", 400)
		e.expectRaw(e.peers[0], request+"Origin: http://page.example\r\n\r\n", 403)
	})
}

func TestExamplesRejectQueriesAndConditions(t *testing.T) {
	forBothExamples(t, func(t *testing.T, e *example, write, path, want string) {
		for _, query := range []string{"?", "?cas=0", "?_=1&cas=0", "?a;b", "?%"} {
			if a := testutil.Do(write, e.urls[0]+path+query, "2"); a.Status != 400 {
				t.Errorf("a write with the query %s returns %d %q, want 400", query, a.Status, a.Body)
			}
		}
		for name, value := range map[string]string{"If-Match": `"7"`, "If-None-Match": "*", "If-Unmodified-Since": "Sat, 01 Jan 2000 00:00:00 GMT"} {
			if a := testutil.Do(write, e.urls[0]+path, "2", name, value); a.Status != 400 {
				t.Errorf("a write with %s returns %d %q, want 400", name, a.Status, a.Body)
			}
		}
		e.expect("GET", 0, path+"?_=1700000000", "", 200, want) // as jQuery sends it
	})
}

func TestExamplesForbidCaching(t *testing.T) {
	forBothExamples(t, func(t *testing.T, e *example, _, path, _ string) {
		if a := testutil.Retry(t, "GET", e.urls[0]+path, ""); a.Status != 200 || a.Header.Get("Cache-Control") != "no-store" {
			t.Errorf("got %d with Cache-Control %q, want 200 with no-store", a.Status, a.Header.Get("Cache-Control"))
		}
	})
}

func TestExamplesKeepTheirDataPrivate(t *testing.T) {
	forBothExamples(t, func(t *testing.T, e *example, _, path, want string) {
		dir := filepath.Join(e.dir, filepath.Base(e.program)+"-1")
		logs, err := filepath.Glob(filepath.Join(dir, map[string]string{"/k": ".", "/": "wal"}[path], "*.wal"))
		if err != nil || len(logs) != 1 {
			t.Fatalf("the log files are %q, %v", logs, err)
		}
		if err := os.Chmod(logs[0], 0o644); err != nil { // a file from a backup is restricted, too
			t.Fatal(err)
		}
		e.restart(0)
		e.expect("GET", 0, path, "", 200, want)
		for name, mode := range map[string]os.FileMode{dir: 0o700, logs[0]: 0o600} {
			if info, err := os.Stat(name); err != nil {
				t.Error(err)
			} else if runtime.GOOS != "windows" && info.Mode().Perm() != mode {
				t.Errorf("%s has mode %v, want access only for its owner", name, info.Mode())
			}
		}
	})
}

func TestExamplesRejectAmbiguousCommandLines(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"minimal", "counter"} {
		t.Run(name, func(t *testing.T) {
			e := newExample(t, name, 2)
			one, two := e.peers[0], e.peers[1]
			secret := strings.Replace(one, "//", "//user:secret@", 1)
			for mistake, args := range map[string][]string{
				"spaces":                {"--cluster", one, two},
				"quoted spaces":         {"--cluster", one + " " + two},
				"a comma with a space":  {"--cluster", one + ", " + two},
				"a repeated flag":       {"--cluster", two, "--cluster=" + one},
				"a missing value":       {"--cluster", "--id=1"},
				"an empty port":         {"--cluster", one, "--port", ""},
				"a password":            {"--cluster", secret},
				"a stray password":      {"--cluster", two, secret},
				"a token":               {"--cluster", one + "?token=secret"},
				"a token in a fragment": {"--cluster", one + "#secret"},
			} {
				switch hasPort := slices.Contains(args, "--port"); {
				case name == "counter" && hasPort: // which has no such flag
					continue
				case name == "minimal" && !hasPort:
					args = append([]string{"--port", strings.TrimPrefix(e.urls[0], loopback)}, args...)
				}
				cmd := exec.Command(e.program, args...)
				cmd.Dir = t.TempDir()
				p := StartProcess(t, cmd)
				if status := p.Exit(); status != 2 || !strings.Contains(p.Output(), "commas") || strings.Contains(p.Output(), "secret") {
					t.Errorf("%s: got exit status %d and %q, want 2 and the advice to use commas, without the password", mistake, status, p.Output())
				}
				if files, err := os.ReadDir(cmd.Dir); err != nil || len(files) > 0 {
					t.Errorf("%s: the node has created %v, %v", mistake, files, err)
				}
			}
		})
	}
}

// wipeNodeWithWrite stops all three nodes. Only the leader and one follower had the write, and that follower loses
// the files that match a pattern, or its whole directory if the pattern is empty.
func (e *example) wipeNodeWithWrite(pattern string, write func(node int)) (leader, wiped, stale int) {
	e.t.Helper()
	leader, _ = e.leader()
	wiped, stale = (leader+1)%3, (leader+2)%3
	e.nodes[stale].Kill()
	write(leader)
	e.nodes[leader].Kill()
	e.nodes[wiped].Kill()
	runScript(e.t, e.dir, fmt.Sprintf("rm -r *-%d/%s", wiped+1, pattern))
	return leader, wiped, stale
}
