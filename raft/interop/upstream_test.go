// The tests of etcd's library, and etcd itself, run with our library.
//
// Their sources are copied from the module cache to a temporary directory, with changed
// import paths.

package interop

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// scenarioTest runs etcd's scenario scripts. It ignores log lines, because their text may differ.
const scenarioTest = `package raft_test

import (
	"regexp"
	"testing"

	"github.com/cockroachdb/datadriven"

	"example.com/raftexample/raft"
	"example.com/raftexample/raft/rafttest"
)

var log = regexp.MustCompile("(?m)^ *(> *)?(DEBUG|INFO|WARN|ERROR) .*\n")

func withoutLog(text string) string {
	if text = log.ReplaceAllString(text, ""); text == "" {
		return "ok\n" // a command without output prints this
	}
	return text
}

func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		env := rafttest.NewInteractionEnv(&rafttest.InteractionOpts{SetRandomizedElectionTimeout: raft.SetElectionTimeout})
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			d.Expected = withoutLog(d.Expected)
			return withoutLog(env.Handle(t, *d))
		})
	})
}
`

// The tests need two unexported names.
const (
	electionTimeout = `package raft

// SetElectionTimeout replaces a node's random election timeout.
func SetElectionTimeout(rn *RawNode, ticks int) { rn.raft.randomizedElection = ticks }
`
	ackIndexer = `package quorum

type mapAckIndexer map[uint64]Index

func (m mapAckIndexer) AckedIndex(id uint64) (Index, bool) { index, ok := m[id]; return index, ok }
`
)

// sourceOf returns the directory with a module's source. It downloads the module if necessary.
func sourceOf(t *testing.T, module string) string {
	t.Helper()
	var found struct{ Dir string }
	if err := json.Unmarshal([]byte(command(t, t.TempDir(), "go", "mod", "download", "-json", module)), &found); err != nil {
		t.Fatal(err)
	}
	return found.Dir
}

// copyUpstream copies the wanted files in a directory tree, and changes their imports.
func copyUpstream(t *testing.T, to, from string, wanted func(path string) bool) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(from), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !wanted(path) {
			return err
		}
		text := readFile(t, filepath.Join(from, path))
		if filepath.Ext(path) == ".go" {
			text = strings.ReplaceAll(text, `"`+Etcd, `"`+Ours)
		}
		target := filepath.Join(to, path)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		return os.WriteFile(target, []byte(text), 0o644)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func everything(string) bool    { return true }
func isTest(path string) bool   { return strings.HasSuffix(path, "_test.go") }
func isSource(path string) bool { return filepath.Base(path) == path && !isTest(path) }
func ofTests(path string) bool  { return isTest(path) || strings.HasPrefix(path, "testdata/") }

// Our library passes etcd's scenario scripts, which compare every message, and the tests of
// etcd's smaller packages.
func TestUpstreamSuite(t *testing.T) {
	t.Parallel()
	dir, theirs := t.TempDir(), sourceOf(t, "go.etcd.io/raft/v3@v3.6.0")
	ours := filepath.Join(dir, "raft")
	for _, pkg := range Packages {
		copyUpstream(t, ours+pkg, ".."+pkg, isSource)
		if pkg != "" {
			copyUpstream(t, ours+pkg, theirs+pkg, ofTests)
		}
	}
	copyUpstream(t, ours+"/rafttest", theirs+"/rafttest", everything)
	copyUpstream(t, ours+"/testdata", theirs+"/testdata", everything)
	writeFile(t, ours+"/scenario_test.go", scenarioTest)
	writeFile(t, ours+"/timeout_test.go", electionTimeout)
	writeFile(t, ours+"/quorum/indexer_test.go", ackIndexer)

	writeFile(t, dir+"/go.mod", readFile(t, "../../go.mod")+"require github.com/stretchr/testify v1.12.1\n")
	writeFile(t, dir+"/go.sum", readFile(t, "../../go.sum")+readFile(t, theirs+"/go.sum"))
	out := command(t, dir, "go", "test", "-mod=mod", "-v", "./...")
	if n := strings.Count(out, "--- PASS: TestScenarios/"); n != 28 {
		t.Errorf("only %d of 28 scenarios passed:\n%s", n, out)
	}
}

// etcd's raftexample and server pass their own tests with our library. This takes some
// minutes, and downloads etcd's dependencies.
func TestEtcdRunsOnOurs(t *testing.T) {
	testenv.SkipIfQuick(t)
	dir := t.TempDir()
	copyUpstream(t, dir, sourceOf(t, "go.etcd.io/etcd/server/v3@v3.6.18"), everything)
	copyUpstream(t, dir+"/raftexample", sourceOf(t, "go.etcd.io/etcd/v3@v3.6.8")+"/contrib/raftexample", everything)

	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	edit := []string{
		"mod", "edit", "-go=1.27.0", "-toolchain=none", "-droprequire=" + Etcd,
		"-require=example.com/raftexample@v0.0.0", "-replace=example.com/raftexample=" + root,
	}
	for _, beside := range []string{"api", "client/pkg", "client", "pkg"} { // not in this module's source
		edit = append(edit, "-dropreplace=go.etcd.io/etcd/"+beside+"/v3")
	}
	command(t, dir, "go", edit...)
	command(t, dir, "go", "mod", "tidy")

	if deps := command(t, dir, "go", "list", "-deps", "-test", "./..."); strings.Contains(deps, Etcd) || !strings.Contains(deps, Ours) {
		t.Errorf("etcd still depends on its own library:\n%s", deps)
	}
	command(t, dir, "go", "build", "./...")
	// The other tests in storage do not use Raft, and those of storage/mvcc fail on a slow disk.
	t.Log(command(t, dir, "go", "test", "-vet=off", "-p=2",
		"./raftexample", "./etcdserver/...", "./storage/schema", "./storage/wal/...", "./verify/..."))
}
