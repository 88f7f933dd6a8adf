//go:build unix

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// After a run with sudo, the data directory belongs to root. When another user starts the node, the error
// contains a command that corrects the owner, and the command works, even through a symbolic link. A node that
// owns only the content of its directory keeps serving, warns once, and records its epoch after a repair. The
// error for port 80 explains why that user cannot use it.
func TestOtherUser(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	const nobody = 65534
	dir, err := os.MkdirTemp("", "raftexample-user") // not t.TempDir, which other users cannot read
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	shell := func(script string, args ...string) string {
		t.Helper()
		cmd := exec.Command("bash", append([]string{"-c", script, "bash"}, args...)...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	const dataDir = "./-bob's data"
	shell(`cp "$1" raftexample && chmod 755 . && mkdir -m 711 disk && ln -s disk "$2"`, Program(t), dataDir)
	ports := testutil.FreePorts(t, 2)
	start := func(user uint32, flags ...string) *Process {
		args := append([]string{"--cluster", "http://127.0.0.1:" + ports[0], "--port", ports[1], "--data-dir", dataDir}, flags...)
		cmd := exec.Command(filepath.Join(dir, "raftexample"), args...)
		cmd.Dir = dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
		return StartProcess(t, cmd)
	}
	advice := func() string {
		t.Helper()
		refused := start(nobody)
		status := refused.Exit()
		_, command, _ := strings.Cut(strings.TrimSpace(refused.Output()), "or run: sudo ")
		if status != 1 || !strings.Contains(refused.Output(), "belongs to root") || !strings.HasPrefix(command, "chown ") {
			t.Fatalf("exit status %d, and the output\n%s", status, refused.Output())
		}
		return command
	}
	advice() // here, the error names the empty directory, not a file in it
	key := "http://127.0.0.1:" + ports[1] + "/k"
	root := start(0)
	testutil.Put(t, key, "v")
	root.Stop()

	shell(advice())
	node := start(nobody)
	if got := testutil.Get(t, key); got != "v" {
		t.Errorf("after the command in the error, the node returns %q", got)
	}
	node.Stop()

	const warning = "could not write to the data directory"
	epochs := shell("chown root disk && chmod 755 disk && cat disk/sessions.json")
	node = start(nobody)
	testutil.WaitFor(t, "the warning", func() bool { return strings.Contains(node.Output(), warning) })
	testutil.Put(t, key, "w")
	// With the sticky bit, the node can create a file, but cannot replace root's. So a failed retry leaves a trace.
	shell("chown root disk/sessions.json && chmod 1777 disk")
	testutil.WaitFor(t, "a retry", func() bool { return strings.Contains(shell("ls disk"), "sessions.json.tmp") })
	shell("chown --reference=disk/member.json disk") // without -R, which fails if a file is renamed in the meantime
	testutil.WaitFor(t, "a new epoch", func() bool { return shell("cat disk/sessions.json") != epochs })
	node.Stop()
	if out := node.Output(); strings.Count(out, warning) != 1 || !strings.Contains(out, "permission denied") {
		t.Error("want one warning, with its cause")
	}

	if first, err := os.ReadFile("/proc/sys/net/ipv4/ip_unprivileged_port_start"); err != nil || strings.TrimSpace(string(first)) != "1024" {
		t.Skip("on this system, all users can use ports below 1024")
	}
	refused := start(nobody, "--port", "80")
	if status := refused.Exit(); status != 1 || !strings.Contains(refused.Output(), "port below 1024") {
		t.Errorf("port 80: exit status %d, and the output\n%s", status, refused.Output())
	}
}
