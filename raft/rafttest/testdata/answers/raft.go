// Answers that a reader of docs/exercises.md might give, for TestAnswers. The comment of a wrong one is a part of what
// the test must say about it. The right ones have no comment, and differ from the library's own functions.

package raft

import (
	"os"

	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/tracker"
)

// answer is the name of the function to use.
var answer = os.Getenv("RAFT_ANSWER")

// Both logs end in term 1, and node 1's is longer
func (l *raftLog) isNewerThan_term(last entryID) bool { return l.last.term > last.term }

// neither grants its vote to the other
func (l *raftLog) isNewerThan_either(last entryID) bool {
	return l.last.term > last.term || l.last.index > last.index
}

// No node becomes leader
func (l *raftLog) isNewerThan_orEqual(last entryID) bool {
	return l.last.term > last.term || l.last.term == last.term && l.last.index >= last.index
}

// Node 1's log is newer, although it is shorter
func (l *raftLog) isNewerThan_reverse(last entryID) bool {
	if l.last.term != last.term {
		return l.last.term < last.term
	}
	return l.last.index < last.index
}

func (l *raftLog) isNewerThan_right(last entryID) bool {
	if l.last.term != last.term {
		return l.last.term > last.term
	}
	return l.last.index > last.index
}

// A node has one vote in a term
func (r *raft) canVote_always(m pb.Message) bool { return true }

// With pre-votes, the cluster does not survive the loss of its leader
func (r *raft) canVote_preVote(m pb.Message) bool {
	return r.Vote == m.From || r.Vote == None && r.lead == None
}

// The election is over
func (r *raft) canVote_leader(m pb.Message) bool {
	return m.Type == pb.MsgPreVote && m.Term > r.Term || r.Vote == None || r.Vote == m.From
}

// No node becomes leader
func (r *raft) canVote_onlyAgain(m pb.Message) bool { return r.Vote == m.From }

// It would not get this vote
func (r *raft) canVote_anyPreVote(m pb.Message) bool {
	return m.Type == pb.MsgPreVote || r.Vote == m.From || r.Vote == None && r.lead == None
}

// so node 1 must give the same answer again
func (r *raft) canVote_notWithLeader(m pb.Message) bool {
	if m.Type == pb.MsgPreVote && m.Term > r.Term {
		return true
	}
	return r.lead == None && (r.Vote == None || r.Vote == m.From)
}

func (r *raft) canVote_right(m pb.Message) bool {
	if m.Type == pb.MsgPreVote && m.Term > r.Term {
		return true
	}
	if r.Vote != None {
		return r.Vote == m.From
	}
	return r.lead == None
}

// It must enter that term as a follower
func (r *raft) adoptTerm_voteOnly(m *pb.Message) {
	if m.Type == pb.MsgPreVote || m.Type == pb.MsgPreVoteResp && !m.Reject {
		return
	}
	r.Term = m.Term
	r.Vote = None
}

// Node 3 is only a candidate
// No node becomes leader
func (r *raft) adoptTerm_sender(m *pb.Message) {
	if m.Type == pb.MsgPreVote || m.Type == pb.MsgPreVoteResp && !m.Reject {
		return
	}
	r.becomeFollower(m.Term, m.From)
}

// that term has no leader yet
func (r *raft) adoptTerm_oldLeader(m *pb.Message) {
	if m.Type == pb.MsgPreVote || m.Type == pb.MsgPreVoteResp && !m.Reject {
		return
	}
	r.becomeFollower(m.Term, r.lead)
}

// Node 3 sends a pre-vote for term 2, which no node has entered
func (r *raft) adoptTerm_preVote(m *pb.Message) { r.becomeFollower(m.Term, None) }

// In term 2 it has a new vote
func (r *raft) adoptTerm_roleOnly(m *pb.Message) {
	if m.Type == pb.MsgPreVote || m.Type == pb.MsgPreVoteResp && !m.Reject {
		return
	}
	r.Term = m.Term
	r.role = StateFollower
	r.lead = None
}

