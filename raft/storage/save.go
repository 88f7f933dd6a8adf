// Saving a Ready.
//
//	Figure 2 ("Updated on stable storage") · diss. §3.8
//
// Start at Save, which writes to the log with saveToLog. SaveWhenRoom calls Save through saveIfInPlace, and adds only
// the waiting for a full disk or a missing directory.

package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/vfs"
)

// Save stores a Ready's hard state and entries, and makes its snapshot, if any, the current one. When
// it returns nil, everything that the Ready's messages promise is on disk, so you may send the
// messages.
//
// If the error is [ErrFull], nothing was stored; see [Storage.SaveWhenRoom]. After any other error,
// it is unknown what is on disk, so the member must stop. After a restart, Open determines this.
func (s *Storage) Save(rd raft.Ready) error {
	s.checkFiles()
	marker := rd.Snapshot.Metadata // of a leader's snapshot; ReceiveSnapshot has stored its file
	changed := slices.ContainsFunc(rd.CommittedEntries, isConfChange)

	// A commit index alone need not be durable, because the leader sends it again. But a
	// removed member never votes again. If the other members forgot in a crash that the
	// removal was committed, they could wait forever for the removed member's vote.
	sync := rd.MustSync || changed || marker.Index > 0

	var size int64
	if marker.Index > 0 { // before the log names the snapshot
		var err error
		if size, err = s.files.Size(marker); err != nil {
			return fmt.Errorf("the leader's snapshot at entry %d has no file: call ReceiveSnapshot before you pass its message to the node: %w", marker.Index, err)
		}
	}

	// Everything is in one write, so either all or none of it survives a crash.
	if err := s.saveToLog(rd.HardState, rd.Entries, marker, sync); err != nil {
		return fmt.Errorf("save %d entries: %w", len(rd.Entries), err)
	}
	s.memoryMu.Lock()
	defer s.memoryMu.Unlock()
	if marker.Index > 0 {
		if err := s.memory.ApplySnapshot(pb.Snapshot{Metadata: marker}); err != nil {
			return fmt.Errorf("adopt the leader's snapshot at entry %d: %w", marker.Index, err)
		}
		s.setCurrentSnapshot(marker, size)
		if err := s.compactFiles(marker, 0); err != nil {
			return err
		}
	}
	// Append the entries before updating the commit index. Otherwise, another goroutine could mistake an
	// entry that is about to be replaced for a committed one.
	if err := s.memory.Append(rd.Entries); err != nil {
		return err
	}
	if !raft.IsEmptyHardState(rd.HardState) {
		if err := s.memory.SetHardState(rd.HardState); err != nil {
			return err
		}
		s.committed.Store(rd.Commit)
	}
	if len(rd.Entries) > 0 {
		s.rejected.Store(false)
	}
	if changed && slices.ContainsFunc(rd.CommittedEntries, addsMember) {
		s.memberAdded()
	}
	return nil
}

// saveToLog calls the log's Save, and records what IsHanging and IsDirMissing need.
func (s *Storage) saveToLog(hard pb.HardState, entries []pb.Entry, marker pb.SnapshotMetadata, sync bool) error {
	s.logCall.start()
	defer s.logCall.stop()
	err := s.log.Save(hard, entries, marker, sync)
	s.observeLogError(err)
	return err
}

// SaveWhenRoom is like Save, but waits while the disk is full, or IsDirMissing is true. While it waits, it calls the function
// meanwhile about ten times a second. This function can take snapshots, so that the log can remove files. If
// ctx is done first, SaveWhenRoom returns an error.
//
// On a full disk, SaveWhenRoom also waits until the files that a snapshot has replaced are gone, without calling
// meanwhile or checking ctx. It then calls meanwhile before it retries, so that a due snapshot can claim the room.
func (s *Storage) SaveWhenRoom(ctx context.Context, rd raft.Ready, meanwhile func() error) error {
	err := s.saveIfInPlace(rd)
	if !errors.Is(err, ErrFull) {
		return err
	}
	return s.waitForRoom(ctx, rd, err, meanwhile)
}

// saveIfInPlace is like Save, but returns dirMissingError if the log or the directory was deleted, moved or replaced.
func (s *Storage) saveIfInPlace(rd raft.Ready) error {
	s.checkFiles()
	isMissing := s.IsDirMissing() || !raft.IsEmptySnap(rd.Snapshot) && s.isDirMissingNow() // a leader's snapshot replaces files by name
	if isMissing && !onlyCommits(rd) {                                                     // reads wait until committed entries are applied
		return dirMissingError{}
	}
	if err := s.Save(rd); !errors.Is(err, vfs.ErrUnlinked) {
		return err
	}
	return dirMissingError{}
}

// onlyCommits reports whether a Ready commits stored entries, and Save writes nothing to disk for it.
func onlyCommits(rd raft.Ready) bool {
	writes := rd.MustSync || len(rd.Entries) > 0 || !raft.IsEmptySnap(rd.Snapshot) || slices.ContainsFunc(rd.CommittedEntries, isConfChange)
	return len(rd.CommittedEntries) > 0 && !writes
}
