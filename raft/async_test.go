// Asynchronous storage writes: what must wait for the log writer's report, and for which report.

package raft

import (
	"slices"
	"strings"
	"testing"

	pb "example.com/raftexample/raft/raftpb"
	"github.com/google/go-cmp/cmp"
)

func asyncNode(t *testing.T, term uint64, logTerms ...uint64) *member {
	t.Helper()
	c := testConfig(1, nil)
	c.AsyncStorageWrites = true
	return nodeOf(t, 1, c, term, 0, logTerms...)
}

func mustStep(t *testing.T, n *member, m pb.Message) {
	t.Helper()
	if err := n.Step(m); err != nil {
		t.Fatalf("step %v: %v", m.Type, err)
	}
}

// An entry can be replaced and then written again while the first write is still in progress. The
// report on the first write then describes an entry that storage has since overwritten.
func TestReportFromEarlierTermIsIgnored(t *testing.T) {
	n := asyncNode(t, 2, 1)
	replace := func(term, entryTerm uint64) {
		mustStep(t, n, pb.Message{
			Type: pb.MsgApp, From: 2, To: 1, Term: term, Index: 1, LogTerm: 1,
			Entries: []pb.Entry{{Term: entryTerm, Index: 2}},
		})
		n.Ready()
	}
	replace(2, 2) // A
	replace(3, 3) // B
	replace(4, 2) // A again
	mustStep(t, n, pb.Message{Type: pb.MsgStorageAppendResp, From: LocalAppendThread, To: 1, Term: 2, Index: 2, LogTerm: 2})
	if offset := n.raft.log.unstable.offset; offset != 2 {
		t.Errorf("a report from an earlier term counted entry 2 as stored: the tail begins at %d", offset)
	}
	mustStep(t, n, pb.Message{Type: pb.MsgStorageAppendResp, From: LocalAppendThread, To: 1, Term: 4, Index: 2, LogTerm: 2})
	if offset := n.raft.log.unstable.offset; offset != 3 {
		t.Errorf("entry 2 was stored in this term, but the tail begins at %d", offset)
	}
}

// diss. §10.2.1: a node applies an entry only when the entry is on its own disk, even if a quorum
// of other nodes has committed it before.
func TestApplyWaitsForLocalStorage(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, pb.Message{
		Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: 1, LogTerm: 1, Commit: 2,
		Entries: []pb.Entry{{Term: 1, Index: 2}},
	})
	applies := func(rd Ready) (last uint64) {
		for _, m := range rd.Messages {
			if m.Type == pb.MsgStorageApply {
				last = m.Entries[len(m.Entries)-1].Index
			}
		}
		return last
	}
	if last := applies(n.Ready()); last != 1 {
		t.Errorf("entries up to %d were handed out, but only entry 1 is on disk", last)
	}
	mustStep(t, n, pb.Message{Type: pb.MsgStorageApplyResp, From: LocalApplyThread, To: 1, Entries: []pb.Entry{{Term: 1, Index: 1}}})
	if err := n.storage.Append([]pb.Entry{{Term: 1, Index: 2}}); err != nil {
		t.Fatal(err)
	}
	mustStep(t, n, pb.Message{Type: pb.MsgStorageAppendResp, From: LocalAppendThread, To: 1, Term: 1, Index: 2, LogTerm: 1})
	if last := applies(n.Ready()); last != 2 {
		t.Errorf("only entries up to %d were handed out, but entry 2 is on disk", last)
	}
}

// wantMessages fails the test unless a Ready has exactly these messages.
func wantMessages(t *testing.T, rd Ready, want ...string) {
	t.Helper()
	if diff := cmp.Diff(strings.Join(want, "\n")+"\n", lines(rd.Messages)); diff != "" {
		t.Error(diff)
	}
}

