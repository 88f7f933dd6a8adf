// Snapshots: which snapshots a follower restores, and when a leader sends one.
//
//	§7, Figure 13

package raft

import (
	"testing"

	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/tracker"
)

// §7, Figure 13: a snapshot replaces the log, unless the log already contains everything that the
// snapshot covers. A snapshot is ignored if its configuration does not contain this node, or if it
// is older than the commit index.
func TestSnapshot(t *testing.T) {
	snap := func(term, index uint64, voters ...uint64) *pb.Snapshot {
		return &pb.Snapshot{Metadata: pb.SnapshotMetadata{Term: term, Index: index, ConfState: pb.ConfState{Voters: voters}}}
	}
	for _, tt := range []struct {
		name     string
		snapshot *pb.Snapshot
		answer   uint64
		taken    bool
	}{
		{"newer", snap(2, 9, 1, 2), 9, true},
		{"conflicting with our log", snap(2, 3, 1, 2), 3, true},
		{"in our log", snap(1, 3, 1, 2), 3, false},
		{"committed already", snap(1, 1, 1, 2), 1, false},
		{"older than the commit index, and from another group", snap(2, 1, 1, 2), 1, false},
		{"without this node in its configuration", snap(2, 9, 2, 3), 1, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := nodeWith(t, 2, 1, 1, 1, 1, 1)
			if err := n.Step(pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 2, Snapshot: tt.snapshot}); err != nil {
				t.Fatal(err)
			}
			rd := n.Ready()
			if taken := !IsEmptySnap(rd.Snapshot); taken != tt.taken {
				t.Errorf("taken %t, want %t", taken, tt.taken)
			}
			if m := one(t, rd.Messages); m.Type != pb.MsgAppResp || m.Index != tt.answer {
				t.Errorf("responded with %v, want index %d", DescribeMessage(m, nil), tt.answer)
			}
			if tt.taken && n.raft.promotable() {
				t.Error("the node may campaign before the snapshot is stored")
			}
		})
	}
}

// §7, §6: a snapshot waits until the user has applied the entries that it has already received.
// Otherwise, these entries would be applied to a state, or to a configuration, that already
// includes them.
func TestSnapshotWaitsForApplying(t *testing.T) {
	for _, async := range []bool{false, true} {
		c := testConfig(1, nil)
		c.AsyncStorageWrites = async
		n := nodeOf(t, 1, c, 1, 0, 1, 1)
		mustStep(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1, Commit: 2})
		rd := n.Ready()
		if len(rd.CommittedEntries) != 2 {
			t.Fatalf("%v", DescribeReady(rd, nil))
		}
		mustStep(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: &pb.Snapshot{
			Metadata: pb.SnapshotMetadata{Term: 1, Index: 9, ConfState: pb.ConfState{Voters: []uint64{1, 2, 3}}},
		}})
		if async {
			if early := n.Ready(); !IsEmptySnap(early.Snapshot) {
				t.Error("the snapshot was handed out while entries were being applied")
			}
			mustStep(t, n, pb.Message{Type: pb.MsgStorageApplyResp, From: LocalApplyThread, To: 1, Entries: rd.CommittedEntries})
		} else {
			n.Advance(rd)
		}
		if rd = n.Ready(); rd.Snapshot.Metadata.Index != 9 {
			t.Errorf("async %t: the snapshot was lost: %v", async, DescribeReady(rd, nil))
		}
	}
}

// leaderWithLaggingPeer returns a leader whose log begins after entry 3, with a snapshot at that index. Peer 3
// needs this snapshot, because it has reported that its log is empty.
func leaderWithLaggingPeer(t testing.TB, storage func(*MemoryStorage) Storage) *member {
	t.Helper()
	s := storageWithState(t, pb.HardState{Term: 1, Commit: 3}, 1, 1, 1, 1)
	if _, err := s.CreateSnapshot(3, nil, []byte("state")); err != nil {
		t.Fatal(err)
	}
	if err := s.Compact(3); err != nil {
		t.Fatal(err)
	}
	n := restart(t, s, func(c *Config) {
		c.Applied = 3
		if storage != nil {
			c.Storage = storage(s)
		}
	})
	n.lead(t) // entry 5
	return n
}

// emptyLogReject is peer 3's response to the probe after entry 4. It reports that the log of peer 3 is empty.
var emptyLogReject = appendReject(3, 2, 4, 0, 0)

