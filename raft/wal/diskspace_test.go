// Full disks. Start at TestFullDisk.

package wal

import (
	"errors"
	"math"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/vfs/crashfs"
)

// smallDisk is a disk that reports its free space.
type smallDisk struct {
	*crashfs.FS
	free int64
}

func (d *smallDisk) Room(string) (free, total int64, err error) { return d.free, 1 << 30, nil }

// Creating the next segment fails at different steps. Save then stores nothing, but the log still has
// room for a snapshot marker. The same Save succeeds when there is room, even after a restart.
func TestFullDisk(t *testing.T) {
	for _, kind := range []string{"Create", "Preallocate", "WriteAt", "Sync"} {
		for _, restart := range []bool{false, true} {
			t.Run(kind, func(t *testing.T) {
				full := false
				disk := crashfs.New()
				disk.Fault = func(op crashfs.Op) error {
					if full && op.Kind == kind && strings.HasSuffix(op.Name, spareName) {
						return syscall.ENOSPC
					}
					return nil
				}
				o := Options{FS: disk, SegmentBytes: 1 << 16, Inline: true}
				w, _ := mustOpen(t, "/wal", o)
				mustSave(t, w, pb.HardState{Term: 1}, entries(1, 1, 5), pb.SnapshotMetadata{})
				mustClose(t, w)
				w, _ = mustOpen(t, "/wal", o) // the simulated disk no longer treats the segment as the spare file
				full = true
				large := pb.Entry{Term: 1, Index: 6, Data: make([]byte, 1<<16)}
				save := func() error {
					return w.Save(pb.HardState{Term: 1, Commit: 6}, []pb.Entry{large}, pb.SnapshotMetadata{}, true)
				}
				for range 3 {
					if err := save(); !errors.Is(err, ErrFull) || !errors.Is(err, syscall.ENOSPC) {
						t.Fatalf("Save on a full disk: %v", err)
					}
				}
				mustSave(t, w, pb.HardState{}, nil, pb.SnapshotMetadata{Index: 3, Term: 1})
				if restart {
					mustClose(t, w)
					var rec Recovery
					w, rec = mustOpen(t, "/wal", o)
					if len(rec.Entries) != 2 || rec.Snapshot.Index != 3 || rec.HardState.Commit > 5 {
						t.Errorf("recovered after a restart: %+v", rec)
					}
				}
				full = false
				if err := save(); err != nil {
					t.Fatalf("Save after there is room again: %v", err)
				}
				mustClose(t, w)
				w, rec := mustOpen(t, "/wal", o)
				mustClose(t, w)
				if len(rec.Entries) != 3 || rec.HardState.Commit != 6 {
					t.Errorf("at the end: %d entries, %v", len(rec.Entries), rec.HardState)
				}
			})
		}
	}
}

