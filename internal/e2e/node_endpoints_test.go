// The node's own endpoints, under /-/, return correct information.

package e2e

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// status is the response of /-/status.
type status struct {
	Version, Cluster, Role          string
	ID, Term, Leader, Vote          uint64
	Commit, Applied                 uint64
	FirstIndex, LastIndex, LastTerm uint64
	SnapshotIndex                   uint64
	Tail                            []uint64 // the terms of the last entries
	Members                         []member
	Memory                          struct {
		DataLimit int64
		Short     bool
	}
	Disk struct {
		Full, Blocked, Hangs, SnapshotFails bool
	}
	Incarnation, Incarnations, Sessions, Removed any // used by other members, and also in /-/cluster
}

type member struct {
	ID          uint64
	URL         string
	Learner     bool
	Match, Next *uint64 // Match, Next and State exist only on the leader
	State       string
}

// getJSON decodes a response. The test fails if the response contains a field that the target lacks.
func getJSON(t testing.TB, url string, into any) {
	t.Helper()
	a := testutil.Retry(t, "GET", url, "")
	if a.Status != 200 || a.Header.Get("Content-Type") != "application/json" {
		t.Fatalf("GET %s: %d, %s", url, a.Status, a.Header.Get("Content-Type"))
	}
	decoder := json.NewDecoder(strings.NewReader(a.Body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		t.Fatalf("GET %s: %v in %s", url, err, a.Body)
	}
}

func statusOf(t testing.TB, c *Cluster, i int) (s status) {
	t.Helper()
	getJSON(t, c.URL(i, "/-/status"), &s)
	return s
}

// addLearner adds a learner that is not running.
func addLearner(t *testing.T, c *Cluster, id string) {
	t.Helper()
	if a := testutil.Retry(t, "POST", c.URL(0, "/-/members/"+id+"?learner"), "http://127.0.0.1:"+id); a.Status != 204 {
		t.Fatalf("add learner %s: %d %s", id, a.Status, a.Body)
	}
}

// All nodes return the same members, and each returns its own role. The leader also returns the progress of
// each member. In /-/cluster, the entry of a member that does not respond contains an error.
func TestStatus(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	addLearner(t, c, "9")
	lead := c.Leader()
	testutil.WaitFor(t, "all nodes to have all entries, and the leader to have their acknowledgements", func() bool {
		first := statusOf(t, c, 0)
		for i := range 3 {
			s := statusOf(t, c, i)
			if s.Commit != first.Commit || s.Applied != s.Commit || len(s.Members) != 4 {
				return false
			}
			for _, m := range s.Members[:3] {
				if m.Match != nil && *m.Match < s.Commit {
					return false
				}
			}
		}
		return true
	})

	var members []member
	getJSON(t, c.URL(0, "/-/members"), &members)
	var want []member
	founders := ""
	for i, n := range c.Nodes {
		want = append(want, member{ID: uint64(i + 1), URL: n.Peer})
		founders += fmt.Sprintf("%d=%s\n", n.ID, n.Peer)
	}
	want = append(want, member{ID: 9, URL: "http://127.0.0.1:9", Learner: true})
	if !reflect.DeepEqual(members, want) {
		t.Errorf("the members are %+v, want %+v", members, want)
	}
	for i := range 3 {
		s := statusOf(t, c, i)
		role := "follower"
		if i == lead {
			role = "leader"
		}
		if s.ID != uint64(i+1) || s.Role != role || s.Leader != uint64(lead+1) || s.Term < 2 || i == lead && s.Vote != s.ID || s.Commit < 5 ||
			s.FirstIndex < 1 || s.LastIndex < s.Commit || s.LastTerm != s.Term || s.SnapshotIndex > s.Applied {
			t.Errorf("node %d: %+v", i+1, s)
		}
		if len(s.Tail) == 0 || len(s.Tail) > 12 || !slices.IsSorted(s.Tail) || s.Tail[len(s.Tail)-1] != s.LastTerm {
			t.Errorf("node %d: the terms of the last entries are %v", i+1, s.Tail)
		}
		if id := fmt.Sprintf("%x", sha256.Sum256([]byte(founders)))[:16]; s.Cluster != id { // older versions compute the same ID
			t.Errorf("node %d is in cluster %s, want %s", i+1, s.Cluster, id)
		}
		for k, m := range s.Members {
			if plain := (member{ID: m.ID, URL: m.URL, Learner: m.Learner}); plain != want[k] {
				t.Errorf("node %d returns the member %+v, want %+v", i+1, plain, want[k])
			}
			match, next, state := s.LastIndex, s.LastIndex+1, "StateReplicate"
			if m.ID == 9 {
				match, next, state = 0, 1, "StateProbe"
			}
			switch {
			case i != lead && (m.Match != nil || m.Next != nil || m.State != ""):
				t.Errorf("node %d is a follower, but returns the progress of %d: %+v", i+1, m.ID, m)
			case i == lead && (m.Match == nil || m.Next == nil || *m.Match != match || *m.Next < next || m.State != state):
				t.Errorf("the leader's log ends at %d, but the progress of %d is %+v", s.LastIndex, m.ID, m)
			}
		}
	}

	gone := (lead + 1) % 3
	c.Nodes[gone].Kill()
	var all []struct {
		member
		Error  string
		Status *status
	}
	getJSON(t, c.URL(lead, "/-/cluster"), &all)
	for k, m := range all {
		if m.member != want[k] {
			t.Errorf("/-/cluster contains the member %+v, want %+v", m.member, want[k])
		}
		if there := m.ID != 9 && m.ID != uint64(gone+1); there != (m.Status != nil) || there != (m.Error == "") {
			t.Errorf("member %d: %+v, %q", m.ID, m.Status, m.Error)
		} else if there && (m.Status.ID != m.ID || m.Status.Leader != uint64(lead+1)) {
			t.Errorf("member %d has the status %+v", m.ID, m.Status)
		}
	}
	c.Nodes[(lead+2)%3].Kill()
	testutil.WaitFor(t, "the last node to lose its leader and start a pre-vote", func() bool {
		s := statusOf(t, c, lead)
		return s.Role == "pre-candidate" && s.Leader == 0
	})
}

// A client can transfer leadership to any voter through any node. A transfer to a learner, to an unknown
// member, or to a member that does not respond is rejected.
func TestLeadershipTransfer(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	for ask := range 3 {
		for _, to := range []int{2, 0, 1, 1} {
			a := testutil.Retry(t, "PUT", c.URL(ask, "/-/leader"), strconv.Itoa(to+1))
			if told := testutil.Do("GET", c.URL(ask, "/-/leader"), ""); a.Status != 204 || told.Body != fmt.Sprintln(to+1) {
				t.Errorf("make node %[2]d the leader through node %[1]d: %[3]d %[4]s, and then the leader is %[5]s", ask+1, to+1, a.Status, a.Body, told.Body)
			}
		}
	}
	addLearner(t, c, "9")
	for ask := range 2 {
		for _, to := range []string{"9", "7"} {
			if a := testutil.Retry(t, "PUT", c.URL(ask, "/-/leader"), to); a.Status != 409 {
				t.Errorf("make node %[2]s the leader through node %[1]d: %[3]d %[4]s, want 409", ask+1, to, a.Status, a.Body)
			}
		}
	}
	c.MakeLeader(0)
	c.Nodes[2].Kill()
	for ask := range 2 {
		testutil.WaitFor(t, "the transfer to be rejected", func() bool { return testutil.Do("PUT", c.URL(ask, "/-/leader"), "3").Status == 409 })
		if a := testutil.Do("PUT", c.URL(ask, "/k"), "x"); a.Status != 204 {
			t.Errorf("after the rejected transfer, a write through node %d returns %d %s", ask+1, a.Status, a.Body)
		}
	}
}

// The live page polls these routes while the log grows, is compacted, and gets a new leader. Tests with a browser do
// not run with the race detector, but this one does.
func TestRoutesOfLivePageRespondDuringWrites(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3, "--snapshot-entries", "10")
	w := startWriters(t)
	w.setURLs([]string{c.URL(0, ""), c.URL(1, ""), c.URL(2, "")})
	for leader := range 3 {
		c.MakeLeader(leader)
		before := statusOf(t, c, leader).Commit
		testutil.WaitFor(t, "a new snapshot", func() bool {
			for node := range 3 {
				for _, path := range []string{"/-/cluster", "/-/log", "/?prefix=&limit=8&stale"} {
					if a := testutil.Retry(t, "GET", c.URL(node, path), ""); a.Status != 200 || !json.Valid([]byte(a.Body)) {
						t.Fatalf("%s on node %d returns %d %s", path, node+1, a.Status, a.Body)
					}
				}
			}
			return statusOf(t, c, leader).SnapshotIndex > before
		})
	}
	w.check(t, c.URL(0, ""))
}

