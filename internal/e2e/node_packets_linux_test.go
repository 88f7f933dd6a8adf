package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// When packets are lost, TCP resends them at ever longer intervals. So after an outage, an old connection
// could stay silent for about as long as the outage has lasted. In this test, one of three members is
// down, so the other two need their connection for a majority.
func TestPacketLoss(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "ip", "nft")
	t.Parallel()
	if !hasOwnNetwork(t) {
		return
	}
	c := Start(t, 3)
	c.Nodes[0].Kill()
	testutil.Put(t, c.URL(1, "/k"), "before")

	_, port1, _ := strings.Cut(c.Nodes[1].Peer, "1:")
	_, port2, _ := strings.Cut(c.Nodes[2].Peer, "1:")
	mustRun(t, "nft", "add table inet outage; add chain inet outage in { type filter hook input priority 0; }; "+
		fmt.Sprintf("add rule inet outage in tcp dport { %s, %s } drop; add rule inet outage in tcp sport { %[1]s, %[2]s } drop", port1, port2))
	time.Sleep(14 * time.Second)
	if a := testutil.Do("PUT", c.URL(1, "/k"), "meanwhile"); a.Status != 503 {
		t.Errorf("during the outage, a write returns %d %s", a.Status, a.Body)
	}
	mustRun(t, "nft", "delete table inet outage")
	began := time.Now()
	testutil.Put(t, c.URL(1, "/k"), "after")
	took := time.Since(began)
	t.Logf("the first write succeeded %v after the outage", took)
	if took > 3*time.Second {
		t.Errorf("the first write succeeded only %v after the outage, want at most 3s", took)
	}
}

// With a wrong MTU, the leader's large packets are lost, so it can no longer replicate its log. Its heartbeats are small
// enough, but another member must still take over.
func TestLeaderLosesLargePackets(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "ip", "nft")
	t.Parallel()
	if !hasOwnNetwork(t) {
		return
	}
	c := New(t, 3)
	c.Nodes[0].Attr = &syscall.SysProcAttr{Credential: &syscall.Credential{Gid: 4242}} // by which nft recognizes its packets
	c.Start()
	c.MakeLeader(0)
	mustRun(t, "nft", "add table inet mtu; add chain inet mtu out { type filter hook output priority 0; }; "+
		"add chain inet mtu in { type filter hook input priority 0; }; "+
		"add rule inet mtu out meta skgid 4242 meta mark set 1; add rule inet mtu in meta mark 1 meta length > 1400 drop")
	began := time.Now()
	testutil.Put(t, c.URL(1, "/k"), strings.Repeat("x", 5000))
	t.Logf("the write succeeded after %v", time.Since(began))
	if statusOf(t, c, 1).Leader == 1 {
		t.Error("member 1 is still the leader")
	}
}

// hasOwnNetwork reports whether the test runs in its own network namespace, where it can drop packets. If
// not, it runs the test in a new process with its own network namespace.
func hasOwnNetwork(t *testing.T) bool {
	t.Helper()
	const inside = "RAFT_OWN_NETWORK"
	if os.Getenv(inside) != "" {
		mustRun(t, "ip", "link", "set", "lo", "up")
		return true
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error(err)
	}
	return false
}

func mustRun(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}
