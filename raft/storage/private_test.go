//go:build unix

package storage

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/raft/wal"
)

// Open makes all files of the storage private, including those that it does not read. It changes no directory and no
// other file, because wal and snap may be mount points, or links to directories that have other uses.
func TestOpenMakesItsFilesPrivate(t *testing.T) {
	testenv.SkipIfQuick(t) // some file systems have no modes
	dir := t.TempDir()
	s, _ := openWithEntries(t, dir)
	must(t, write(t, s, 2))
	s.WriteSnapshot(at(1, 20), textOf("ahead of the log"))
	must(t, (<-s.SnapshotWritten()).Err)
	must(t, s.Close())
	for _, sub := range []string{"wal", "snap"} {
		must(t, os.WriteFile(filepath.Join(dir, sub, "notes"), nil, 0o600))
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil || len(paths) != 9 {
		t.Fatalf("the files are %q, %v; want three segments, the spare, the lock, two snapshots and two notes", paths, err)
	}
	paths = append(paths, dir, filepath.Join(dir, "wal"), filepath.Join(dir, "snap"))
	for _, path := range paths {
		must(t, os.Chmod(path, 0o754))
	}
	for _, readOnly := range []bool{true, false} {
		s, err := Open(dir, Options{Log: wal.Options{SegmentBytes: 4096, ReadOnly: readOnly}, Logger: slog.New(slog.DiscardHandler)})
		must(t, err)
		must(t, s.Close())
		for _, path := range paths {
			info, err := os.Stat(path)
			must(t, err)
			want := fs.FileMode(0o700)
			if readOnly || info.IsDir() || info.Name() == "notes" {
				want = 0o754
			}
			if got := info.Mode().Perm(); got != want {
				t.Errorf("with ReadOnly %v, %s has the mode %v, want %v", readOnly, path, got, want)
			}
		}
	}
}
