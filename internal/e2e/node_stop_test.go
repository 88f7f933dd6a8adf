package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// If goreman dies, for example of SIGPIPE after "goreman start | tee log" and Ctrl-C, its nodes exit, too.
func TestNodesExitWhenGoremanDies(t *testing.T) {
	testenv.NeedPrograms(t, "bash", "pgrep")
	t.Parallel()
	sh := newShell(t)
	// Like the real "go run", this command stays between goreman and the node.
	writeFile(t, filepath.Join(sh.dir, "bin", "go"), strings.Replace(goCommand, `exec "$DIR/bin/raftexample" "$@"`, `"$DIR/bin/raftexample" "$@"; exit`, 1))
	sh.start(startCluster)
	sh.running[0].Kill()
	testutil.WaitFor(t, "the exit of all nodes", func() bool { return sh.findNodes().Run() != nil })
}

// A node survives its parent, unless it has the flag --stop-with-parent.
func TestStopWithParentIsOptional(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	script := filepath.Join(t.TempDir(), "parent")
	if err := os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\n%s \"$@\" &\necho pid $!\nwait\n", Program(t)), 0o700); err != nil {
		t.Fatal(err)
	}
	service, child := New(t, 1), New(t, 1, "--stop-with-parent")
	for _, c := range []*Cluster{service, child} {
		c.Nodes[0].Program = script
		c.Start()
		_, text, _ := strings.Cut(c.Nodes[0].Output(), "pid ")
		var pid int
		if _, err := fmt.Sscan(text, &pid); err != nil {
			t.Fatal(err)
		}
		node, err := os.FindProcess(pid)
		if err != nil {
			t.Fatal(err)
		}
		defer node.Kill()
		c.Nodes[0].Kill()
	}
	testutil.WaitFor(t, "the exit of the node with the flag", func() bool { return strings.Contains(child.Nodes[0].Output(), "stopped") })
	testutil.Put(t, service.URL(0, "/k"), "v")
}

// A signal stops a node even if its log blocks, as it does after Ctrl-S.
func TestSignalStopsNodeWhoseLogBlocks(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	ports := testutil.FreePorts(t, 2)
	cmd := exec.Command("sh", "-c", `exec "$0" "$@" 2>&3`, Program(t), "--cluster", "http://127.0.0.1:"+ports[0], "--port", ports[1], "--data-dir", t.TempDir())
	cmd.ExtraFiles = []*os.File{w}
	node := StartProcess(t, cmd)
	testutil.Put(t, "http://127.0.0.1:"+ports[1]+"/k", "v")
	go w.Write(make([]byte, 4<<20)) // fills the pipe, and returns when it is closed
	if _, err := io.ReadFull(r, make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	testutil.Put(t, "http://127.0.0.1:"+ports[1]+"/k", "w")
	node.Signal(syscall.SIGTERM)
	if status := node.Exit(); status != 0 {
		t.Errorf("the exit status is %d", status)
	}
}
