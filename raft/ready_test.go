// Ready and Advance: what a Ready contains, and when it counts as handled.
//
//	Figure 2 · diss. §3.8
//
// Start at TestSingleVoterStepByStep, which shows all steps.

package raft

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	pb "example.com/raftexample/raft/raftpb"
)

// do stores the data of a Ready and calls Advance. It does not apply anything.
func (n *member) do(t testing.TB, rd Ready) {
	t.Helper()
	if err := n.storage.Append(rd.Entries); err != nil {
		t.Fatal(err)
	}
	n.Advance(rd)
}

func wantReady(t testing.TB, rd Ready, want string) {
	t.Helper()
	if diff := cmp.Diff(want, DescribeReady(rd, nil)); diff != "" {
		t.Error(diff)
	}
}

// §5.2, §5.3: even a single voter becomes the leader only when its vote is durable, and commits
// only durable entries. Each step waits for the call to Advance after the previous step.
func TestSingleVoterStepByStep(t *testing.T) {
	n := restart(t, storageWith(1), nil)
	if err := n.Campaign(); err != nil || n.raft.role != StateCandidate {
		t.Fatalf("%v, %v", n.raft.role, err)
	}
	rd := n.Ready()
	wantReady(t, rd, "Ready MustSync=true:\nLead:0 State:StateCandidate\nHardState Term:1 Vote:1 Commit:0\n")
	if n.raft.role != StateCandidate {
		t.Error("the node became the leader before its vote was stored")
	}
	n.do(t, rd)
	rd = n.Ready()
	wantReady(t, rd, "Ready MustSync=true:\nLead:1 State:StateLeader\nEntries:\n1/1 EntryNormal \"\"\n")
	n.do(t, rd)
	rd = n.Ready()
	wantReady(t, rd, "Ready MustSync=false:\nHardState Term:1 Vote:1 Commit:1\nCommittedEntries:\n1/1 EntryNormal \"\"\n")
	n.do(t, rd)

	if err := n.Propose([]byte("x")); err != nil {
		t.Fatal(err)
	}
	rd = n.Ready()
	wantReady(t, rd, "Ready MustSync=true:\nEntries:\n1/2 EntryNormal \"x\"\n")
	n.do(t, rd)
	rd = n.Ready()
	wantReady(t, rd, "Ready MustSync=false:\nHardState Term:1 Vote:1 Commit:2\nCommittedEntries:\n1/2 EntryNormal \"x\"\n")
	n.do(t, rd)
	if n.HasReady() {
		wantReady(t, n.Ready(), "<empty Ready>")
	}
}

// Figure 2, persistent state: an entry, a term or a vote must be synced before another node learns
// about it. The commit index need not be synced, because the leader sends it again.
func TestMustSync(t *testing.T) {
	old := pb.HardState{Term: 2, Vote: 1, Commit: 5}
	for _, tt := range []struct {
		name    string
		state   pb.HardState
		entries int
		want    bool
	}{
		{"nothing new", old, 0, false},
		{"an entry", old, 1, true},
		{"a term", pb.HardState{Term: 3, Vote: 1, Commit: 5}, 0, true},
		{"a vote", pb.HardState{Term: 2, Vote: 3, Commit: 5}, 0, true},
		{"a commit index", pb.HardState{Term: 2, Vote: 1, Commit: 6}, 0, false},
	} {
		if got := MustSync(tt.state, old, tt.entries); got != tt.want {
			t.Errorf("%s: %t", tt.name, got)
		}
	}
	n := nodeWith(t, 1, 0, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: new(snapshotAt(1, 9, 1, 2, 3))})
	if rd := n.Ready(); rd.MustSync || IsEmptySnap(rd.Snapshot) {
		t.Errorf("MustSync does not cover a snapshot, but is set: %s", DescribeReady(rd, nil))
	}
}

