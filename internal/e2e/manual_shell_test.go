// A shell for the commands in the documentation. The shell runs the commands as documented, but with
// the program that the tests build, in its own directory, and on its own ports. Start at do.

package e2e

import (
	"cmp"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testutil"
)

// shell runs one command after the other. Nodes run in the background.
type shell struct {
	t       *testing.T
	dir     string
	ports   []string          // replace documentedPorts
	replace *strings.Replacer // replaces ports and addresses in a command
	env     []string
	running []*Process
}

// documentedPorts are the ports in the documentation and in the Procfile.
var documentedPorts = []string{
	"12379", "22379", "32379", "42379", "12380", "22380", "32380", "42380", "52379", "52380",
	"13379", "23379", "33379", "13380", "23380", "33380", // after a move
}

// buildGoreman builds the program that "go tool goreman" runs.
var buildGoreman sync.Once

// goCommand replaces the go command, so that "go run ." does not build the program each time. The path of
// the program contains the shell's directory, so that findNodes can find its processes.
const goCommand = `#!/bin/sh
case "$1 $2" in
"run .") shift 2; exec "$DIR/bin/raftexample" "$@" ;;
"tool goreman") shift 2; exec "$GOREMAN" "$@" ;;
esac
exec "$GO" "$@"
`

func newShell(t *testing.T) *shell {
	t.Helper()
	ports := testutil.FreePorts(t, len(documentedPorts)+1)
	pairs := []string{"10.0.0.", "127.0.0."} // loopback addresses instead of several machines
	for i, port := range documentedPorts {
		pairs = append(pairs, port, ports[i])
	}
	sh := &shell{t: t, dir: t.TempDir(), ports: ports, replace: strings.NewReplacer(pairs...)}
	bin := filepath.Join(sh.dir, "bin")
	realGo, err := exec.LookPath("go")
	if err := errors.Join(
		err,
		os.Mkdir(bin, 0o750),
		os.Symlink(Program(t), filepath.Join(bin, "raftexample")),
		os.Symlink(Program(t), filepath.Join(sh.dir, "raftexample")),
		os.WriteFile(filepath.Join(bin, "go"), []byte(goCommand), 0o700),
	); err != nil {
		t.Fatal(err)
	}
	goreman := filepath.Join(filepath.Dir(Program(t)), "goreman")
	buildGoreman.Do(func() {
		if out, err := exec.Command("go", "build", "-o", goreman, "github.com/mattn/goreman").CombinedOutput(); err != nil {
			t.Fatalf("build goreman: %v\n%s", err, out)
		}
	})
	writeFile(t, filepath.Join(sh.dir, "Procfile"), sh.replace.Replace(readFile(t, "../../Procfile")))
	rpc := ports[len(documentedPorts)]
	sh.env = append(
		os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "DIR="+sh.dir, "GO="+realGo, "GOREMAN="+goreman, "GOBIN="+filepath.Join(sh.dir, "installed"),
		"RAFT_LONG=", "RAFT_SEED=", // as in a reader's terminal
		"GOREMAN_RPC_ADDR=127.0.0.1", "GOREMAN_RPC_PORT="+rpc, "GOREMAN_RPC_SERVER=127.0.0.1:"+rpc,
	)
	t.Cleanup(sh.killNodes)
	return sh
}

const (
	startCluster = "go tool goreman start"
	stopAll      = "# Press Ctrl-C in the terminals of all nodes."
	removed      = "this member was removed from the cluster"
)

// benchTime finds the length of a benchmark. One request shows that the command works.
var benchTime = regexp.MustCompile(`-benchtime \w+`)

// do runs a command. If the command needs a running cluster, do starts one first.
func (sh *shell) do(c command) {
	sh.t.Helper()
	if len(sh.running) == 0 && (strings.Contains(c.line, "curl") || strings.HasPrefix(c.line, "go tool goreman run") || c.line == stopAll) {
		sh.start(startCluster)
		sh.curl(command{line: "curl -L http://127.0.0.1:12380/my-key -XPUT -d foo"})
	}
	switch {
	case c.line == "go test ./...": // skip the command, because this test is part of it
	case c.line == stopAll:
		sh.interrupt()
	case strings.HasSuffix(c.line, startCluster), strings.HasPrefix(c.line, "go run . --id"), strings.HasPrefix(c.line, "./raftexample --id"):
		sh.start(c.line)
	case strings.HasPrefix(c.line, "curl") && !strings.Contains(c.line, "|"):
		sh.curl(c)
	default:
		sh.run(c)
	}
}

