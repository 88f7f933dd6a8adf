// Answers to the exercises, right and wrong ones. They test what TestExercises tells readers about theirs. testdata/answers
// has them, and docs/exercises.md the first attempts.

package rafttest

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// answer is a version of a function. What TestExercises says about a wrong one has these lines.
type answer struct{ function, name, output string }

// attempt is what the page has for an exercise.
type attempt struct{ name, file, code, output string }

func readPage(t *testing.T) (all []attempt) {
	t.Helper()
	page, err := os.ReadFile("../../docs/exercises.md")
	if err != nil {
		t.Fatal(err)
	}
	begins := regexp.MustCompile("(?s)\n## \\d+\\. [^\n]*\n\n`(\\w+)` in `raft/([\\w/]+\\.go)`.*?```go\n(.*?)```.*?```text\n(.*?)\n```")
	for i, m := range begins.FindAllStringSubmatch(string(page), -1) {
		all = append(all, attempt{m[1], m[2], m[3], m[4]})
		if i >= len(exercises) || exercises[i].name != m[1] {
			t.Fatalf("exercise %d of the page is %s, but not that of TestExercises", i+1, m[1])
		}
	}
	if len(all) != len(exercises) {
		t.Fatalf("the page has %d exercises, and TestExercises %d", len(all), len(exercises))
	}
	return all
}

// TestAnswers builds one library with all answers, which the environment selects from.
func TestAnswers(t *testing.T) {
	testenv.SkipIfQuick(t)
	page := readPage(t)
	texts := map[string]string{}
	var all []answer
	for _, file := range []string{"raft", "quorum"} {
		path := filepath.Join("testdata/answers", file+".go")
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		text := string(source)
		for _, a := range page {
			if (filepath.Dir(a.file) == "quorum") == (file == "quorum") {
				text += "\n" + strings.Replace(a.code, a.name+"(", a.name+"_page(", 1)
				all = append(all, answer{a.name, a.name + "_page", a.output})
			}
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), path, source, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				function, _, _ := strings.Cut(f.Name.Name, "_")
				all = append(all, answer{function, f.Name.Name, strings.TrimSpace(f.Doc.Text())})
			}
		}
		texts[absolute(t, filepath.Join("..", strings.TrimPrefix(file, "raft"), "answers.go"))] = text
	}
	for _, a := range page {
		path := absolute(t, filepath.Join("..", a.file))
		if texts[path] == "" {
			source, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			texts[path] = string(source)
		}
		texts[path] = withAnswerSwitch(t, texts[path], a.name, all)
	}
	overlay, err := Overlay(t.TempDir(), texts)
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "answers.test")
	if out, err := testenv.GoCommand(t, "test", "-c", "-vet=off", "-overlay="+overlay, "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	for _, a := range all {
		t.Run(a.name, func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command(program, "-test.run=^TestExercises$/^"+a.function+"$")
			cmd.Env = append(os.Environ(), "RAFT_ANSWER="+a.name)
			out, err := cmd.CombinedOutput()
			if failed := new(exec.ExitError); err != nil && !errors.As(err, &failed) {
				t.Fatal(err)
			}
			if (err != nil) != (a.output != "") {
				t.Errorf("failed: %t", err != nil)
			}
			for line := range strings.Lines(a.output) {
				if !strings.Contains(string(out), strings.TrimSpace(line)) {
					t.Errorf("it does not say %q", strings.TrimSpace(line))
				}
			}
			if stories := regexp.MustCompile(`(?m)^\s+nodes \d`).FindAll(out, -1); len(stories) > 1 {
				t.Errorf("it prints %d stories in %d lines, want at most one story", len(stories), strings.Count(string(out), "\n"))
			}
			t.Logf("\n%s", out)
		})
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// withAnswerSwitch returns the source with a function that calls the selected answer, if there is one.
func withAnswerSwitch(t *testing.T, source, function string, all []answer) string {
	t.Helper()
	files := token.NewFileSet()
	parsed, err := parser.ParseFile(files, "", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range parsed.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || f.Name.Name != function {
			continue
		}
		var params []string
		for _, p := range f.Type.Params.List {
			params = append(params, p.Names[0].Name)
		}
		before, after := "return ", ""
		if f.Type.Results == nil {
			before, after = "", "; return"
		}
		cases := ""
		for _, a := range all {
			if a.function == function {
				cases += fmt.Sprintf("case %q: %s%s.%s(%s)%s\n", a.name, before, f.Recv.List[0].Names[0].Name, a.name, strings.Join(params, ", "), after)
			}
		}
		at := files.Position(f.Body.Lbrace).Offset + 1
		return source[:at] + "\nswitch answer {\n" + cases + "}\n" + source[at:]
	}
	t.Fatalf("there is no %s", function)
	return ""
}