// A follower may receive an entry together with the commit index that covers it. The same
// Ready then contains the entry twice: to be stored, and to be applied afterwards.
func TestEntriesToStoreMayBeCommitted(t *testing.T) {
	n := nodeWith(t, 1, 0, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: 1, LogTerm: 1, Commit: 2, Entries: entriesFrom(2, 1, 1)})
	rd := n.Ready()
	if diff := cmp.Diff(entriesFrom(2, 1, 1), rd.Entries); diff != "" {
		t.Errorf("to be stored: %s", diff)
	}
	if diff := cmp.Diff(entriesFrom(1, 1, 1), rd.CommittedEntries); diff != "" {
		t.Errorf("to be applied: %s", diff)
	}
}

// §7: a snapshot is stored before the entries that follow it. These entries are applied only
// in a later Ready, after the snapshot is stored.
func TestSnapshotComesFirst(t *testing.T) {
	n := nodeWith(t, 1, 0, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: new(snapshotAt(1, 9, 1, 2, 3))})
	mustStep(t, n, pb.Message{Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: 9, LogTerm: 1, Commit: 10, Entries: entriesFrom(10, 1)})
	rd := n.Ready()
	if rd.Snapshot.Metadata.Index != 9 || len(rd.Entries) != 1 || rd.Entries[0].Index != 10 || len(rd.CommittedEntries) > 0 {
		t.Errorf("%s", DescribeReady(rd, nil))
	}
	if n.BasicStatus().Applied != 0 {
		t.Error("the snapshot counts as applied before Advance")
	}
	if err := n.storage.ApplySnapshot(rd.Snapshot); err != nil {
		t.Fatal(err)
	}
	n.do(t, rd)
	if applied := n.BasicStatus().Applied; applied != 9 {
		t.Errorf("applied %d after Advance, want 9", applied)
	}
	if rd = n.Ready(); len(rd.CommittedEntries) != 1 || rd.CommittedEntries[0].Index != 10 {
		t.Errorf("%s", DescribeReady(rd, nil))
	}
}

// The next Ready waits for Advance if Advance has work to do: deliver our promises to ourselves, or
// record what was stored or applied. The argument of Advance does not matter.
func TestSecondReadyWithoutAdvance(t *testing.T) {
	const message = "two accepted Ready structs without call to Advance"
	for name, do := range map[string]func(*member){
		"a vote for itself": func(n *member) { n.Campaign() },
		"an entry to store": func(n *member) { mustStep(t, n, appendMsg(1, 1, 1, 0)) },
		"an entry to apply": func(n *member) { mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1, Commit: 1}) },
		"a snapshot to store": func(n *member) {
			mustStep(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: new(snapshotAt(1, 9, 1))})
		},
	} {
		n := nodeWith(t, 1, 0, 1)
		do(n)
		n.Ready()
		if got := mustPanic(t, name, func() { n.Ready() }); got != message {
			t.Errorf("%s: %v", name, got)
		}
		n.Advance(Ready{})
		n.Ready() // would panic if Advance had work to do
	}

	// Responses to other nodes, and a new SoftState, leave no work for Advance.
	n := nodeWith(t, 1, 0, 1)
	for index := range uint64(2) {
		mustStep(t, n, pb.Message{Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: index, LogTerm: index})
		if rd := n.Ready(); len(rd.Messages) != 1 || rd.Messages[0].Index != index {
			t.Errorf("%s", DescribeReady(rd, nil))
		}
	}
}

// appendMsg returns an append from node 2 with one entry after prevIndex.
func appendMsg(prevTerm, prevIndex, term, commit uint64) pb.Message {
	return pb.Message{
		Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: prevIndex, LogTerm: prevTerm, Commit: commit,
		Entries: entriesFrom(prevIndex+1, term),
	}
}

// Advance first handles our own acknowledgement. So when it records the applied entries, the commit
// index is already up to date. Here, the leader then leaves a joint configuration.
func TestAdvanceStepsAcknowledgementFirst(t *testing.T) {
	s := NewMemoryStorage()
	s.snapshot.Metadata.ConfState = pb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}
	n := restart(t, s, nil)
	if err := n.Campaign(); err != nil {
		t.Fatal(err)
	}
	n.drain(t)
	n.step(t, appendAck(2, 1, 1))
	joint := v2(pb.ConfChangeTransitionJointImplicit, "l3")
	if err := n.ProposeConfChange(joint); err != nil {
		t.Fatal(err)
	}
	n.do(t, n.Ready()) // the entry is now committed, and can be applied next
	if err := n.Propose([]byte("x")); err != nil {
		t.Fatal(err)
	}
	rd := n.Ready()
	n.ApplyConfChange(joint)
	n.do(t, rd)
	want := `1->2 MsgApp Term:1 Log:1/3 Commit:3
1->2 MsgApp Term:1 Log:1/3 Commit:3 Entries:[1/4 EntryConfChangeV2]
`
	if diff := cmp.Diff(want, lines(messagesTo(2, n.Ready().Messages))); diff != "" {
		t.Error(diff)
	}
}

