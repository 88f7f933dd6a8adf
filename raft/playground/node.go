// Nodes: what the narrator can see of a node, and how it compares logs.

package main

import (
	"bytes"
	"maps"
	"slices"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/rafttest"
)

// node is the state of a node, as seen from outside.
type node struct {
	pb.HardState
	id         uint64
	isDown     bool
	role       raft.StateType
	lead       uint64
	snapshot   uint64
	snapTerm   uint64 // of the last entry that the snapshot covers
	log        []pb.Entry
	onMajority uint64 // on a leader, the last index that a majority has stored
	voters     []uint64
	oldVoters  []uint64 // only in a joint configuration
	learners   []uint64
	followers  []uint64 // only on a leader
	members    string   // the configuration as text
	shownAs    string   // the role in the picture
}

func observe(n rafttest.Node) node {
	seen := node{HardState: n.Disk, isDown: n.RawNode == nil, snapshot: n.Snapshot.Index, snapTerm: n.Snapshot.Term, log: n.Log}
	if seen.isDown {
		return seen
	}
	st := n.Status()
	seen.id, seen.HardState, seen.role, seen.lead, seen.members = st.ID, st.HardState, st.RaftState, st.Lead, st.Config.String()
	seen.voters, seen.oldVoters = slices.Sorted(maps.Keys(st.Config.Voters[0])), slices.Sorted(maps.Keys(st.Config.Voters[1]))
	seen.learners = slices.Sorted(maps.Keys(st.Config.Learners))
	seen.followers = slices.DeleteFunc(slices.Sorted(maps.Keys(st.Progress)), func(id uint64) bool { return id == st.ID })
	var matches []uint64
	for _, id := range seen.voters {
		matches = append(matches, st.Progress[id].Match)
	}
	if slices.Sort(matches); len(matches) > 0 {
		seen.onMajority = matches[(len(matches)-1)/2]
	}
	return seen
}

// entries returns the log entries with indexes from after+1 to last.
func (n node) entries(after, last uint64) []pb.Entry { return between(n.log, after, last) }

// between returns the entries with indexes from after+1 to last.
func between(entries []pb.Entry, after, last uint64) []pb.Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e pb.Entry) bool { return e.Index <= after || e.Index > last })
}

// has reports whether an entry is in the log, or whether the snapshot covers its index.
func (n node) has(e pb.Entry) bool {
	return e.Index <= n.snapshot || slices.ContainsFunc(n.log, func(own pb.Entry) bool { return isSame(own, e) })
}

// hasText reports whether one of the entries contains client data.
func hasText(entries []pb.Entry) bool {
	return slices.ContainsFunc(entries, func(e pb.Entry) bool { return e.Type == pb.EntryNormal && len(e.Data) > 0 })
}

func isSame(a, b pb.Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Data, b.Data)
}

// difference returns the entries in log that other does not contain.
func difference(log, other []pb.Entry) []pb.Entry {
	return slices.DeleteFunc(slices.Clone(log), func(e pb.Entry) bool {
		return slices.ContainsFunc(other, func(o pb.Entry) bool { return isSame(o, e) })
	})
}

// intersection returns the entries that both logs contain.
func intersection(log, other []pb.Entry) []pb.Entry { return difference(log, difference(log, other)) }