// Browsers and proxies must not store a response. Revalidation is not enough, because a new cluster reuses revisions.
func TestNothingIsCached(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	for _, request := range []string{
		"PUT /cached", "GET /cached", "HEAD /cached", "GET /cached?stale", "DELETE /cached", "GET /cached", "GET /?prefix=c",
		"GET /-/status", "GET /-/cluster", "GET /-/members", "GET /-/leader", "GET /-/healthy", "GET /-/ready", "GET /-/metrics",
	} {
		method, path, _ := strings.Cut(request, " ")
		if a := testutil.Retry(t, method, c.URL(0, path), ""); a.Header.Get("Cache-Control") != "no-store, no-cache, no-transform" {
			t.Errorf("%s: %d, Cache-Control %q", request, a.Status, a.Header.Get("Cache-Control"))
		}
	}
}

// At /, a browser receives a page whose links work, and other clients receive a list of keys.
func TestPageForBrowsers(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Shared(t)
	page := testutil.Do("GET", c.URL(0, "/?authuser=0"), "", "Accept", "text/html,application/xhtml+xml,*/*;q=0.8")
	if page.Status != 200 || page.Header.Get("Content-Type") != "text/html; charset=utf-8" || page.Header.Get("Vary") != "Accept" {
		t.Errorf("a browser received status %d and the type %s", page.Status, page.Header.Get("Content-Type"))
	}
	if got := page.Header.Get("X-Frame-Options"); got != "SAMEORIGIN" {
		t.Errorf("X-Frame-Options is %q, so pages of other sites can show this page in a frame", got)
	}
	if !strings.Contains(page.Body, `<link rel="icon" href="data:`) {
		t.Error("the page contains no icon, so browsers would request /favicon.ico, which is a key")
	}
	links := regexp.MustCompile(`<a href="([^"]*)"`).FindAllStringSubmatch(page.Body, -1)
	for _, link := range links {
		if strings.HasPrefix(link[1], "/") {
			t.Errorf("the link to %s is not relative, so it does not work behind a proxy that adds a path", link[1])
		}
		resp, err := http.Get(c.URL(0, "/"+link[1]))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != 200 {
			t.Errorf("the link to %s returns %d", link[1], resp.StatusCode)
		}
	}
	if len(links) < 9 {
		t.Errorf("the page has only %d links, want at least 9", len(links))
	}
	if got := testutil.Get(t, c.URL(0, "/")); !strings.HasPrefix(got, `{"keys":[`) {
		t.Errorf("curl received %.100q, want a list of keys", got)
	}
}