func (r *raft) adoptTerm_right(m *pb.Message) {
	if m.Type == pb.MsgPreVote || m.Type == pb.MsgPreVoteResp && !m.Reject {
		return
	}
	r.becomeFollower(m.Term, None)
}

// it must not reject the message
func (l *raftLog) matches_last(id entryID) bool { return id == l.last }

// Node 2 has 1/2 at that index
func (l *raftLog) matches_index(id entryID) bool {
	_, err := l.term(id.index)
	return err == nil
}

// Node 2 has 1/2 at that index
func (l *raftLog) matches_older(id entryID) bool {
	term, err := l.term(id.index)
	return err == nil && term <= id.term
}

// Node 2 has 1/2 at that index
func (l *raftLog) matches_lastTerm(id entryID) bool {
	return id.index <= l.last.index && id.term >= l.last.term
}

// The log is empty, so l.term(5) returns 0 and an error
func (l *raftLog) matches_noError(id entryID) bool {
	term, _ := l.term(id.index)
	return term == id.term
}

func (l *raftLog) matches_right(id entryID) bool {
	if term, err := l.term(id.index); err == nil {
		return term == id.term
	}
	return false
}

// The message with y follows x, which node 2 does not have
func (l *raftLog) maybeAppend_unchecked(s logSlice) bool {
	first := l.findConflict(&s)
	if first <= s.lastIndex() {
		fresh := s.entries[first-s.prev.index-1:]
		l.unstable.truncateAndAppend(first, fresh)
		l.last = entryIDOf(&fresh[len(fresh)-1])
	}
	return true
}

// They conflict, so node 2 must replace its own entries
func (l *raftLog) maybeAppend_longer(s logSlice) bool {
	if !l.matches(s.prev) {
		return false
	}
	if s.lastIndex() > l.last.index {
		fresh := s.entries[l.last.index-s.prev.index:]
		l.unstable.truncateAndAppend(l.last.index+1, fresh)
		l.last = entryIDOf(&fresh[len(fresh)-1])
	}
	return true
}

// Node 2 must append both, and l.last must be x
func (l *raftLog) maybeAppend_lastIsOld(s logSlice) bool {
	if !l.matches(s.prev) {
		return false
	}
	if first := l.findConflict(&s); first <= s.lastIndex() {
		l.unstable.truncateAndAppend(first, s.entries[first-s.prev.index-1:])
	}
	return true
}

// Node 2 must append both, and l.last must be x
func (l *raftLog) maybeAppend_nothing(s logSlice) bool { return l.matches(s.prev) }

func (l *raftLog) maybeAppend_right(s logSlice) bool {
	if !l.matches(s.prev) {
		return false
	}
	for i := range s.entries {
		if l.matches(entryIDOf(&s.entries[i])) {
			continue
		}
		if s.entries[i].Index <= l.committed {
			panic("the leader conflicts with a committed entry")
		}
		l.unstable.truncateAndAppend(s.entries[i].Index, s.entries[i:])
		l.last = entryIDOf(&s.entries[len(s.entries)-1])
		break
	}
	return true
}

// Node 2 has stored x, but only two of five nodes have
func (r *raft) broadcastHeartbeat_match() {
	for _, p := range r.members {
		if p.id != r.id {
			r.send(pb.Message{To: p.id, Type: pb.MsgHeartbeat, Commit: p.pr.Match, Context: r.reads.newestContext()})
		}
	}
}

// A follower does not learn that an entry is committed
func (r *raft) broadcastHeartbeat_noCommit() {
	for _, p := range r.members {
		if p.id != r.id {
			r.send(pb.Message{To: p.id, Type: pb.MsgHeartbeat, Context: r.reads.newestContext()})
		}
	}
}

