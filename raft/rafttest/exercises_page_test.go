// The commands of docs/exercises.md, in a copy of the library.

package rafttest

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// copyLibrary copies what the program that begins exercises needs, without the exercises of this working tree. It
// returns the directory, and a function that runs a command there: that program, or another one.
func copyLibrary(t *testing.T) (dir string, run func(command ...string) (string, error)) {
	t.Helper()
	testenv.SkipIfRace(t) // programs that are built in the copy have no race detector
	dir = t.TempDir()
	for _, name := range []string{"raft", "docs", "internal/testenv"} {
		if err := os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join("../..", name))); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join("../..", name))
		if err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	program := filepath.Join(dir, "exercise.exe")
	run = func(command ...string) (string, error) {
		if command[0] == "exercise" {
			command[0] = program
		}
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "RAFT_LONG=") // or this test would run itself
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := run("go", "build", "-o", program, "./raft/rafttest/testdata/exercise"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if out, err := run("exercise", "end", "all"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	kept, err := fs.Glob(os.DirFS(dir), "raft/rafttest/testdata/exercise/*.yours")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range kept {
		if err := os.Remove(filepath.Join(dir, path)); err != nil {
			t.Fatal(err)
		}
	}
	return dir, run
}

// Readers cannot look up startRead without seeing the answer to its exercise, so the page gives its signature.
func TestPageHasStartReadSignature(t *testing.T) {
	testenv.SkipIfQuick(t)
	for _, path := range []string{"../read.go", "../../docs/exercises.md"} {
		if text, err := os.ReadFile(path); err != nil || !strings.Contains(string(text), "startRead(rd read)") {
			t.Errorf("%s does not contain the signature of startRead; %v", path, err)
		}
	}
}

// Readers lose nothing that they write, even if it is not Go.
func TestExercisesKeepWork(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	dir, run := copyLibrary(t)
	path := filepath.Join(dir, "raft/log.go")
	read := func() string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	exercise := func(verb string, compiles bool) string {
		out, err := run("exercise", verb, "isNewerThan")
		if (err == nil) != compiles {
			t.Fatalf("%s: %v\n%s", verb, err, out)
		}
		return out
	}

	ours := read() + "\n// A change that is not committed.\n"
	write(ours)
	exercise("begin", true)
	begun := read()
	if begun == ours || !strings.Contains(begun, "not committed") || !hasExercise(begun) {
		t.Fatalf("after begin:\n%s", begun)
	}
	const attempt = "return l.last.index > last.index\n}"
	yours := strings.Replace(begun, attempt, "return l.isLater(", 1)
	if yours == begun {
		t.Fatalf("the first attempt is missing:\n%s", begun)
	}
	write(yours)
	if exercise("begin", false); read() != yours {
		t.Errorf("the second begin has changed this:\n%s", read())
	}
	if out := exercise("ours", true); !strings.Contains(out, "// isNewerThan ") || !strings.Contains(ours, out) {
		t.Errorf("our function is %s", out)
	}
	if exercise("end", true); read() != ours {
		t.Errorf("after end:\n%s", read())
	}
	if exercise("end", true); read() != ours {
		t.Errorf("after the second end:\n%s", read())
	}
	if exercise("begin", false); read() != yours {
		t.Errorf("begin does not restore the reader's version:\n%s", read())
	}
	write(strings.Replace(yours, "// Exercise isNewerThan: yours ends here.\n", "", 1))
	before := read()
	if out := exercise("end", false); read() != before || !strings.Contains(out, "put these back") {
		t.Errorf("without a mark: %s\n%s", out, read())
	}
}

// The commands of the page do what it says. The last one tests a library with answers that are right, but not ours.
func TestExercisesPage(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	page := readPage(t)
	dir, run := copyLibrary(t)
	text, err := os.ReadFile("../../docs/exercises.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`(?m)^    (go .*)$`).FindAllStringSubmatch(string(text), -1)
	if len(commands) != 6 {
		t.Errorf("the page has %d commands", len(commands))
	}
	for _, c := range commands {
		isFirstAttempt := strings.Contains(c[1], "TestExercises")
		if c[1] == "go test ./raft" {
			putRightAnswers(t, dir)
			if out, err := run("exercise", "begin", "all"); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		}
		out, err := run(strings.Fields(c[1])...)
		if (err != nil) != isFirstAttempt {
			t.Errorf("%s: %v\n%s", c[1], err, out)
		}
		if !isFirstAttempt {
			continue
		}
		if line, _, _ := strings.Cut(page[0].output, "\n"); !strings.Contains(out, line) {
			t.Errorf("%s does not say %q:\n%s", c[1], line, out)
		}
		// A rule whose text is gone is skipped.
		if out, err := run("go", "test", "./raft/rafttest", "-run=TestBrokenRules/Compare_terms", "-without", "-v"); err != nil || !strings.Contains(out, "--- SKIP") {
			t.Errorf("%v\n%s", err, out)
		}
	}

	// All answers are right now. If another one is wrong, the reader learns where to look.
	_, ended := run("exercise", "end", "VoteResult")
	removed := os.Remove(filepath.Join(dir, "raft/rafttest/testdata/exercise/VoteResult.yours"))
	_, begun := run("exercise", "begin", "VoteResult") // with the first attempt
	if err := errors.Join(ended, removed, begun); err != nil {
		t.Fatal(err)
	}
	if out, _ := run("go", "test", "./raft/rafttest", "-run=TestExercises/canVote"); !strings.Contains(out, "Test first: VoteResult\n") {
		t.Errorf("the cause is missing:\n%s", out)
	}
}

// putRightAnswers makes the right answers the reader's last versions.
func putRightAnswers(t *testing.T, dir string) {
	t.Helper()
	right := regexp.MustCompile(`(?ms)^func \([^)]*\) (\w+)_right\(.*?^}\n`)
	put := 0
	for _, file := range []string{"raft.go", "quorum.go"} {
		text, err := os.ReadFile(filepath.Join("testdata/answers", file))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range right.FindAllStringSubmatch(string(text), -1) {
			path := filepath.Join(dir, "raft/rafttest/testdata/exercise", m[1]+".yours")
			if err := os.WriteFile(path, []byte(strings.Replace(m[0], "_right(", "(", 1)), 0o600); err != nil {
				t.Fatal(err)
			}
			put++
		}
	}
	if put != len(exercises) {
		t.Fatalf("%d right answers", put)
	}
}