// Figure 2, "Updated on stable storage before responding to RPCs": votes and acknowledgements, to
// others and to ourselves, are never among the messages to peers. The log writer delivers them when
// the write is done, followed by its report to us.
func TestPromisesWaitForTheLogWriter(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, appendMsg(1, 1, 1, 0))
	wantMessages(t, n.Ready(),
		`1->AppendThread MsgStorageAppend Term:0 Log:0/0 Entries:[1/2 EntryNormal ""] Responses:[`,
		`  1->2 MsgAppResp Term:1 Log:0/2`,
		`  AppendThread->1 MsgStorageAppendResp Term:1 Log:1/2`,
		`]`)

	mustStep(t, n, pb.Message{Type: pb.MsgVote, From: 3, To: 1, Term: 2, Index: 9, LogTerm: 1})
	wantMessages(t, n.Ready(), // entry 2 is not stored yet
		`1->AppendThread MsgStorageAppend Term:2 Log:0/0 Vote:3 Responses:[`,
		`  1->3 MsgVoteResp Term:2 Log:0/0`,
		`  AppendThread->1 MsgStorageAppendResp Term:2 Log:1/2`,
		`]`)

	if err := n.Campaign(); err != nil {
		t.Fatal(err)
	}
	wantMessages(t, n.Ready(),
		`1->2 MsgVote Term:3 Log:1/2`,
		`1->3 MsgVote Term:3 Log:1/2`,
		`1->AppendThread MsgStorageAppend Term:3 Log:0/0 Vote:1 Responses:[`,
		`  1->1 MsgVoteResp Term:3 Log:0/0`,
		`  AppendThread->1 MsgStorageAppendResp Term:3 Log:1/2`,
		`]`)
	mustStep(t, n, pb.Message{Type: pb.MsgVoteResp, From: 2, To: 1, Term: 3})
	if n.raft.role != StateCandidate {
		t.Fatal("the node became the leader before its own vote was durable")
	}
	mustStep(t, n, pb.Message{Type: pb.MsgVoteResp, From: 1, To: 1, Term: 3}) // the log writer delivers it
	if n.raft.role != StateLeader {
		t.Fatalf("the node is %v after two votes of three", n.raft.role)
	}
	wantMessages(t, n.Ready(),
		`1->2 MsgApp Term:3 Log:1/2 Entries:[3/3 EntryNormal ""]`,
		`1->3 MsgApp Term:3 Log:1/2 Entries:[3/3 EntryNormal ""]`,
		`1->AppendThread MsgStorageAppend Term:0 Log:0/0 Entries:[3/3 EntryNormal ""] Responses:[`,
		`  1->1 MsgAppResp Term:3 Log:0/3`,
		`  AppendThread->1 MsgStorageAppendResp Term:3 Log:3/3`,
		`]`)
}

// If a promise is made after its entries were handed out, there is nothing new to store. The
// promise still waits until those entries are stored.
func TestPromiseWaitsForEarlierEntries(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, appendMsg(1, 1, 1, 0))
	n.Ready()
	mustStep(t, n, appendMsg(1, 1, 1, 0)) // the leader sends it again
	wantMessages(t, n.Ready(),
		`1->AppendThread MsgStorageAppend Term:0 Log:0/0 Responses:[`,
		`  1->2 MsgAppResp Term:1 Log:0/2`,
		`  AppendThread->1 MsgStorageAppendResp Term:1 Log:1/2`,
		`]`)
	if n.HasReady() {
		t.Errorf("handed out twice: %s", DescribeReady(n.Ready(), nil))
	}
}

// The response to a heartbeat promises nothing, so it is sent immediately. If only the commit
// index has changed, the hard state still contains the term and the vote.
func TestHardStateIsComplete(t *testing.T) {
	c := testConfig(1, nil)
	c.AsyncStorageWrites = true
	n := nodeOf(t, 1, c, 1, 1, 1, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgVote, From: 2, To: 1, Term: 2, Index: 9, LogTerm: 1})
	n.Ready()
	mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 2, Commit: 2})
	wantMessages(t, n.Ready(),
		`1->2 MsgHeartbeatResp Term:2 Log:0/0`,
		`1->AppendThread MsgStorageAppend Term:2 Log:0/0 Commit:2 Vote:2`,
		`1->ApplyThread MsgStorageApply Term:0 Log:0/0 Entries:[1/2 EntryNormal ""] Responses:[`,
		`  ApplyThread->1 MsgStorageApplyResp Term:0 Log:0/0 Entries:[1/2 EntryNormal ""]`,
		`]`)
}

// §7: the report that a snapshot is stored counts in any term, because committed entries stay
// committed. The report that the entries after it are stored counts only in its own term.
func TestStoredSnapshotCountsInAnyTerm(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: new(snapshotAt(1, 9, 1, 2, 3))})
	mustStep(t, n, appendMsg(1, 9, 1, 0))
	rd := n.Ready()
	if got := len(rd.Messages); got != 1 || rd.Messages[0].Snapshot == nil {
		t.Fatalf("%s", DescribeReady(rd, nil))
	}
	done := rd.Messages[0].Responses[len(rd.Messages[0].Responses)-1]
	if done.Type != pb.MsgStorageAppendResp || done.Snapshot.Metadata.Index != 9 || done.Index != 10 {
		t.Fatalf("%s", DescribeMessage(done, nil))
	}
	mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 3, To: 1, Term: 2})
	if n.raft.promotable() {
		t.Error("the node may campaign before the snapshot is stored")
	}
	mustStep(t, n, done)
	if n.raft.log.applied != 9 || !n.raft.promotable() {
		t.Errorf("applied %d, may campaign: %t", n.raft.log.applied, n.raft.promotable())
	}
	if offset := n.raft.log.unstable.offset; offset != 10 {
		t.Errorf("a report from an earlier term counted entry 10 as stored: the tail begins at %d", offset)
	}
}

