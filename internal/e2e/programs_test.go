// Programs that were built on an earlier release, and are upgraded as the manual explains.

package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// forEachManual runs a test for each release whose programs the changelog covers. It passes a clone, and its docs/build.md.
func forEachManual(t *testing.T, test func(t *testing.T, clone, page string)) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	for _, release := range releases[1:] {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			clone := checkOut(t, release)
			runScript(t, clone, "git init -q && git add -A && git commit -qm Release")
			test(t, clone, readFile(t, filepath.Join(clone, "docs/build.md")))
		})
	}
}

// updateClone commits the present files in a clone of a release.
func updateClone(t *testing.T, clone string) {
	t.Helper()
	runScript(t, clone, `git rm -rq . && cp -R "$0"/. . && git add -A && git commit -qm Update`, copyRepository(t))
}

// A release's examples compile with the present library, also in a module of their own.
func TestReleasedProgramsKeepWorking(t *testing.T) {
	forEachManual(t, func(t *testing.T, clone, page string) {
		runScript(t, clone, block(t, page, "mkdir ../counter"))
		minimal := readFile(t, filepath.Join(clone, "docs/minimal/main.go"))
		updateClone(t, clone)
		runBlock(t, "go mod tidy", filepath.Join(clone, "../counter"))
		writeFile(t, filepath.Join(clone, "docs/minimal/main.go"), minimal)
		buildIn(t, filepath.Join(clone, "docs/minimal"))
	})
}

// ownChanges are the lines that a service has added to the program's files, each before another line.
var ownChanges = []struct{ file, line, before string }{
	{"httpapi.go", `	r.HandleFunc("/greeting", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(<-greetings)) })`, "	keys := "},
	{"main.go", "	go greet()", "	clientServer := "},
	{"kvstore.go", "func greet() {\n\tfor {\n\t\tgreetings <- \"hello\"\n\t}\n}\n\nvar greetings = make(chan string)\n", "type kvStore struct"},
}

// addOwnChanges adds those of ownChanges that a service lacks.
func addOwnChanges(t *testing.T, dir string) {
	t.Helper()
	for _, c := range ownChanges {
		if text := readFile(t, filepath.Join(dir, c.file)); !strings.Contains(text, c.line) {
			writeFile(t, filepath.Join(dir, c.file), strings.Replace(text, c.before, c.line+"\n"+c.before, 1))
		}
	}
}

// A service from a release's recipe keeps its route, its goroutine, its state machine, its test and its data.
func TestReleasedServiceKeepsItsChanges(t *testing.T) {
	forEachManual(t, func(t *testing.T, clone, page string) {
		firstStep, _, _ := strings.Cut(page, "**2.")
		runScript(t, clone, block(t, firstStep, ""))
		dir := filepath.Join(clone, "../scores")
		followRecipe(t, dir, page)
		runScript(t, dir, block(t, page, "rm *_test.go"))
		addOwnChanges(t, dir)
		const ownTest = "package main\n\n// The service's own tests.\n"
		writeFile(t, filepath.Join(dir, "scores_test.go"), ownTest)

		c := New(t, 1)
		n := c.Nodes[0]
		n.Program, n.Dir = buildIn(t, dir), filepath.Join(dir, "raftexample-1")
		n.Start("--snapshot-entries", "1")
		testutil.Retry(t, "PUT", c.URL(0, "/in-snapshot"), "1")
		written := statusOf(t, c, 0).Commit
		testutil.WaitFor(t, "a snapshot", func() bool { return statusOf(t, c, 0).SnapshotIndex >= written })
		n.Stop()
		n.Start()
		testutil.Retry(t, "PUT", c.URL(0, "/in-log"), "2")
		n.Stop()

		updateClone(t, clone)
		runScript(t, dir, "git add scores_test.go")
		runScript(t, dir, strings.TrimSpace(block(t, documentation(t), "git commit -a"))+" || git rev-parse MERGE_HEAD") // conflicts are expected
		conflicts := strings.Fields(runScript(t, dir, block(t, documentation(t), "git rev-parse")))
		for _, change := range ownChanges {
			if !strings.Contains(readFile(t, filepath.Join(dir, change.file)), change.line) {
				t.Fatalf("the merge has dropped a change to %s", change.file)
			}
		}
		resolveConflicts(t, dir, conflicts)
		runBlock(t, "find . -name '*.go' -o", dir)
		if got := readFile(t, filepath.Join(dir, "scores_test.go")); got != ownTest {
			t.Errorf("the service's own test is now %q", got)
		}

		n.Program = buildIn(t, dir)
		n.Start()
		for path, want := range map[string]string{"/": `{"/in-log":2,"/in-snapshot":1}` + "\n", "/greeting": "hello"} {
			if got := testutil.Get(t, c.URL(0, path)); got != want {
				t.Errorf("after the upgrade, %s returns %s, want %s", path, got, want)
			}
		}
	})
}

// resolveConflicts takes the new version of each file, and repeats the recipe's changes and the service's own.
func resolveConflicts(t *testing.T, dir string, files []string) {
	t.Helper()
	for _, file := range files {
		if file != "httpapi.go" && file != "main.go" {
			t.Fatalf("%s has a conflict, although the service has not changed it", file)
		}
		runScript(t, dir, `git checkout --theirs "$0"`, file)
		if file == "httpapi.go" {
			removeHandlers(t, dir, readFile(t, "../../docs/build.md"))
		}
	}
	addOwnChanges(t, dir)
}
