// The unstable tail: which entries it contains, and which were handed out.
//
//	diss. §10.2.1

package raft

import (
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/google/go-cmp/cmp"

	pb "example.com/raftexample/raft/raftpb"
)

// Entries that were handed out do not change. After a conflict, the new entries are stored in
// another array.
func TestHandedOutEntriesDoNotChange(t *testing.T) {
	u := unstable{offset: 1, inProgress: 1, logger: discardLogger}
	u.truncateAndAppend(1, []pb.Entry{{Term: 1, Index: 1}, {Term: 1, Index: 2}, {Term: 1, Index: 3}})
	handedOut := u.nextEntries()
	before := slices.Clone(handedOut)
	u.acceptInProgress()
	u.truncateAndAppend(2, []pb.Entry{{Term: 2, Index: 2}, {Term: 2, Index: 3}})
	for i := range before {
		if handedOut[i].Term != before[i].Term {
			t.Errorf("entry %d that was handed out now has term %d", before[i].Index, handedOut[i].Term)
		}
	}
	if next := u.nextEntries(); len(next) != 2 || next[0].Term != 2 {
		t.Errorf("the next entries are %v", next)
	}
}

// New entries follow the existing entries, or replace them from a given index on. Entries that stay
// are not handed out again.
func TestTailIsExtended(t *testing.T) {
	for _, tt := range []struct {
		name   string
		first  uint64
		offset uint64
		terms  []uint64 // in the tail afterwards; before, it had entries 5 to 7 of term 1
		next   uint64   // the first to be handed out
	}{
		{"after it", 8, 5, []uint64{1, 1, 1, 2, 2}, 8},
		{"replacing its end", 7, 5, []uint64{1, 1, 2, 2}, 7},
		{"replacing entries that were handed out", 6, 5, []uint64{1, 2, 2}, 6},
		{"replacing all of it", 5, 5, []uint64{2, 2}, 5},
		{"replacing all of it, and some entries in storage", 3, 3, []uint64{2, 2}, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			u := unstable{offset: 5, inProgress: 5, logger: discardLogger}
			u.truncateAndAppend(5, entriesFrom(5, 1, 1))
			u.acceptInProgress()
			u.truncateAndAppend(7, entriesFrom(7, 1))
			u.acceptInProgress()
			got := u.truncateAndAppend(tt.first, entriesFrom(tt.first, 2, 2))
			if diff := cmp.Diff(entriesFrom(tt.first, 2, 2), got); diff != "" {
				t.Error(diff)
			}
			if diff := cmp.Diff(entriesFrom(tt.offset, tt.terms...), u.entries); diff != "" || u.offset != tt.offset {
				t.Errorf("offset %d, %s", u.offset, diff)
			}
			if next := u.nextEntries(); len(next) == 0 || next[0].Index != tt.next {
				t.Errorf("the next entries are %v, want those from %d", next, tt.next)
			}
		})
	}
	mustPanic(t, "a gap", func() {
		u := unstable{offset: 5, inProgress: 5, logger: discardLogger}
		u.truncateAndAppend(6, entriesFrom(6, 1))
	})
}

// Stored entries leave the tail, up to the entry that was reported. If another entry has
// replaced the reported one, no entries leave the tail.
func TestStoredEntriesLeaveTheTail(t *testing.T) {
	for _, tt := range []struct {
		name   string
		stored entryID
		offset uint64
	}{
		{"some", entryID{term: 1, index: 6}, 7},
		{"all", entryID{term: 2, index: 7}, 8},
		{"a replaced entry", entryID{term: 1, index: 7}, 5},
		{"an entry before the tail", entryID{term: 1, index: 4}, 5},
		{"an entry after the tail", entryID{term: 2, index: 8}, 5},
	} {
		u := unstable{offset: 5, inProgress: 5, logger: discardLogger}
		u.truncateAndAppend(5, entriesFrom(5, 1, 1, 2))
		u.acceptInProgress()
		u.stableTo(tt.stored)
		if u.offset != tt.offset || u.end() != 8 || len(u.entries) > 0 && u.entries[0].Index != tt.offset {
			t.Errorf("%s: offset %d, %v", tt.name, u.offset, u.entries)
		}
		if len(u.nextEntries()) > 0 {
			t.Errorf("%s: handed out again: %v", tt.name, u.nextEntries())
		}
	}

	u := unstable{offset: 5, inProgress: 5, logger: discardLogger}
	u.restore(snapshotAt(3, 9, 1))
	u.stableTo(entryID{term: 3, index: 9}) // the index of the snapshot is not in the tail
	if u.offset != 10 || !u.hasPendingSnapshot() {
		t.Errorf("offset %d, awaits a snapshot: %t", u.offset, u.hasPendingSnapshot())
	}
}

// If a long tail moved to a new array after each stored MiB, storing it would take quadratic time.
func TestLongTailMovesRarely(t *testing.T) {
	u := unstable{offset: 1, inProgress: 1, logger: discardLogger}
	const n = 10_000
	u.truncateAndAppend(1, slices.Repeat([]pb.Entry{{Term: 1, Data: make([]byte, 64<<10)}}, n))
	copied := 0
	for i := range uint64(n - 1) {
		next := &u.entries[1]
		if u.stableTo(entryID{term: 1, index: i + 1}); &u.entries[0] != next {
			copied += len(u.entries)
		}
	}
	if copied > 64*n { // one for each KiB of payload
		t.Errorf("the tail has copied %d entries to store %d", copied, n)
	}
}

// The tail may contain many megabytes for a short time. When its entries are stored, their memory
// can be freed, whether or not the tail is empty, and slices that were handed out stay valid.
func TestStoredEntriesAreFreed(t *testing.T) {
	for name, left := range map[string]uint64{"all are stored": 0, "one entry is left": 1} {
		u := unstable{offset: 1, inProgress: 1, logger: discardLogger}
		var stored []weak.Pointer[byte]
		for i := range uint64(100) {
			data := make([]byte, 64<<10)
			if i < 100-left {
				stored = append(stored, weak.Make(&data[0]))
			}
			u.truncateAndAppend(i+1, []pb.Entry{{Term: 1, Index: i + 1, Data: data}})
		}
		handedOut := u.nextEntries()
		u.acceptInProgress()
		for i := range 100 - left { // the entries leave the tail one by one
			u.stableTo(entryID{term: 1, index: i + 1})
		}
		if len(handedOut) != 100 || slices.ContainsFunc(handedOut, func(e pb.Entry) bool { return e.Data == nil }) {
			t.Errorf("%s: entries that were handed out changed", name)
		}
		handedOut = nil
		runtime.GC()
		kept := 0
		for _, p := range stored {
			if p.Value() != nil {
				kept++
			}
		}
		if kept > int(maxDropped/(64<<10)) {
			t.Errorf("%s: %d of %d entries are still in memory", name, kept, len(stored))
		}
		if len(u.entries) != int(left) {
			t.Errorf("%s: %d entries in the tail", name, len(u.entries))
		}
	}
}