// A read is never answered
func (r *raft) broadcastHeartbeat_noContext() {
	for _, p := range r.members {
		if p.id != r.id {
			r.send(pb.Message{To: p.id, Type: pb.MsgHeartbeat, Commit: min(p.pr.Match, r.log.committed)})
		}
	}
}

// The leader must let node 3 commit up to index 1
func (r *raft) broadcastHeartbeat_nothing() {}

// only if SentCommit has recorded the commit index
func (r *raft) broadcastHeartbeat_sentAll() {
	for _, p := range r.members {
		if p.id != r.id {
			r.send(pb.Message{To: p.id, Type: pb.MsgHeartbeat, Commit: min(p.pr.Match, r.log.committed), Context: r.reads.newestContext()})
			p.pr.SentCommit(r.log.committed)
		}
	}
}

func (r *raft) broadcastHeartbeat_right() {
	for _, p := range r.members {
		if p.id == r.id {
			continue
		}
		m := pb.Message{To: p.id, Type: pb.MsgHeartbeat, Commit: r.log.committed, Context: r.reads.newestContext()}
		if p.pr.Match < m.Commit {
			m.Commit = p.pr.Match
		}
		r.send(m)
		p.pr.SentCommit(m.Commit)
	}
}

// it is of term 1, so node 1 must not commit it yet
func (r *raft) maybeCommit_lastTerm() bool {
	index := r.trk.Committed()
	if index <= r.log.committed || r.log.last.term != r.Term {
		return false
	}
	r.log.commitTo(index)
	return true
}

// maybeCommit must return true
func (r *raft) maybeCommit_returnsFalse() bool {
	index := r.trk.Committed()
	if term, err := r.log.term(index); err == nil && term == r.Term {
		r.log.commitTo(index)
	}
	return false
}

// it is of term 1, so node 1 must not commit it yet
func (r *raft) maybeCommit_everything() bool {
	r.log.commitTo(r.log.lastIndex())
	return true
}

// Node 1 must commit x without waiting for y
func (r *raft) maybeCommit_onlyLast() bool {
	index := r.trk.Committed()
	if index <= r.log.committed || index != r.log.lastIndex() {
		return false
	}
	r.log.commitTo(index)
	return true
}

// Nothing is committed
func (r *raft) maybeCommit_never() bool { return false }

func (r *raft) maybeCommit_right() bool {
	index, before := r.trk.Committed(), r.log.committed
	if term, err := r.log.term(index); err == nil && term == r.Term {
		r.log.commitTo(index)
	}
	return r.log.committed > before
}

// the leader must continue after entry 1/2
func (r *raft) handleAppendReject_hint(p peer, m *pb.Message) {
	if p.pr.MaybeDecrTo(m.Index, m.RejectHint) {
		p.pr.BecomeProbe()
		r.maybeSendAppend(p, true)
	}
}

// the leader must continue after entry 1/2
func (r *raft) handleAppendReject_start(p peer, m *pb.Message) {
	if p.pr.MaybeDecrTo(m.Index, 0) {
		p.pr.BecomeProbe()
		r.maybeSendAppend(p, true)
	}
}

// A follower that missed an entry never catches up
func (r *raft) handleAppendReject_silent(p peer, m *pb.Message) {
	last := r.log.findConflictByTerm(entryID{term: m.LogTerm, index: m.RejectHint})
	p.pr.MaybeDecrTo(m.Index, last.index)
}

// the leader must continue after entry 1/2
func (r *raft) handleAppendReject_refused(p peer, m *pb.Message) {
	last := r.log.findConflictByTerm(entryID{term: m.LogTerm, index: m.Index})
	if p.pr.MaybeDecrTo(m.Index, last.index+1) {
		p.pr.BecomeProbe()
		r.maybeSendAppend(p, true)
	}
}

// The leader has entry 1/1, too
func (r *raft) handleAppendReject_earlierTerm(p peer, m *pb.Message) {
	last := r.log.findConflictByTerm(entryID{term: m.LogTerm - 1, index: m.RejectHint})
	if p.pr.MaybeDecrTo(m.Index, last.index) {
		r.maybeSendAppend(p, true)
	}
}