// §7: "the leader must occasionally send snapshots to followers that lag behind": it sends a
// snapshot if it no longer has the entries, and sends nothing else until the snapshot has arrived.
func TestLaggingPeerGetsASnapshot(t *testing.T) {
	n := leaderWithLaggingPeer(t, nil)
	sent := n.step(t, emptyLogReject)
	m := one(t, sent)
	if m.Type != pb.MsgSnap || m.To != 3 || m.Snapshot.Metadata.Index != 3 || string(m.Snapshot.Data) != "state" || m.Term != 2 {
		t.Fatalf("%s", lines(sent))
	}
	m.Snapshot.Data = nil // the user may send the data separately
	if s, err := n.storage.Snapshot(); err != nil || string(s.Data) != "state" {
		t.Errorf("the snapshot in storage lost its data, too: %v, %v", s, err)
	}
	pr := n.raft.trk.Progress[3]
	if got, want := pr.String(), "StateSnapshot match=0 next=4 paused pendingSnap=3"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if sent := n.propose(t, 3, "x"); len(sent) > 0 {
		t.Errorf("during the snapshot: %s", lines(sent))
	}
	if sent := n.step(t, heartbeatResp(3, 2, 0)); len(sent) > 0 {
		t.Errorf("after a heartbeat response: %s", lines(sent))
	}

	// The peer's response to the snapshot usually ends this state.
	sent = n.step(t, appendAck(3, 2, 3))
	if len(sent) != 1 || sent[0].Type != pb.MsgApp || sent[0].Index != 3 || len(sent[0].Entries) != 3 || pr.State != tracker.StateReplicate {
		t.Errorf("%v, %s", pr, lines(sent))
	}
}

// The entry before Next may be the last compacted entry. Its term is still known, so the leader
// does not have to send a snapshot.
func TestNoSnapshotIfNextEntryExists(t *testing.T) {
	n := leaderWithLaggingPeer(t, nil)
	if m := one(t, n.step(t, appendReject(3, 2, 4, 1, 3))); m.Type != pb.MsgApp || m.Index != 3 || m.LogTerm != 1 || len(m.Entries) != 2 {
		t.Errorf("%s", DescribeMessage(m, nil))
	}
}

// The user may compact entries just before the leader reads them to send them. The leader then
// sends a snapshot instead.
func TestSnapshotReplacesCompactedEntries(t *testing.T) {
	var broken *brokenStorage
	n := leaderWithLaggingPeer(t, func(s *MemoryStorage) Storage {
		broken = &brokenStorage{MemoryStorage: s}
		return broken
	})
	broken.entries = ErrCompacted
	if m := one(t, n.step(t, appendReject(3, 2, 4, 1, 3))); m.Type != pb.MsgSnap {
		t.Errorf("%s", DescribeMessage(m, nil))
	}
}

// The leader sends a snapshot only to a peer that has responded recently, and only when storage has
// a snapshot. Until then, the leader sends nothing, and retries later.
func TestSnapshotNeedsActivePeerAndStorage(t *testing.T) {
	n := leaderWithLaggingPeer(t, nil)
	n.step(t, emptyLogReject)
	pr := n.raft.trk.Progress[3]
	pr.BecomeProbe()
	pr.Next, pr.RecentActive = 1, false
	if sent := n.propose(t, 3, "x"); len(sent) > 0 || pr.State != tracker.StateProbe {
		t.Errorf("to a peer that does not respond: %v, %s", pr, lines(sent))
	}
	if m := one(t, messagesTo(3, n.step(t, heartbeatResp(3, 2, 0)))); m.Type != pb.MsgSnap {
		t.Errorf("after the peer has responded: %s", DescribeMessage(m, nil))
	}

	var broken *brokenStorage
	n = leaderWithLaggingPeer(t, func(s *MemoryStorage) Storage {
		broken = &brokenStorage{MemoryStorage: s, snapshot: ErrSnapshotTemporarilyUnavailable}
		return broken
	})
	if sent := n.step(t, emptyLogReject); len(sent) > 0 || n.raft.trk.Progress[3].State != tracker.StateProbe {
		t.Errorf("while the snapshot is in progress: %v, %s", n.raft.trk.Progress[3], lines(sent))
	}
	if sent := n.step(t, appendAck(3, 2, 1)); len(sent) > 0 { // the peer has one entry, and still needs a snapshot
		t.Errorf("after a response, while the snapshot is in progress: %s", lines(sent))
	}
	broken.snapshot = nil
	if m := one(t, messagesTo(3, n.step(t, heartbeatResp(3, 2, 0)))); m.Type != pb.MsgSnap {
		t.Errorf("when storage has a snapshot: %s", DescribeMessage(m, nil))
	}
}

// If the storage has compacted its log, but cannot return a snapshot, data is lost.
func TestMissingSnapshotPanics(t *testing.T) {
	n := leaderWithLaggingPeer(t, nil)
	n.storage.snapshot = pb.Snapshot{}
	mustPanic(t, "an empty snapshot", func() { n.Step(emptyLogReject) })
	n = leaderWithLaggingPeer(t, func(s *MemoryStorage) Storage { return &brokenStorage{MemoryStorage: s, snapshot: ErrUnavailable} })
	mustPanic(t, "a snapshot that cannot be read", func() { n.Step(emptyLogReject) })
}

