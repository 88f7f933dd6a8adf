// The shared cluster, for tests that do not change the state of nodes or the membership.

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// Shared returns a running cluster of three nodes. All tests share this cluster, so that not every test has
// to start a cluster. A test can write keys that no other test uses. A test that stops nodes or changes
// members must start its own cluster.
func Shared(t testing.TB) *Cluster {
	t.Helper()
	Program(t) // if it does not build, each test fails with the reason
	shared.once.Do(func() {
		s := &suite{TB: t}
		shared.suite, shared.cluster = s, New(s, 3)
		shared.cluster.Start()
	})
	return &Cluster{Nodes: shared.cluster.Nodes, t: t}
}

var shared struct {
	once    sync.Once
	suite   *suite
	cluster *Cluster
}

// suite is the testing.TB of the shared cluster. Its cleanups run after all tests, not after the first
// test.
type suite struct {
	testing.TB // the first test that called Shared
	cleanups   []func()
	failed     bool
}

func (s *suite) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }
func (s *suite) Failed() bool     { return s.failed }
func (s *suite) TempDir() string  { return filepath.Join(programDir, "shared") }

func (s *suite) Logf(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

func (s *suite) Errorf(format string, args ...any) { s.failed = true; s.Logf(format, args...) }

// end stops the shared cluster, if there is one, and reports whether anything has failed. TestMain calls it after the last test.
func (s *suite) end(failed bool) bool {
	if s == nil {
		return failed
	}
	s.failed = failed
	for _, f := range s.cleanups {
		f()
	}
	return s.failed
}