// On a disk with little room, segments are smaller, and the log does not use the reserve.
func TestSegmentsOnASmallDisk(t *testing.T) {
	for _, tt := range []struct {
		name                string
		free, reserve, size int64 // a size of 0 means ErrFull
	}{
		{"much room", 1 << 30, 0, DefaultSegmentBytes},
		{"much room, but most of it reserved", 1 << 30, 1<<30 - 20<<20, 5 << 20},
		{"little room", 20 << 20, 0, 5 << 20},
		{"hardly any", 2 << 20, 0, 1 << 20},
		{"none", 1<<20 - 1, 0, 0},
		{"less than the reserve", 20 << 20, 21 << 20, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			disk := &smallDisk{crashfs.New(), tt.free}
			w, _, err := Open("/wal", Options{FS: disk, Inline: true, Reserve: func() int64 { return tt.reserve }})
			if tt.size == 0 {
				if !errors.Is(err, ErrFull) {
					t.Errorf("Open returned %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if w.size != tt.size {
				t.Errorf("the first segment has %d bytes, want %d", w.size, tt.size)
			}
			mustClose(t, w)
		})
	}
}

// A snapshot that is being written lowers both the free space and the reserve. This gives the log no room.
func TestShrinkingReserveGivesNoRoom(t *testing.T) {
	disk := &smallDisk{crashfs.New(), 20 << 20}
	reserve := func() int64 {
		disk.free -= 2 << 20 // the snapshot has just written this much, and still needs all the rest
		return disk.free
	}
	if _, _, err := Open("/wal", Options{FS: disk, Inline: true, Reserve: reserve}); !errors.Is(err, ErrFull) {
		t.Errorf("Open returned %v, want ErrFull", err)
	}
}

// The file for the next segment already exists when the log is opened. Its blocks are reserved, so
// the log can use it, although the disk is full by now.
func TestSpareSurvivesARestart(t *testing.T) {
	disk := &smallDisk{crashfs.New(), 1 << 30}
	o := Options{FS: disk, SegmentBytes: 1 << 20}
	w, _ := mustOpen(t, "/wal", o)
	mustClose(t, w) // waits for the spare file
	disk.free = 0
	w, _ = mustOpen(t, "/wal", o)
	for i := range uint64(3) { // two entries fit
		err := w.Save(pb.HardState{Term: 1}, []pb.Entry{{Term: 1, Index: i + 1, Data: make([]byte, 900<<10)}}, pb.SnapshotMetadata{}, true)
		if errors.Is(err, ErrFull) != (i == 2) {
			t.Errorf("entry %d: %v", i+1, err)
		}
	}
	mustClose(t, w)
}

// A missing spare file is created with the first entries, and not by Open, because Reserve returns 0 until the
// program has loaded its state.
func TestMissingSpareLeavesTheReserve(t *testing.T) {
	for _, tt := range []struct {
		name     string
		reserve  int64
		hasSpare bool
	}{{"room for both", 1 << 20, true}, {"room only for the reserve", 10 << 20, false}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk, reserve := &smallDisk{crashfs.New(), 10 << 20}, int64(0)
				o := Options{FS: disk, SegmentBytes: 1 << 16, Reserve: func() int64 { return reserve }}
				w, _ := mustOpen(t, "/wal", o)
				mustClose(t, w)
				if err := disk.Remove("/wal/spare"); err != nil {
					t.Fatal(err)
				}
				w, _ = mustOpen(t, "/wal", o)
				mustSave(t, w, pb.HardState{Term: 1}, nil, pb.SnapshotMetadata{})
				synctest.Wait() // a spare file is created in the background
				reserve = tt.reserve
				mustSave(t, w, pb.HardState{}, entries(1, 1, 1), pb.SnapshotMetadata{})
				mustClose(t, w)
				if names, err := disk.List("/wal"); err != nil || slices.Contains(names, spareName) != tt.hasSpare {
					t.Errorf("the files are %v, %v; want a spare file: %t", names, err, tt.hasSpare)
				}
			})
		})
	}
}

// Open reserves the blocks of an existing spare file again, because a copy may have lost them. Without Reserve, Open also creates a
// missing spare file. So another program cannot take this room while no entries arrive.
func TestOpenPreparesTheSpare(t *testing.T) {
	for name, reserve := range map[string]func() int64{"existing": func() int64 { return 0 }, "missing": nil} {
		disk, prepared := crashfs.New(), false
		o := Options{FS: disk, SegmentBytes: 1 << 16, Reserve: reserve}
		w, _ := mustOpen(t, "/wal", o)
		mustClose(t, w)
		if name == "missing" {
			if err := disk.Remove("/wal/spare"); err != nil {
				t.Fatal(err)
			}
		}
		disk.Fault = func(op crashfs.Op) error {
			if op.Kind == "Preallocate" && strings.HasSuffix(op.Name, spareName) {
				prepared = true
			}
			return nil
		}
		w, _ = mustOpen(t, "/wal", o)
		mustClose(t, w) // waits for the spare file
		if !prepared {
			t.Errorf("Open does not prepare the %s spare file", name)
		}
	}
}

// The system reports the free space of a real disk.
func TestFreeSpaceOfRealDisk(t *testing.T) {
	w, _ := mustOpen(t, filepath.Join(t.TempDir(), "wal"), Options{Inline: true})
	defer mustClose(t, w)
	free, total := w.Room()
	isKnown := runtime.GOOS == "linux" || runtime.GOOS == "darwin" || runtime.GOOS == "windows"
	if isKnown && (free <= 0 || free >= total || total == math.MaxInt64) {
		t.Errorf("%d of %d bytes are free", free, total)
	}
}