// A report from the user ends the wait for a snapshot. The next probe starts after the snapshot if
// the snapshot arrived, and otherwise after the entries that the peer is known to have. The leader
// sends this probe after the peer's next response. If there is no snapshot in progress, a report
// has no effect.
func TestReportSnapshot(t *testing.T) {
	for status, want := range map[SnapshotStatus]string{
		SnapshotFinish:  "StateProbe match=0 next=4 paused",
		SnapshotFailure: "StateProbe match=0 next=1 paused",
	} {
		n := leaderWithLaggingPeer(t, nil)
		n.ReportSnapshot(3, status)
		if got := n.raft.trk.Progress[3].String(); got != "StateProbe match=0 next=5 paused inactive" {
			t.Errorf("status %d without a snapshot in progress: %s", status, got)
		}
		n.step(t, emptyLogReject)
		n.ReportSnapshot(3, status)
		n.ReportSnapshot(9, status) // not a member
		if sent := n.drain(t); len(sent) > 0 {
			t.Errorf("status %d: the leader did not wait for a response, but sent %s", status, lines(sent))
		}
		if got := n.raft.trk.Progress[3].String(); got != want {
			t.Errorf("status %d: %s, want %s", status, got, want)
		}
		wantType := pb.MsgApp
		if status == SnapshotFailure {
			wantType = pb.MsgSnap
		}
		if m := one(t, n.step(t, heartbeatResp(3, 2, 0))); m.Type != wantType {
			t.Errorf("status %d, after a response: %s", status, DescribeMessage(m, nil))
		}
	}
}

// §7: the configuration of a snapshot replaces ours, even if members have other roles in it. The
// snapshot may be from any node in our term.
func TestSnapshotRestoresConfiguration(t *testing.T) {
	for name, cs := range map[string]pb.ConfState{
		"a voter":           {Voters: []uint64{1, 5}},
		"a learner":         {Voters: []uint64{2, 3}, Learners: []uint64{1}},
		"an outgoing voter": {Voters: []uint64{2, 3}, VotersOutgoing: []uint64{1, 2, 3}},
		"a future learner":  {Voters: []uint64{2}, VotersOutgoing: []uint64{1, 2}, LearnersNext: []uint64{1}, AutoLeave: true},
	} {
		n := nodeWith(t, 2, 1, 1)
		s := pb.Snapshot{Metadata: pb.SnapshotMetadata{Index: 9, Term: 2, ConfState: cs}}
		if m := one(t, n.step(t, pb.Message{Type: pb.MsgSnap, From: 3, To: 1, Term: 2, Snapshot: &s})); m.Index != 9 || m.Reject {
			t.Errorf("%s: %s", name, DescribeMessage(m, nil))
		}
		if err := cs.Equivalent(n.raft.trk.ConfState()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Like every acknowledgement, the acknowledgement of a snapshot waits for the disk.
func TestSnapshotIsAcknowledgedWhenStored(t *testing.T) {
	n := asyncNode(t, 1, 1)
	mustStep(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: new(snapshotAt(1, 9, 1, 2, 3))})
	m := one(t, n.Ready().Messages)
	if m.To != LocalAppendThread || m.Snapshot == nil || len(m.Responses) != 2 || m.Responses[0].To != 2 || m.Responses[0].Index != 9 {
		t.Errorf("%s", DescribeMessage(m, nil))
	}
}

// A peer's message must not stop a node. So a snapshot with an invalid configuration is ignored.
func TestSnapshotWithInvalidConfigurationIsIgnored(t *testing.T) {
	for name, cs := range map[string]pb.ConfState{
		"no voters":                     {Learners: []uint64{1}},
		"a learner that votes":          {Voters: []uint64{1, 2}, Learners: []uint64{1}},
		"no incoming voters":            {VotersOutgoing: []uint64{1, 2}},
		"a future learner, not a voter": {Voters: []uint64{1}, VotersOutgoing: []uint64{1}, LearnersNext: []uint64{3}},
		"AutoLeave, but not joint":      {Voters: []uint64{1}, AutoLeave: true},
		"a future learner, not joint":   {Voters: []uint64{1}, LearnersNext: []uint64{2}},
	} {
		n := nodeWith(t, 2, 1, 1, 1)
		s := pb.Snapshot{Metadata: pb.SnapshotMetadata{Index: 9, Term: 2, ConfState: cs}}
		m := one(t, n.step(t, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 2, Snapshot: &s}))
		if m.Index != 1 || n.raft.log.lastIndex() != 2 || n.raft.trk.Config.String() != "voters=(1 2 3)" {
			t.Errorf("%s: %s, %v", name, DescribeMessage(m, nil), n.raft.trk.Config)
		}
	}
}
