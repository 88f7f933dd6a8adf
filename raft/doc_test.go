package raft

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// The first program in the package documentation compiles and runs.
func TestFirstProgram(t *testing.T) {
	testenv.SkipIfQuick(t)
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	var program strings.Builder
	_, rest, _ := strings.Cut(string(doc), "//\tpackage main\n")
	program.WriteString("package main\n")
	for line := range strings.Lines(rest) {
		code, isCode := strings.CutPrefix(line, "//\t")
		if line == "//\n" {
			code = "\n"
		} else if !isCode {
			break
		}
		program.WriteString(code)
	}
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(program.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := testenv.GoCommand(t, "run", file).Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &program)
	}
	for _, line := range []string{"node 1 applies hello\n", "node 2 applies hello\n", "node 3 applies hello\n"} {
		if !strings.Contains(string(out), line) {
			t.Errorf("the program does not print %q, but\n%s", line, out)
		}
	}
}
