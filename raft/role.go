// Roles: the four roles of a node, and the only functions that change a node's role.
//
//	Figure 4, §5.1, §5.2 · diss. Figure 3.3, §9.6 (pre-candidate)
//
//	           times out          quorum would vote        quorum votes
//	follower ───────────→ pre-candidate ───────────→ candidate ───────────→ leader
//	   ↑                       │                         │                     │
//	   └───────────────────────┴── a leader, a higher ───┴─── a higher term ───┘
//	                               term, or a lost vote
//
// Without Config.PreVote, a follower that times out becomes a candidate immediately. With
// Config.CheckQuorum, a leader that does not hear from a quorum becomes a follower.

package raft

import (
	"fmt"

	"example.com/raftexample/raft/tracker"
)

// StateType is a node's role.
type StateType uint64

// The roles of a node.
const (
	StateFollower     StateType = iota // responds to leaders and candidates
	StateCandidate                     // asks for votes in a new term
	StateLeader                        // replicates its log to all members
	StatePreCandidate                  // asks whether it could win an election, but stays in its term
)

var stateNames = [...]string{"StateFollower", "StateCandidate", "StateLeader", "StatePreCandidate"}

// String returns the constant's name.
func (st StateType) String() string {
	if st < StateType(len(stateNames)) {
		return stateNames[st]
	}
	return fmt.Sprintf("StateType(%d)", uint64(st))
}

// MarshalJSON returns the quoted name.
func (st StateType) MarshalJSON() ([]byte, error) { return []byte(`"` + st.String() + `"`), nil }

// becomeFollower enters the given term as a follower of node lead, which may be None.
func (r *raft) becomeFollower(term, lead uint64) {
	r.reset(term)
	r.role = StateFollower
	r.lead = lead
	leader := "None"
	if lead != None {
		leader = fmt.Sprint(lead)
	}
	r.logger.Infof("node %d became follower of %s in term %d", r.id, leader, r.Term)
}

// becomePreCandidate prepares a pre-vote. It keeps the term and the vote, so a node that loses
// the pre-vote does not disrupt the group (diss. §9.6).
func (r *raft) becomePreCandidate() {
	r.mustNotBe(StateLeader)
	r.trk.ResetVotes()
	r.role = StatePreCandidate
	r.lead = None
	r.logger.Infof("node %d became pre-candidate in term %d", r.id, r.Term)
}

// becomeCandidate enters the next term, and votes for this node. The vote counts only once it
// is durable, so campaign sends it through the outbox.
func (r *raft) becomeCandidate() {
	r.mustNotBe(StateLeader)
	r.reset(r.Term + 1)
	r.Vote = r.id
	r.role = StateCandidate
	r.logger.Infof("node %d became candidate in term %d", r.id, r.Term)
}

// becomeLeader makes the winner of an election the leader, and appends an empty entry.
// Committing this entry also commits all entries from earlier terms (§5.4.2, §8). Otherwise,
// those entries and all reads would have to wait for the next write.
func (r *raft) becomeLeader() {
	r.mustNotBe(StateFollower)
	r.reset(r.Term)
	r.lead = r.id
	r.role = StateLeader
	r.self.BecomeReplicate()
	r.self.RecentActive = true

	// Any entry that has not been applied yet may be a membership change. So we do not accept
	// another change until all of these entries are applied.
	r.pendingConfIndex = r.log.lastIndex()

	r.appendEntries(noopEntry[:])
	r.logger.Infof("node %d became leader in term %d", r.id, r.Term)
}

// reset is the first step of every role change except the change to pre-candidate.
func (r *raft) reset(term uint64) {
	if r.Term != term {
		r.Term = term
		r.Vote = None
	}
	r.lead = None
	r.leaderState = leaderState{}
	r.resetTimers()

	// Volatile state on leaders (Figure 2): nextIndex is one past our last entry, and
	// matchIndex is 0. Other roles ignore this state.
	r.trk.ResetVotes()
	for _, p := range r.members {
		*p.pr = tracker.Progress{
			Next:      r.log.lastIndex() + 1,
			Inflights: tracker.NewInflights(r.maxInflight, r.maxInflightBytes),
			IsLearner: p.pr.IsLearner,
		}
	}
	if r.self != nil {
		// Some of these entries may not be on our disk yet. This is safe, because a leader commits
		// them only together with a later entry, the first of its own term (see maybeCommit). We
		// count our replica of that entry only when it and all earlier entries are on our disk.
		r.self.Match = r.log.lastIndex()
	}
}

// mustNotBe panics if this node has the given role, because Figure 4 has no arrow from that
// role to the new one.
func (r *raft) mustNotBe(role StateType) {
	if r.role == role {
		panic(fmt.Sprintf("raft: invalid role change: node %d is %v in term %d", r.id, role, r.Term))
	}
}