// A snapshot is handed out only once. If a newer snapshot arrives in the meantime, it is handed
// out, too. The report that the older snapshot is stored does not count for the newer one.
func TestNewerSnapshotReplacesOlderOne(t *testing.T) {
	n := asyncNode(t, 1, 1)
	for _, index := range []uint64{9, 20} {
		mustStep(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: new(snapshotAt(1, index, 1, 2, 3))})
		if rd := n.Ready(); rd.Snapshot.Metadata.Index != index {
			t.Errorf("%s", DescribeReady(rd, nil))
		}
		if n.HasReady() {
			t.Errorf("twice: %s", DescribeReady(n.Ready(), nil))
		}
	}
	for _, index := range []uint64{9, 20, 20} { // the last report is duplicated
		mustStep(t, n, pb.Message{Type: pb.MsgStorageAppendResp, From: LocalAppendThread, To: 1, Term: 1, Snapshot: new(snapshotAt(1, index, 1))})
		if applied := n.raft.log.applied; applied != index || n.raft.promotable() != (index == 20) {
			t.Errorf("with %d stored: applied %d, may campaign: %t", index, applied, n.raft.promotable())
		}
	}
}

// The limit applies to all entries that are being applied, not to each message. While the
// limit holds entries back, no other entries are handed out.
func TestApplyingSizeIsLimited(t *testing.T) {
	c := testConfig(1, nil)
	c.AsyncStorageWrites = true
	c.MaxCommittedSizePerReady = uint64(2 * (&pb.Entry{Term: 1, Index: 1}).Size())
	n := nodeOf(t, 1, c, 1, 0, 1, 1, 1, 1, 1)
	toApply := func(commit uint64) (messages []pb.Message) {
		mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1, Commit: commit})
		for _, m := range n.Ready().Messages {
			if m.Type == pb.MsgStorageApply {
				messages = append(messages, m)
			}
		}
		return messages
	}
	counts := func(messages []pb.Message) (counts []int) {
		for _, m := range messages {
			counts = append(counts, len(m.Entries))
		}
		return counts
	}
	first := toApply(1)
	second := toApply(2) // the only committed entry, which reaches the limit
	third := toApply(5)
	if !slices.Equal(counts(first), []int{1}) || !slices.Equal(counts(second), []int{1}) || third != nil {
		t.Fatalf("handed out %v, then %v, then %v; the limit is two entries", counts(first), counts(second), counts(third))
	}
	mustStep(t, n, first[0].Responses[0])
	if got := toApply(5); !slices.Equal(counts(got), []int{1}) {
		t.Errorf("handed out %v after one of two entries was applied", counts(got))
	}
	mustStep(t, n, second[0].Responses[0])
	if n.raft.log.applied != 2 {
		t.Errorf("applied %d", n.raft.log.applied)
	}
	if got := toApply(5); !slices.Equal(counts(got), []int{1}) || got[0].Entries[0].Index != 4 {
		t.Errorf("handed out %v", counts(got))
	}
}

// If the limit has cut a message short, the next message waits, even if a small entry would still fit.
func TestApplyPausesAtSizeLimit(t *testing.T) {
	c := testConfig(1, nil)
	c.AsyncStorageWrites = true
	size := uint64((&pb.Entry{Term: 1, Index: 1}).Size())
	c.MaxCommittedSizePerReady = 2*size + 1
	n := nodeOf(t, 1, c, 1, 0, 1, 1, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1, Commit: 3})
	n.Ready() // two of three entries
	mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1, Commit: 3})
	for _, m := range n.Ready().Messages {
		if m.Type == pb.MsgStorageApply {
			t.Errorf("%s", DescribeMessage(m, nil))
		}
	}
}

// Entries from a new leader are handed out from the first entry that differs from ours.
func TestReplacedEntriesAreHandedOutAgain(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: 1, LogTerm: 1, Entries: entriesFrom(2, 1, 1, 1)})
	n.Ready()
	mustStep(t, n, pb.Message{Type: pb.MsgApp, From: 3, To: 1, Term: 2, Index: 2, LogTerm: 1, Entries: entriesFrom(3, 2)})
	if diff := cmp.Diff(entriesFrom(3, 2), n.Ready().Entries); diff != "" {
		t.Error(diff)
	}
}

// With asynchronous writes, the responses of the log writer and the state machine replace Advance.
func TestNoAdvanceWithAsynchronousWrites(t *testing.T) {
	n := asyncNode(t, 1, 1)
	rd := n.Ready()
	got := mustPanic(t, "Advance", func() { n.Advance(rd) })
	if got != "Advance must not be called when using AsyncStorageWrites" {
		t.Errorf("%v", got)
	}
}

// If there is nothing to store or apply, there are no messages to the node's own threads.
func TestNoStorageMessageWithoutWork(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1})
	wantMessages(t, n.Ready(), `1->2 MsgHeartbeatResp Term:1 Log:0/0`)
}

// The responses in a message belong to the log writer until it has delivered them. Later Readys do
// not overwrite them.
func TestResponsesDoNotChange(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, appendMsg(1, 1, 1, 0))
	first := n.Ready().Messages[0]
	before := lines(first.Responses)
	mustStep(t, n, appendMsg(1, 2, 1, 0))
	mustStep(t, n, appendMsg(1, 3, 1, 0))
	n.Ready()
	if after := lines(first.Responses); after != before {
		t.Errorf("the responses changed from\n%sto\n%s", before, after)
	}
}