// Figure 2, "commitIndex > lastApplied: apply": a Ready contains a limited number of encoded bytes
// to apply, but at least one entry. The next Ready contains the following entries.
func TestCommittedEntriesArePaginated(t *testing.T) {
	entry := pb.Entry{Term: 1, Index: 1}
	size := uint64(entry.Size())
	for limit, want := range map[uint64][]int{0: {1, 1, 1, 1, 1}, 1: {1, 1, 1, 1, 1}, 2 * size: {2, 2, 1}, 3*size - 1: {2, 2, 1}, 5 * size: {5}} {
		n := restart(t, storageWithState(t, pb.HardState{Term: 1, Commit: 5}, 1, 1, 1, 1, 1), func(c *Config) { c.MaxSizePerMsg, c.MaxCommittedSizePerReady = 0, limit })
		var got []int
		for n.HasReady() {
			rd := n.Ready()
			got = append(got, len(rd.CommittedEntries))
			n.do(t, rd)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d bytes: %v entries in the Readys, want %v", limit, got, want)
		}
	}
}

// The entries in a Ready do not change when a leader's entries replace them in the log.
func TestEntriesOfAReadyDoNotChange(t *testing.T) {
	n := nodeWith(t, 1, 0, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: 1, LogTerm: 1, Entries: entriesFrom(2, 1, 1, 1)})
	rd := n.Ready()
	mustStep(t, n, pb.Message{Type: pb.MsgApp, From: 3, To: 1, Term: 2, Index: 2, LogTerm: 1, Entries: entriesFrom(3, 2, 2, 2)})
	if diff := cmp.Diff(entriesFrom(2, 1, 1, 1), rd.Entries); diff != "" {
		t.Error(diff)
	}
	n.do(t, rd)
	if rd = n.Ready(); cmp.Diff(entriesFrom(3, 2, 2, 2), rd.Entries) != "" {
		t.Errorf("then: %s", DescribeReady(rd, nil))
	}
}

// Messages that promise nothing come first, in the order in which they were sent. The promises
// follow, in their order.
func TestPromisesComeLast(t *testing.T) {
	n := nodeWith(t, 1, 0, 1)
	mustStep(t, n, appendMsg(1, 1, 1, 0))
	mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1})
	mustStep(t, n, appendMsg(1, 2, 1, 0))
	n.ReadIndex([]byte("r"))
	want := `1->2 MsgHeartbeatResp Term:1 Log:0/0
1->2 MsgReadIndex Term:0 Log:0/0 Entries:[0/0 EntryNormal "r"]
1->2 MsgAppResp Term:1 Log:0/2
1->2 MsgAppResp Term:1 Log:0/3
`
	if diff := cmp.Diff(want, lines(n.Ready().Messages)); diff != "" {
		t.Error(diff)
	}
}

// The user may append to the messages in a Ready, without any effect on later messages.
func TestUserMayAppendToMessages(t *testing.T) {
	n := leaderOf(t, nil)
	n.step(t, appendAck(3, 2, 2))
	if err := n.Propose([]byte("x")); err != nil {
		t.Fatal(err)
	}
	rd := n.Ready()
	n.ReadIndex([]byte("r")) // heartbeats, for the next Ready
	_ = append(rd.Messages, pb.Message{}, pb.Message{})
	n.Advance(rd)
	for _, m := range n.Ready().Messages {
		if m.Type != pb.MsgHeartbeat {
			t.Errorf("%s", DescribeMessage(m, nil))
		}
	}
}
