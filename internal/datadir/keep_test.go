package datadir

import (
	"errors"
	"log/slog"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"example.com/raftexample/internal/member"
	"example.com/raftexample/raft/vfs"
	"example.com/raftexample/raft/vfs/crashfs"
)

// keeper is a member that runs KeepIdentity.
type keeper struct {
	*Dir
	isDirMissing atomic.Bool
	logged       strings.Builder
}

// startKeeper returns halfway between two looks at member.json.
func startKeeper(t *testing.T, disk vfs.FS, path string) *keeper {
	t.Helper()
	d, err := Open(disk, path)
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	must(t, d.claim(Identity{ID: 1, Cluster: 0xaa}))
	k := &keeper{Dir: d}
	s := &Self{Config: member.Config{ID: 1, Logger: slog.New(slog.NewTextHandler(&k.logged, nil))}, Dir: d}
	go s.KeepIdentity(t.Context(), k.isDirMissing.Load)
	pass(1500 * time.Millisecond)
	return k
}

// pass lets some time pass in a synctest bubble.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A cleaner of old files goes by the access time, which opening a file does not change.
func TestIdentityIsReadRegularly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		var reads atomic.Int64
		disk.Fault = func(op crashfs.Op) error {
			if op.Kind == "ReadAt" && strings.HasSuffix(op.Name, "member.json") {
				reads.Add(1)
			}
			return nil
		}
		k := startKeeper(t, disk, "/data")
		reads.Store(0)
		if pass(time.Minute); reads.Load() != 60 || k.logged.Len() > 0 {
			t.Errorf("in a minute, the member has read the file %d times, and logged %q", reads.Load(), &k.logged)
		}
	})
}

func TestDeletedIdentityIsWrittenWhenTheDiskHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		var isFull atomic.Bool
		disk.Fault = func(op crashfs.Op) error {
			if op.Kind == "Create" && isFull.Load() {
				return syscall.ENOSPC
			}
			return nil
		}
		k := startKeeper(t, disk, "/data")
		isFull.Store(true)
		must(t, errors.Join(disk.Remove(k.file()), disk.SyncDir("/data")))
		if pass(time.Minute); strings.Count(k.logged.String(), "\n") != 1 || !strings.Contains(k.logged.String(), "keep it running") {
			t.Errorf("want one error: %s", &k.logged)
		}
		isFull.Store(false)
		if pass(time.Minute); strings.Count(k.logged.String(), "has written it again") != 1 {
			t.Errorf("want one repair: %s", &k.logged)
		}
		if got := mustOpen(t, disk.Restart(1), "").Identity(); !reflect.DeepEqual(got, k.Identity()) {
			t.Errorf("after a crash, the identity is %+v, want %+v", got, k.Identity())
		}
	})
}

// With this member's identity, another log would pass for its own, and an emptied directory would not start as a new one.
func TestIdentityIsNotWrittenToAnotherDirectory(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("on Windows, a locked file cannot be changed")
	}
	for name, change := range map[string]func(*keeper) error{
		"the directory is replaced":    func(k *keeper) error { return errors.Join(os.RemoveAll(k.path), os.Mkdir(k.path, 0o700)) },
		"a backup is copied over it":   func(k *keeper) error { return os.WriteFile(k.path+"/lock", []byte("another holder"), 0o600) },
		"the log is deleted or copied": func(k *keeper) error { k.isDirMissing.Store(true); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := startKeeper(t, vfs.OS, t.TempDir())
				must(t, os.Remove(k.file()))
				pass(time.Second) // the other program is slow
				must(t, change(k))
				pass(time.Minute)
				if _, err := os.Stat(k.file()); !errors.Is(err, os.ErrNotExist) {
					t.Errorf("member.json was written: %v, %s", err, &k.logged)
				}
			})
		})
	}
}
