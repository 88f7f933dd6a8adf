// Compatibility. These tests compare the flags, responses, metrics and events of the running
// program with lists of what was released. docs/compatibility.md explains why.

package e2e

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

var update = flag.Bool("update", false, "rewrite the lists of released features")

// released compares the program's features with a list, which has one feature per line.
func released(t *testing.T, list string, now []string) {
	t.Helper()
	list = "testdata/released/" + list
	text := strings.Join(slices.Compact(slices.Sorted(slices.Values(now))), "\n") + "\n"
	if *update {
		writeFile(t, list, text)
	}
	if diff := cmp.Diff(readFile(t, list), text); diff != "" {
		t.Errorf("the program (+) differs from %s (-); if you intend this change, see README.md beside that list:\n%s", list, diff)
	}
}

// Flags, their defaults, and whether they take a value.
func TestReleasedFlags(t *testing.T) {
	testenv.SkipIfQuick(t)
	help, err := exec.Command(Program(t), "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	var flags []string
	for _, part := range strings.Split(string(help), "\n  -")[1:] {
		first, usage, _ := strings.Cut(part, "\n")
		name, takes, _ := strings.Cut(strings.TrimSpace(first), " ")
		if takes != "" {
			name += " VALUE"
		}
		if value := regexp.MustCompile(`\(default (.*)\)`).FindStringSubmatch(usage); value != nil {
			name += ", or " + value[1]
		}
		flags = append(flags, "--"+name)
	}
	released(t, "flags.txt", flags)
}

// jsonFields lists the fields of a JSON value with their types. It replaces a key that is a number with ID,
// because such an object is a map.
func jsonFields(name string, value any) (list []string) {
	switch v := value.(type) {
	case map[string]any:
		for key, value := range v {
			if strings.Trim(key, "0123456789") == "" {
				key = "ID"
			}
			list = append(list, jsonFields(name+"."+key, value)...)
		}
	case []any:
		for _, value := range v {
			list = append(list, jsonFields(name+"[]", value)...)
		}
	case float64:
		return []string{name + " number"}
	default:
		return []string{fmt.Sprintf("%s %T", name, value)}
	}
	return list
}

// Each route with its methods, and the statuses, headers and fields of the responses.
func TestReleasedAnswers(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	c.MakeLeader(0)
	if a := testutil.Retry(t, "PUT", c.URL(0, "/old"), "v"); a.Status != 204 {
		t.Fatal(a)
	}
	revision := testutil.Retry(t, "GET", c.URL(0, "/old"), "").Header.Get("ETag")
	const nobody = "http://127.0.0.1:9"
	longKey := strings.Repeat("k", 1025)

	var answers []string
	ask := func(request, body string) {
		method, rest, _ := strings.Cut(request, " ")
		path, header, _ := strings.Cut(rest, " ")
		var headers []string
		if name, value, has := strings.Cut(header, ": "); has {
			headers = []string{name, strings.ReplaceAll(value, "REVISION", revision)}
		}
		a := testutil.Do(method, c.URL(0, path), body, headers...)
		request = strings.ReplaceAll(request, longKey, "LONG-KEY")
		answers = append(answers, fmt.Sprintf("%s: %d", request, a.Status))
		for _, name := range []string{"Etag", "Raft-Applied", "Retry-After"} {
			if a.Header.Get(name) != "" {
				answers = append(answers, request+": "+name)
			}
		}
		if kind, _, _ := strings.Cut(a.Header.Get("Content-Type"), ";"); kind != "" {
			answers = append(answers, request+": "+kind)
		}
		for method := range strings.SplitSeq(a.Header.Get("Allow"), ", ") {
			if method != "" {
				answers = append(answers, request+": allows "+method)
			}
		}
		var value any
		if a.Header.Get("Content-Type") == "application/json" {
			if err := json.Unmarshal([]byte(a.Body), &value); err != nil {
				t.Errorf("%s: %v in %s", request, err, a.Body)
			}
			answers = append(answers, jsonFields(request+":", value)...)
		}
	}
	for _, r := range []struct{ request, body string }{
		{"PUT /k", "v"},
		{"PUT /k If-Match: *", "w"},
		{"PUT /old If-Match: REVISION", "w"},
		{"PUT /old If-Match: REVISION", "again"},
		{"PUT /new If-None-Match: *", "v"},
		{"PUT /k If-None-Match: *", "v"},
		{"GET /k", ""},
		{"GET /k?stale", ""},
		{"HEAD /k", ""},
		{"DELETE /k", ""},
		{"DELETE /k", ""},
		{"GET /k", ""},
		{"PATCH /k", ""},
		{"GET /%00", ""},
		{"GET /" + longKey, ""},
		{"PUT /k", strings.Repeat("v", 1<<20+1)},
		{"GET /?limit=1", ""},
		{"GET /?prefix=o&after=a&limit=9&stale", ""},
		{"GET / Accept: text/html", ""},

		{"POST /-/members/8?learner", nobody},
		{"POST /-/members/8?learner", nobody},
		{"POST /-/members/8", ""},
		{"GET /-/status", ""},
		{"GET /-/log", ""},
		{"GET /-/log?after=1&limit=1", ""},
		{"GET /-/cluster", ""},
		{"GET /-/members", ""},
		{"PUT /-/members/8", "http://127.0.0.1:10"},
		{"DELETE /-/members/8", ""},
		{"DELETE /-/members/8", ""},
		{"POST /-/members/8?learner", nobody},
		{"GET /-/status", ""}, // the response now contains the field for removed members

		{"GET /-/leader", ""},
		{"PUT /-/leader", "1"},
		{"PUT /-/leader", "7"},
		{"PUT /-/leader", "x"},
		{"GET /-/healthy", ""},
		{"GET /-/ready", ""},
		{"GET /-/metrics", ""},
		{"HEAD /-/events", ""},
		{"GET /-/nothing", ""},
		{"PATCH /-/status", ""},
		{"PATCH /-/cluster", ""},
		{"PATCH /-/members", ""},
		{"PATCH /-/members/1", ""},
		{"PATCH /-/leader", ""},
		{"PATCH /-/healthy", ""},
		{"PATCH /-/ready", ""},
		{"PATCH /-/metrics", ""},
		{"PATCH /-/events", ""},
		{"PUT /k Origin: http://elsewhere.example", ""},
	} {
		ask(r.request, r.body)
	}
	for _, route := range regexp.MustCompile(`"(/-/[^"{]+)`).FindAllStringSubmatch(readFile(t, "../../httpapi.go")+readFile(t, "../../internal/ops/ops.go"), -1) {
		if !slices.ContainsFunc(answers, func(line string) bool { return strings.Contains(line, " "+route[1]) }) {
			t.Errorf("the program has the route %s, but this test does not send a request to it; add one to the list above", route[1])
		}
	}

	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	testutil.WaitFor(t, "the end of the leader's term", func() bool { return testutil.Do("GET", c.URL(0, "/-/leader"), "").Status == 503 })
	whole := answers
	answers = nil
	for _, request := range []string{"PUT /k", "DELETE /k", "GET /old", "GET /old?stale", "GET /-/leader", "GET /-/ready", "GET /-/healthy", "GET /-/log?limit=1", "DELETE /-/members/2"} {
		ask(request, "")
	}
	for _, line := range answers {
		whole = append(whole, "without a majority: "+line)
	}
	released(t, "answers.txt", whole)
}

// Metrics, with their types and labels.
func TestReleasedMetrics(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	c.MakeLeader(0)
	testutil.Put(t, c.URL(0, "/k"), "v")
	body := testutil.Get(t, c.URL(0, "/-/metrics"))
	kinds := map[string]string{}
	for _, found := range regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(body, -1) {
		kinds[found[1]] = found[2]
	}
	var list []string
	for _, found := range regexp.MustCompile(`(?m)^(\w+?)(_bucket|_sum|_count)?(?:{(.*)})? \S+$`).FindAllStringSubmatch(body, -1) {
		name := found[1]
		if found[2] != "" && kinds[name] == "" {
			name += found[2]
		}
		// The Go and process collectors of Prometheus decide which metrics they export. These two only
		// prove that the collectors are registered.
		if !strings.HasPrefix(name, "raftexample_") && name != "go_goroutines" && name != "process_resident_memory_bytes" {
			continue
		}
		labels := regexp.MustCompile(`,?le="[^"]*"`).ReplaceAllString(found[3], "")
		labels = regexp.MustCompile(`(peer|method|code|version|goversion)="[^"]*"`).ReplaceAllString(labels, "$1")
		list = append(list, strings.TrimSpace(kinds[name]+" "+name+" "+labels))
	}
	released(t, "metrics.txt", list)
}

// Events, with their fields. The test causes them with writes, a snapshot, a new member and an election.
func TestReleasedEvents(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3, "--snapshot-entries", "30")
	c.MakeLeader(0)
	resp, err := http.Get(c.URL(1, "/-/events"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var mu sync.Mutex
	events := map[string]bool{}
	go func() {
		kind := ""
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			if name, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
				kind = name
			}
			data, ok := strings.CutPrefix(lines.Text(), "data: ")
			var value any
			if !ok || json.Unmarshal([]byte(data), &value) != nil {
				continue
			}
			mu.Lock()
			for _, field := range jsonFields(kind+":", value) {
				events[field] = true
			}
			mu.Unlock()
		}
	}()
	for range 40 {
		testutil.Put(t, c.URL(0, "/k"), "v")
	}
	c.AddLearner(0)
	c.MakeLeader(1)
	var fields []string
	testutil.WaitFor(t, "all kinds of events", func() bool {
		mu.Lock()
		defer mu.Unlock()
		fields = slices.Collect(maps.Keys(events))
		return !slices.ContainsFunc([]string{"role:", "election:", "leader:", "commit:", "membership:", "snapshot:"}, func(kind string) bool {
			return !strings.Contains(strings.Join(fields, " "), kind)
		})
	})
	released(t, "events.txt", fields)
}
