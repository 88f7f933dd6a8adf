// Starts with a wrong data directory. The directory is damaged or empty, belongs to another version, member or
// cluster, or lists other members than the command line.

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// The sections that errors name.
const (
	lostData    = "docs/recovery.md#lost-or-damaged-data"
	twoClusters = "docs/recovery.md#two-clusters"
)

// checkRefusesToStart starts a node, which must exit with status 1. Its last line must contain all the texts.
func checkRefusesToStart(t *testing.T, what string, n *Node, flags []string, says ...string) {
	t.Helper()
	n.Start(flags...)
	if status := n.Exit(); status != 1 {
		t.Errorf("%s: exit status %d", what, status)
	}
	lines := strings.Split(strings.TrimSpace(n.Output()), "\n")
	for _, text := range says {
		if last := lines[len(lines)-1]; !strings.Contains(last, text) {
			t.Errorf("%s: the error is %q, want %q in it", what, last, text)
		}
	}
}

// If a file is damaged, missing or from a newer version, the node refuses to start. The error contains the name of
// the file and a remedy. The node changes no file, so an operator can restore a good copy.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	// The writes suffice for only one snapshot, because a stop during a second one could leave two files.
	c := Start(t, 1, "--snapshot-entries", "20")
	n := c.Nodes[0]
	for i := range 25 {
		testutil.Put(t, c.URL(0, fmt.Sprintf("/k%d", i)), "value")
	}
	testutil.WaitFor(t, "a snapshot", func() bool { return statusOf(t, c, 0).SnapshotIndex > 0 })
	n.Stop()
	only := func(pattern string) string {
		t.Helper()
		files, err := fs.Glob(os.DirFS(n.Dir), pattern)
		if err != nil || len(files) != 1 {
			t.Fatalf("%s: %v, %v", pattern, files, err)
		}
		return filepath.Join(n.Dir, files[0])
	}
	flip := func(at int) func(string) string {
		return func(s string) string { return s[:at] + string([]byte{s[at] ^ 1}) + s[at+1:] }
	}
	format := func(number string) func(string) string { // also changes another field, which the checksum must detect
		return func(s string) string {
			s = strings.Replace(s, `"started": true`, `"started": false`, 1)
			return regexp.MustCompile(`"format": \d+`).ReplaceAllString(s, `"format": `+number)
		}
	}
	gone := func(string) string { return "gone" }

	log, snapshot, identity := only("wal/*.wal"), only("snap/*.snap"), only("member.json")
	const recipe = lostData
	for _, tt := range []struct {
		what, file string
		damage     func(string) string
		says       []string
	}{
		{"a bit in the log", log, flip(200), []string{log, "damaged at offset", recipe}},
		{"a bit in the log's first bytes", log, flip(3), []string{log, "damaged at offset 0", recipe}},
		{"the log is empty", log, func(string) string { return "" }, []string{log, "damaged at offset 0", recipe}},
		{"the log is missing", log, gone, []string{"log", "is empty", recipe}},
		{"a bit in the snapshot's state", snapshot, flip(100), []string{snapshot, "damaged at offset", recipe}},
		{"a bit in the snapshot's head", snapshot, flip(9), []string{snapshot, "damaged at offset 0", recipe}},
		{"half of the snapshot", snapshot, func(s string) string { return s[:len(s)/2] }, []string{snapshot, "damaged at offset", recipe}},
		{"the snapshot is missing", snapshot, gone, []string{snapshot, "data is missing", recipe}},
		{"the identity is damaged", identity, flip(0), []string{identity, "damaged", recipe}},
		{"the identity is missing", identity, gone, []string{"--data-dir"}},
		{"the identity has changed", identity, format("2"), []string{identity, "checksum", recipe}},
		{"the identity has changed, in a format without a checksum", identity, format("1"), []string{identity, "damaged", recipe}},
		{"a later format", identity, format("99"), []string{"format 99", "newer version"}},
		{"a later format with different fields", identity, func(string) string { return `{"format": 99, "cluster": ["a", "b"]}` }, []string{"format 99", "newer version"}},
		{"no format", identity, func(string) string { return "null" }, []string{identity, "damaged", recipe}},
	} {
		whole := readFile(t, tt.file)
		damaged := tt.damage(whole)
		if damaged == "gone" {
			if err := os.Remove(tt.file); err != nil {
				t.Fatal(err)
			}
		} else {
			writeFile(t, tt.file, damaged)
		}
		checkRefusesToStart(t, tt.what, n, nil, tt.says...)
		if damaged != "gone" && readFile(t, tt.file) != damaged {
			t.Errorf("%s: the file was changed", tt.what)
		}
		if tt.file == log { // delete the new log, if the node has created one
			if err := errors.Join(os.RemoveAll(filepath.Dir(log)), os.Mkdir(filepath.Dir(log), 0o750)); err != nil {
				t.Fatal(err)
			}
		}
		writeFile(t, tt.file, whole)
	}
	n.Start()
	if got := testutil.Get(t, c.URL(0, "/k24")); got != "value" {
		t.Errorf("after the files were restored, the key has %q", got)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A node refuses to start with a data directory that is in use or belongs to another member. It also refuses an empty
// directory if other members have recorded that this member had data, because the member has lost its votes.
func TestForeignDataDirs(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/a"), "x")
	dir, ports := t.TempDir(), testutil.FreePorts(t, 4)
	mine := "1=http://127.0.0.1:" + ports[0] + ",2=" + c.Nodes[1].Peer + ",3=" + c.Nodes[2].Peer
	fails := func(what, says, flags string) {
		t.Helper()
		checkStartFails(t, what, 1, strings.Fields(flags), says)
	}
	writeFile(t, filepath.Join(dir, "0000000000000000-0000000000000000.wal"), "")
	fails("another program's", ".wal", "--cluster http://127.0.0.1:"+ports[0]+" --port "+ports[1]+" --data-dir "+dir)
	fails("in use", fmt.Sprintf("process %d on", c.Nodes[0].Pid()), "--id 1 --cluster "+mine+" --port "+ports[1]+" --data-dir "+c.Nodes[0].Dir)
	third := c.Nodes[2]
	third.Stop()
	fails("another member's", "belongs to member 3", "--id 1 --cluster "+mine+" --port "+ports[1]+" --data-dir "+third.Dir)
	checkRefusesToStart(t, "wiped", third, []string{"--data-dir", filepath.Join(dir, "empty")}, lostData)
	third.Start()

	// A fourth member must be added first, must start with --join, and must keep its data.
	alone := "http://127.0.0.1:" + ports[3]
	fourth := "--id 4 --port " + ports[2] + " --data-dir " + filepath.Join(dir, "4") + " --cluster "
	all := c.Nodes[0].Peer + "," + c.Nodes[1].Peer + "," + third.Peer + "," + alone
	fails("no other member is running", "no other member", fourth+"4="+alone+" --join")
	fails("not added", "/-/members/4", fourth+all+" --join")
	if a := testutil.Retry(t, "POST", c.URL(0, "/-/members/4?learner"), alone); a.Status != 204 {
		t.Fatalf("add member 4: %d %s", a.Status, a.Body)
	}
	fails("--join forgotten", "--join", fourth+all)
	learner := StartProcess(t, exec.Command(Program(t), strings.Fields(fourth+all+" --join")...))
	testutil.Get(t, "http://127.0.0.1:"+ports[2]+"/-/ready")
	if s := testutil.Get(t, "http://127.0.0.1:"+ports[2]+"/-/status"); !strings.Contains(s, `"role":"learner"`) {
		t.Errorf("the status of the learner is %s", s)
	}
	learner.Stop()
	// Only the leader has the learner's incarnation. The learner must wait for the leader's response, even if the
	// other members respond first.
	lead := c.Leader()
	c.Nodes[lead].Pause()
	time.AfterFunc(500*time.Millisecond, c.Nodes[lead].Resume)
	fails("wiped after it had joined", lostData, fourth+all+" --join --data-dir "+filepath.Join(dir, "empty4"))
}

// If the other members are down when a member starts without its data, it cannot notice the loss. It exits as soon as
// it exchanges messages with a member that has recorded its old incarnation.
func TestWipedWhileTheOthersAreDown(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	c.MakeLeader(2) // so that all members record the incarnation of member 3
	testutil.Put(t, c.URL(0, "/a"), "x")
	for _, n := range c.Nodes {
		n.Stop()
	}
	wiped := c.Nodes[2]
	wiped.Start("--data-dir", filepath.Join(t.TempDir(), "empty"))
	testutil.WaitFor(t, "the wiped member to respond", func() bool { return testutil.Do("GET", c.URL(2, "/-/status"), "").Status == 200 })
	c.Nodes[0].Start()
	c.Nodes[1].Start()
	if status := wiped.Exit(); status != 1 || !strings.Contains(wiped.Output(), lostData) {
		t.Errorf("the wiped member has exit status %d, and did not print the remedy", status)
	}
	if got := testutil.Get(t, c.URL(0, "/a")); got != "x" {
		t.Errorf("the other members return %q", got)
	}
}

// After a restart, the stored members take precedence over those on the command line, and one log line contains both
// lists. If the lists have nothing in common, the node refuses to start, because the data belongs to another cluster.
func TestStoredMemberListOverridesFlag(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1, "--snapshot-entries", "5", "--log-format", "text")
	n := c.Nodes[0]
	// restart restarts the node with a list of members, and returns its warnings.
	restart := func(list string) (warnings []string) {
		t.Helper()
		n.Stop()
		n.Start("--cluster", list)
		testutil.Put(t, c.URL(0, "/k"), "w")
		for line := range strings.Lines(n.Output()) {
			if strings.Contains(line, "level=WARN") && !strings.Contains(line, "unreachable") {
				warnings = append(warnings, line)
			}
		}
		return warnings
	}
	check := func(stored, list string) {
		t.Helper()
		members := testutil.Get(t, c.URL(0, "/-/members"))
		lines := restart(list)
		if len(lines) != 1 || !strings.Contains(lines[0], "--cluster") || !strings.Contains(lines[0], stored) || !strings.Contains(lines[0], list) {
			t.Errorf("with %s, the warnings are %q, want one with both lists", list, lines)
		}
		if got := testutil.Get(t, c.URL(0, "/-/members")); got != members {
			t.Errorf("with %s, the members are %s, want %s", list, got, members)
		}
	}
	move := func(url string) {
		t.Helper()
		if a := testutil.Retry(t, "PUT", c.URL(0, "/-/members/1"), url); a.Status != 204 {
			t.Fatalf("move to %s: %d %s", url, a.Status, a.Body)
		}
	}
	stored := "1=" + n.Peer
	if lines := restart(stored); len(lines) > 0 {
		t.Errorf("with the correct members, the node logs the warnings %q", lines)
	}
	addLearner(t, c, "2") // stored in the log
	stored += ",2=http://127.0.0.1:2"
	check(stored, "1="+n.Peer)
	addLearner(t, c, "3")
	stored += ",3=http://127.0.0.1:3"
	added := statusOf(t, c, 0).Applied
	for range 12 {
		testutil.Put(t, c.URL(0, "/k"), "x")
	}
	testutil.WaitFor(t, "a snapshot", func() bool { return statusOf(t, c, 0).SnapshotIndex >= added })
	check(stored, "1="+n.Peer+",2=http://127.0.0.1:9,7=http://127.0.0.1:7")
	if lines := restart(stored); len(lines) > 0 {
		t.Errorf("with the correct members again, the node logs the warnings %q", lines)
	}
	move("http://127.0.0.1:11")
	if got := strings.Join(restart(stored), ""); !strings.Contains(got, "http://127.0.0.1:11") || !strings.Contains(got, n.Peer) {
		t.Errorf("at an old address, the warning is %s, want one with both addresses", got)
	}
	move(n.Peer)
	n.Stop()
	other := "1=http://127.0.0.1:" + testutil.FreePorts(t, 1)[0] + ",2=http://127.0.0.1:9"
	checkRefusesToStart(t, "another cluster", n, []string{"--cluster", other}, "another cluster", n.Peer, other, "--data-dir")
}

