// Asynchronous storage writes: storage work is sent as messages to the node's own threads. Skip
// this on a first reading.
//
//	diss. §10.2.1
//
// Without Config.AsyncStorageWrites, the user must store one Ready before it receives the next.
// With this option, the next Ready does not wait. Storage work arrives as messages: a
// MsgStorageAppend to LocalAppendThread, and a MsgStorageApply to LocalApplyThread. Each message
// contains the responses to deliver once its work is done. So promises still wait for the disk, and
// this node learns what has been stored.
//
// Config.AsyncStorageWrites lists the messages that must wait. As with etcd's library, a MsgVote must
// not be sent before the MsgStorageAppend of the same Ready is done. Otherwise, a crash could lose
// the candidate's own vote, or the log that the request describes. The node could then be elected
// twice in that term, or win with votes for a log that it no longer has.
//
// Start at messagesWithStorage.

package raft

import pb "example.com/raftexample/raft/raftpb"

// messagesWithStorage returns the messages to peers, followed by the messages to the node's
// own threads.
func (rn *RawNode) messagesWithStorage(rd *Ready) []pb.Message {
	r := rn.raft
	rest := &r.outbox.others
	rest.grow(2)
	n := len(*rest)
	all := (*rest)[:n+2]
	if len(rd.Entries) > 0 || !IsEmptyHardState(rd.HardState) || !IsEmptySnap(rd.Snapshot) || len(r.outbox.promises) > 0 {
		all[n] = r.storageAppendMsg(rd)
		n++
	}
	if len(rd.CommittedEntries) > 0 {
		all[n] = r.storageApplyMsg(rd.CommittedEntries)
		n++
	}
	return all.first(n)
}

// storageAppendMsg returns a request that asks the log writer to make rd durable, then to deliver our
// promises, and to report back to this node.
func (r *raft) storageAppendMsg(rd *Ready) pb.Message {
	m := pb.Message{Type: pb.MsgStorageAppend, To: LocalAppendThread, From: r.id, Entries: rd.Entries}
	if !IsEmptyHardState(rd.HardState) {
		m.Term, m.Vote, m.Commit = rd.Term, rd.Vote, rd.Commit
	}
	if !IsEmptySnap(rd.Snapshot) {
		snapshot := rd.Snapshot
		m.Snapshot = &snapshot
	}
	promises := r.outbox.promises // acceptReady gives up this array, with its spare capacity
	if answer, ok := r.storageAppendResp(rd); ok {
		promises = append(promises, answer)
	}
	m.Responses = promises.first(len(promises))
	return m
}

// storageAppendResp returns the log writer's report to us, if there is anything to report.
func (r *raft) storageAppendResp(rd *Ready) (m pb.Message, ok bool) {
	s := r.storedAfter(rd.Snapshot)
	if s == (storedUpTo{}) {
		return pb.Message{}, false
	}
	m = pb.Message{
		Type: pb.MsgStorageAppendResp, To: r.id, From: LocalAppendThread, Term: s.term,
		Index: s.last.index, LogTerm: s.last.term,
	}
	if s.snapshot != 0 {
		snapshot := rd.Snapshot
		m.Snapshot = &snapshot
	}
	return m, true
}

// storageApplyMsg returns a message that asks the state machine to apply entries. The message has no
// term, because committed entries stay committed.
func (r *raft) storageApplyMsg(entries []pb.Entry) pb.Message {
	return pb.Message{
		Type: pb.MsgStorageApply, To: LocalApplyThread, From: r.id, Entries: entries,
		Responses: []pb.Message{{Type: pb.MsgStorageApplyResp, To: r.id, From: LocalApplyThread, Entries: entries}},
	}
}

// handleStorageAppendResp handles the log writer's report, which may be from an earlier term.
func (r *raft) handleStorageAppendResp(m *pb.Message) {
	s := storedUpTo{term: m.Term, last: entryID{term: m.LogTerm, index: m.Index}}
	if m.Snapshot != nil {
		s.snapshot = m.Snapshot.Metadata.Index
	}
	r.stored(s)
}
