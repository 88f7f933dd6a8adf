// Package e2e tests the program as its users run it, with processes, flags, signals, HTTP requests and data
// directories. The tests do not depend on the code of the program.
//
//	func TestLeaderCrashes(t *testing.T) {
//		c := Start(t, 3)
//		testutil.Put(t, c.URL(0, "/k"), "v")
//		c.Nodes[c.Leader()].Kill()
//		…
//	}
//
// A file's name begins with its subject:
//
//   - node: the API, the command line, the limits, and the faults that a cluster tolerates
//   - ops: the operators' procedures, such as membership changes, backups, moves and upgrades
//   - example: the minimal program, the counter, and the services from docs/build.md
//   - page: the live page
//   - manual: the commands in the documentation
//   - harness: the processes, clusters and networks that the tests share
//
// A test that measures time, or in which no request may fail, does not call t.Parallel, so that it has the machine to itself.
package e2e

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"example.com/raftexample/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(runAll(m)) }

func runAll(m *testing.M) int {
	flag.Parse()
	if runtime.GOOS == "windows" {
		fmt.Println("skipped, because these tests need the signals and the shell of Unix")
		return 0
	}
	err := raiseParallelism()
	if err == nil {
		programDir, err = os.MkdirTemp("", "raftexample-test")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(programDir)
	code := m.Run()
	if shared.suite.end(code != 0) {
		return max(code, 1)
	}
	return code
}

// programDir is the directory for the programs that the tests build.
var programDir string

// Program returns the path of the program. The first call builds it, with the race detector if the tests run
// with it. The variable RAFT_PROGRAM can name another program, for example an older version.
func Program(t testing.TB) string {
	t.Helper()
	path, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var build = sync.OnceValues(func() (path string, err error) {
	if path := os.Getenv("RAFT_PROGRAM"); path != "" {
		return path, nil
	}
	gomod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	top := filepath.Dir(strings.TrimSpace(string(gomod)))
	if err := trackSources(top); err != nil {
		return "", err
	}
	path = filepath.Join(programDir, "raftexample")
	args := []string{"build", "-buildvcs=false", "-o", path} // git rejects a clone that another user owns
	if testenv.Race() {
		args = append(args, "-race")
	}
	cmd := exec.Command("go", append(args, ".")...)
	cmd.Dir = top
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, nil
})

// trackSources lists all directories of the module. Otherwise, "go test" could return a cached result after a
// change, because it tracks only the files and directories that the test itself reads, not the files that "go
// build" reads.
func trackSources(top string) error {
	return filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != top && strings.HasPrefix(d.Name(), ".") {
			return filepath.SkipDir
		}
		return err
	})
}

// raiseParallelism runs more tests in parallel than there are processors, because tests of a cluster mostly wait. It
// changes nothing if -parallel is set.
func raiseParallelism() error {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if given {
		return nil
	}
	n := max(8, runtime.GOMAXPROCS(0))
	if testenv.Race() {
		n = 2 * runtime.GOMAXPROCS(0) // because the race detector needs much CPU time
	}
	return flag.Set("test.parallel", strconv.Itoa(n))
}