// The stream contains events for roles, elections, leaders, commits, members and snapshots, all of which
// are documented. It ends when the node stops.
func TestEvents(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3, "--snapshot-entries", "30")
	c.MakeLeader(0)
	before := statusOf(t, c, 1)
	resp, err := http.Get(c.URL(1, "/-/events"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got := resp.Header.Get("Content-Type"); got != "text/event-stream" {
		t.Errorf("the content type of the events is %s", got)
	}
	stream := bufio.NewReader(resp.Body)
	if line, err := stream.ReadString('\n'); err != nil || !strings.HasPrefix(line, ":") {
		t.Errorf("the stream begins with %q, %v; want a comment, which shows immediately that it works", line, err)
	}

	// Node 2 becomes the leader, a member is added, and there are enough writes for a snapshot.
	c.MakeLeader(1)
	addLearner(t, c, "9")
	for i := range 40 {
		testutil.Put(t, c.URL(1, "/a"), strconv.Itoa(i))
	}
	seen := map[string][]string{}
	var commit, term uint64 // the last commit index in an event, and the term in which node 2 became the leader
	kind := ""
	for len(seen["snapshot"]) == 0 || commit < before.Commit+40 {
		line, err := stream.ReadString('\n')
		if err != nil {
			t.Fatalf("after %v: %v", seen, err)
		}
		line = strings.TrimSuffix(line, "\n")
		if name, ok := strings.CutPrefix(line, "event: "); ok {
			kind = name
		}
		data, ok := strings.CutPrefix(line, "data: ")
		if !ok {
			continue
		}
		seen[kind] = append(seen[kind], data)
		var now struct {
			Role         string
			Term, Commit uint64
		}
		if kind == "role" || kind == "commit" {
			if err := json.Unmarshal([]byte(data), &now); err != nil {
				t.Errorf("%s %s: %v", kind, data, err)
			}
		}
		if kind == "commit" {
			if now.Commit <= commit {
				t.Errorf("commit %d after %d", now.Commit, commit)
			}
			commit = now.Commit
		}
		if now.Role == "leader" && term == 0 {
			term = now.Term
		}
	}
	for kind, want := range map[string]string{
		"election":   fmt.Sprintf(`{"candidate":2,"term":%d}`, term),
		"role":       fmt.Sprintf(`{"node":2,"role":"candidate","term":%d} {"node":2,"role":"leader","term":%[1]d}`, term),
		"leader":     fmt.Sprintf(`{"leader":0,"term":%d} {"leader":2,"term":%[1]d}`, term),
		"membership": `{"id":9,"url":"http://127.0.0.1:9","learner":true}`,
		"snapshot":   `{"bytes":`,
	} {
		if got := strings.Join(seen[kind], " "); !strings.Contains(got, want) {
			t.Errorf("the events of type %s are %s, want %s", kind, got, want)
		}
		if !strings.Contains(documentation(t), "`"+kind+"`") {
			t.Errorf("the documentation does not mention the event %s", kind)
		}
	}
	testutil.Do("HEAD", c.URL(1, "/-/events"), "") // must end, because the next request uses the same connection
	if a := testutil.Do("GET", c.URL(1, "/-/healthy"), ""); a.Status != 200 {
		t.Errorf("after HEAD, the health check returns %d %s", a.Status, a.Body)
	}
	c.Nodes[1].Stop()
	if _, err := io.Copy(io.Discard, stream); err != nil && !errors.Is(err, io.EOF) {
		t.Errorf("the stream ended with %v", err)
	}
}

// metrics returns the metrics of a node, by name with labels. It also checks them with Prometheus's linter.
func metrics(t *testing.T, c *Cluster, i int) map[string]float64 {
	t.Helper()
	body := testutil.Get(t, c.URL(i, "/-/metrics"))
	problems, err := promlint.New(strings.NewReader(body)).Lint()
	if err != nil || len(problems) > 0 {
		t.Errorf("%v %v", problems, err)
	}
	all := map[string]float64{}
	for line := range strings.Lines(body) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), " ")
		number, err := strconv.ParseFloat(value, 64)
		if name = strings.TrimPrefix(name, "raftexample_"); ok && err == nil {
			all[name] = number
		}
	}
	return all
}