// If the other members are lost, --force-new-cluster starts a new cluster from one member's data, even if that member
// was removed. The new cluster has a different ID, so that the old members do not accept the new cluster.
func TestForceNewCluster(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	t.Run("member", func(t *testing.T) { testForceNewCluster(t, false) })
	t.Run("removed", func(t *testing.T) { testForceNewCluster(t, true) })
}

func testForceNewCluster(t *testing.T, removed bool) {
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(1, "/a"), "kept")
	testutil.Get(t, c.URL(2, "/a")) // so that node 3 has the write
	if removed {
		c.Remove(0, 2)
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	n := c.Nodes[2]
	if removed {
		checkRefusesToStart(t, "removed", n, nil, "was removed from the cluster")
	}
	whose := func() (id struct {
		Cluster, Incarnation string
		Peers                map[string]string
	},
	) {
		t.Helper()
		if err := json.Unmarshal([]byte(readFile(t, filepath.Join(n.Dir, "member.json"))), &id); err != nil {
			t.Fatal(err)
		}
		return id
	}
	before := whose()
	alone := []string{"--cluster", "3=" + n.Peer, "--log-format", "text"}
	n.Start(append(alone, "--force-new-cluster")...)
	for _, value := range []string{"more", "and more"} {
		if got := testutil.Get(t, c.URL(2, "/a")); got != "kept" && got != "more" {
			t.Errorf("the new cluster returns %q", got)
		}
		if members := statusOf(t, c, 2).Members; len(members) != 1 || members[0].ID != 3 {
			t.Errorf("the members of the new cluster are %v", members)
		}
		if now := whose(); now.Cluster == before.Cluster || now.Incarnation == before.Incarnation || now.Peers["3"] != before.Incarnation {
			t.Errorf("the identity was %+v, and is now %+v", before, now)
		}
		testutil.Put(t, c.URL(2, "/a"), value)
		n.Stop()
		n.Start(alone...)
	}
	if got := testutil.Get(t, c.URL(2, "/a")); got != "and more" || strings.Contains(n.Output(), "level=WARN") {
		t.Errorf("after a restart, the node returns %q, and logged\n%s", got, n.Output())
	}
}