// because its log ends there
func (r *raft) handleAppendReject_index(p peer, m *pb.Message) {
	last := r.log.findConflictByTerm(entryID{term: m.LogTerm, index: m.Index})
	if p.pr.MaybeDecrTo(m.Index, last.index) {
		r.maybeSendAppend(p, true)
	}
}

func (r *raft) handleAppendReject_right(p peer, m *pb.Message) {
	last := entryID{index: m.RejectHint}
	if m.LogTerm != 0 {
		last = r.log.findConflictByTerm(entryID{term: m.LogTerm, index: m.RejectHint})
	}
	if !p.pr.MaybeDecrTo(m.Index, last.index) {
		return
	}
	if p.pr.State == tracker.StateReplicate {
		p.pr.BecomeProbe()
	}
	if p.pr.MsgAppFlowPaused = m.Index <= p.pr.Match; !p.pr.MsgAppFlowPaused {
		r.maybeSendAppend(p, true)
	}
}

// Only 9 ticks have passed
func (r *raft) resetTimers_noMinimum() {
	r.electionElapsed = 0
	r.heartbeatElapsed = 0
	r.randomizedElection = r.rand.IntN(r.electionTimeout)
}

// Node 1's log is too old to win, but its timeout is always the shortest
func (r *raft) resetTimers_byID() {
	r.electionElapsed = 0
	r.heartbeatElapsed = 0
	r.randomizedElection = r.electionTimeout + int(r.id) - 1
}

// Only 9 ticks have passed since
func (r *raft) resetTimers_goesOn() {
	r.randomizedElection = r.electionTimeout + r.rand.IntN(r.electionTimeout)
}

// Each node must have campaigned
func (r *raft) resetTimers_tooLong() {
	r.electionElapsed, r.heartbeatElapsed = 0, 0
	r.randomizedElection = r.electionTimeout + r.rand.IntN(5*r.electionTimeout)
}

// Node 1 waits 15 ticks before every election
func (r *raft) resetTimers_once() {
	r.electionElapsed, r.heartbeatElapsed = 0, 0
	if r.randomizedElection == 0 {
		r.randomizedElection = r.electionTimeout + r.rand.IntN(r.electionTimeout)
	}
}

// node 1 had only these timeouts: [10 11 12]
func (r *raft) resetTimers_almostEqual() {
	r.electionElapsed, r.heartbeatElapsed = 0, 0
	r.randomizedElection = r.electionTimeout + r.rand.IntN(3)
}

func (r *raft) resetTimers_right() {
	r.electionElapsed, r.heartbeatElapsed = 0, 0
	r.randomizedElection = r.rand.IntN(r.electionTimeout) + r.electionTimeout
}

// A read may be served when
func (r *raft) readIndex_earlyTerm(m pb.Message) { r.startRead(readOf(&m)) }

// It arrived before the new leader had committed an entry of its term
func (r *raft) readIndex_dropped(m pb.Message) {
	if r.committedInTerm() {
		r.startRead(readOf(&m))
	}
}

// A read is never answered. Here all nodes are up
func (r *raft) readIndex_postponed(m pb.Message) {
	r.reads.postponed = append(r.reads.postponed, readOf(&m))
}

// Before node 1 answers a read, it must ask the others
func (r *raft) readIndex_committed(m pb.Message) {
	if r.committedInTerm() {
		r.respondToRead(readOf(&m), r.log.committed)
	} else {
		r.startRead(readOf(&m))
	}
}

func (r *raft) readIndex_right(m pb.Message) {
	if len(m.Entries) == 0 {
		return
	}
	if r.committedInTerm() {
		r.startRead(readOf(&m))
	} else {
		r.reads.postponed = append(r.reads.postponed, readOf(&m))
	}
}