// All metrics have correct values, and are documented.
func TestMetrics(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3, "--snapshot-entries", "30")
	c.MakeLeader(1)
	for i := range 40 {
		testutil.Put(t, c.URL(1, "/a"), strconv.Itoa(i))
	}
	testutil.Get(t, c.URL(1, "/a"))
	testutil.Get(t, c.URL(1, "/absent"))
	testutil.WaitFor(t, "a snapshot, and all nodes to have all entries", func() bool {
		now := metrics(t, c, 1)
		return now[`snapshots_total{kind="taken"}`] > 0 && now[`peer_lag_entries{peer="1"}`]+now[`peer_lag_entries{peer="3"}`] == 0
	})
	s := statusOf(t, c, 1)
	leader, follower := metrics(t, c, 1), metrics(t, c, 0)
	for name, want := range map[string]float64{
		"term": float64(s.Term), "leader_id": 2, "is_leader": 1,
		"commit_index": float64(s.Commit), "applied_index": float64(s.Applied), "last_index": float64(s.LastIndex),
		`peer_lag_entries{peer="1"}`: 0, `peer_lag_entries{peer="2"}`: 0, `peer_lag_entries{peer="3"}`: 0,
		`proposals_total{outcome="applied"}`: 40, `proposals_total{outcome="unknown"}`: 0, "proposal_commit_seconds_count": 40,
		`http_request_seconds_count{code="404",method="GET"}`: 1,
		`snapshots_total{kind="sent"}`:                        0, `snapshots_total{kind="received"}`: 0, `snapshots_total{kind="failed"}`: 0,
	} {
		if got, ok := leader[name]; !ok || got != want {
			t.Errorf("the leader's %s is %v (%t), want %v", name, got, ok, want)
		}
	}
	for _, name := range []string{
		`http_request_seconds_count{code="204",method="PUT"}`, "wal_fsync_seconds_count", "wal_fsync_seconds_sum",
		"apply_seconds_count", "elections_total", "leader_changes_total",
		`messages_sent_total{type="MsgApp"}`, `messages_received_total{type="MsgAppResp"}`,
		`messages_sent_total{type="MsgHeartbeat"}`, `messages_received_total{type="MsgHeartbeatResp"}`,
	} {
		if leader[name] <= 0 {
			t.Errorf("the leader's %s is %v", name, leader[name])
		}
	}
	_, lag := follower[`peer_lag_entries{peer="2"}`]
	if lag || follower["is_leader"] != 0 || follower["leader_id"] != 2 || follower[`messages_received_total{type="MsgApp"}`] <= 0 {
		t.Errorf("the metrics of a follower are %v", follower)
	}
	for name := range leader {
		name = regexp.MustCompile(`(_bucket|_sum|_count)?(\{.*)?$`).ReplaceAllString(name, "")
		if !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") && !strings.Contains(documentation(t), "`"+name+"`") {
			t.Errorf("the documentation does not mention the metric %s", name)
		}
	}

	c.Nodes[2].Kill()
	for i := range 20 {
		testutil.Put(t, c.URL(1, "/a"), strconv.Itoa(i))
	}
	if lag := metrics(t, c, 1)[`peer_lag_entries{peer="3"}`]; lag < 15 {
		t.Errorf("a crashed peer lags only %v entries, want at least 15", lag)
	}
}