// run runs a command once. The command must succeed, and print the documented output.
func (sh *shell) run(c command) {
	sh.t.Helper()
	cmd := sh.command(benchTime.ReplaceAllString(c.line, "-benchtime 1x"))
	if strings.Contains(c.line, "go test") || strings.Contains(c.line, "go install") {
		cmd.Dir = "../.."
	}
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains(string(out), "no tests to run") || c.prints != "" && !isOutput(c.prints, string(out)) {
		sh.t.Fatalf("%s: %v\n%s", c.line, err, out)
	}
}

func (sh *shell) command(line string) *exec.Cmd {
	cmd := exec.Command("bash", "-c", sh.replace.Replace(line))
	cmd.Dir, cmd.Env = sh.dir, sh.env
	return cmd
}

// start starts a node or a cluster, and waits until it responds. If another node still uses the port, start
// stops all nodes first, as the documentation says.
func (sh *shell) start(line string) {
	sh.t.Helper()
	urls := []string{"http://127.0.0.1:12380", "http://127.0.0.1:22380", "http://127.0.0.1:32380"}
	if !strings.HasSuffix(line, startCluster) {
		flag := func(name string) string {
			found := regexp.MustCompile("--" + name + " (\\S+)").FindStringSubmatch(line + " --" + name + " ")
			return strings.Join(found[min(1, len(found)):], "")
		}
		urls = []string{"http://" + cmp.Or(flag("host"), "127.0.0.1") + ":" + flag("port")}
	}
	answers := func(url string) bool {
		return testutil.Do("GET", sh.replace.Replace(url+"/-/status"), "").Status == 200
	}
	for try := 0; answers(urls[0]); try++ { // a removed member may be about to exit
		if time.Sleep(50 * time.Millisecond); try == 20 {
			sh.interrupt()
		}
	}
	p := StartProcess(sh.t, sh.command("exec env "+line))
	for _, url := range urls {
		testutil.WaitFor(sh.t, url, func() bool {
			if !p.Running() && strings.Contains(p.Output(), "is in use") { // a removed node was about to exit
				p = StartProcess(sh.t, sh.command("exec env "+line))
			}
			return answers(url) || strings.Contains(p.Output(), removed)
		})
	}
	sh.running = append(sh.running, p)
}

// curl repeats a request until it prints the documented output, or returns a successful status if no output
// is documented. It retries because a cluster rejects requests while it has no leader.
func (sh *shell) curl(c command) {
	sh.t.Helper()
	line := strings.Replace(c.line, "curl ", `curl -sS -m 10 -w "\n%{http_code}" `, 1)
	tries := 0
	testutil.WaitFor(sh.t, c.line+" to print "+cmp.Or(c.prints, "anything"), func() bool {
		tries++
		out, err := sh.command(line).Output()
		lines := strings.Split(string(out), "\n")
		status := lines[len(lines)-1]
		body := strings.Join(lines[:len(lines)-1], "")
		if tries > 1 && strings.Contains(c.line, "-XDELETE") && status == "404" {
			return true // an earlier request has removed the member, but the response was lost
		}
		return err == nil && (c.prints == "" && strings.HasPrefix(status, "2") || c.prints != "" && isOutput(sh.replace.Replace(c.prints), body))
	})
}

// interrupt sends Ctrl-C to all running commands. They must exit, and release their ports.
func (sh *shell) interrupt() {
	sh.t.Helper()
	for _, p := range slices.Backward(sh.running) {
		p.Signal(os.Interrupt)
		p.Exit()
	}
	sh.running = nil
	for i, port := range documentedPorts {
		l, err := net.Listen("tcp", "127.0.0.1:"+sh.ports[i])
		if err != nil {
			sh.t.Errorf("port %s is still in use: %v", port, err)
			continue
		}
		l.Close()
	}
}

// findNodes returns a command that prints the process IDs of this shell's nodes, and fails if there are none.
func (sh *shell) findNodes() *exec.Cmd {
	return exec.Command("pgrep", "-f", regexp.QuoteMeta(sh.dir+"/bin/raftexample"))
}

// killNodes kills nodes that are still running after goreman has exited.
func (sh *shell) killNodes() {
	out, err := sh.findNodes().Output()
	if err != nil && len(out) > 0 {
		sh.t.Error(err)
	}
	for pid := range strings.FieldsSeq(string(out)) {
		n, err := strconv.Atoi(pid)
		if err != nil {
			sh.t.Fatal(err)
		}
		node, err := os.FindProcess(n)
		if err == nil {
			err = node.Kill()
		}
		if err != nil && !errors.Is(err, os.ErrProcessDone) {
			sh.t.Error(err)
		}
	}
}
