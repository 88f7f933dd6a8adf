// Sentences about commits, and about the membership changes that take effect with them.

package main

import (
	"fmt"
	"slices"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
)

// describeCommit describes which entries a node has marked as committed.
func (w *narrator) describeCommit(id uint64, before, now node) {
	file, function := "log.go", "commitTo"
	// A single member wins its election and commits in one step. A leader can also commit and then step down.
	wasLeader := now.role == raft.StateLeader || before.role == raft.StateLeader && before.Term == now.Term
	if wasLeader {
		file, function = "commit.go", "maybeCommit"
	}
	entries := now.entries(before.Commit, now.Commit)
	for _, voter := range now.voters { // with asynchronous storage writes, the leader's own disk may lack the entries
		if stored := w.nodes[voter].entries(before.Commit, now.Commit); wasLeader && len(entries) == 0 && len(stored) > 0 && stored[0].Term == now.Term {
			entries = stored
		}
	}
	if len(entries) == 0 {
		if i := now.onMajority; wasLeader && i > max(now.Commit, before.onMajority) && w.isOnMajority(now.entries(i-1, i), now.voters) {
			w.add(file, function, "A majority has stored %s. But it is from an earlier term, and a leader may count replicas only for entries from its own term.", names(now.entries(i-1, i)))
		}
		return
	}
	w.applied[id] = append(w.applied[id], entries...)
	isNew := difference(entries, w.committed)
	w.committed = append(w.committed, isNew...)
	if i := slices.IndexFunc(entries, w.isContradicted); i >= 0 {
		w.reportViolation(file, function, "Node %d commits %s, but another node has committed a different entry at index %d!", id, names(entries), entries[i].Index)
		return
	}
	last, learned, told := entries[len(entries)-1:], entries, ""
	others := difference(isNew, last)
	if wasLeader { // it only learns of what an earlier leader has committed
		learned = difference(entries[:len(entries)-1], isNew)
	}
	if hasText(isNew) {
		told = " Only now may a node report success to the client."
	}
	switch {
	case wasLeader && last[0].Term != now.Term:
		w.reportViolation(file, function, "Node %d commits %s, which is from an earlier term. It must not count replicas of such an entry!", id, names(last))
	case wasLeader && !w.isOnMajority(last, before.voters) && !w.isOnMajority(last, now.voters):
		w.reportViolation(file, function, "Node %d commits %s, but a majority does not have this entry!", id, names(last))
	case wasLeader && len(others) > 0:
		w.add(file, function, "A majority has stored %s, so it is committed. This also commits all earlier entries: %s.%s", names(last), names(others), told)
	case wasLeader:
		w.add(file, function, "A majority has stored %s, so it is committed.%s", names(last), told)
	}
	if hasText(learned) {
		w.add(file, function, "Node %d learns that %s %s.", id, names(learned), agree(len(learned), "is committed, and applies it", "are committed, and applies them"))
	}
}

// isContradicted reports whether a different entry is committed at an entry's index.
func (w *narrator) isContradicted(e pb.Entry) bool {
	return slices.ContainsFunc(w.committed, func(c pb.Entry) bool { return c.Index == e.Index && !isSame(c, e) })
}

// isOnMajority reports whether most voters have one of the entries. Without one of Raft's rules, a follower can
// acknowledge an index at which it keeps a different entry.
func (w *narrator) isOnMajority(entries []pb.Entry, voters []uint64) bool {
	lacking := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return slices.ContainsFunc(entries, w.nodes[id].has) })
	return 2*len(lacking) < len(voters)
}

// describeMembers describes an applied membership change.
func (w *narrator) describeMembers(d *work) {
	var text string
	switch n := len(d.now.voters); {
	case slices.ContainsFunc(w.committed, func(e pb.Entry) bool { return e.Index > d.now.Commit && e.Type != pb.EntryNormal }):
		text = "Its member list is still stale, because a later change is already committed"
	case len(d.now.oldVoters) > 0:
		text = fmt.Sprintf("In this joint configuration, each decision needs a majority of the old voters (%s), and a majority of the new voters (%s)",
			list(d.now.oldVoters), list(d.now.voters))
	case len(d.now.learners) > 0:
		text = fmt.Sprintf("Learners (%s) receive the log, but do not vote, so a majority is %d of %d", list(d.now.learners), n/2+1, n)
	case n == 1:
		text = "There is only one member now, which is a majority on its own"
	default:
		text = fmt.Sprintf("There are %d members now, so a majority is %d", n, n/2+1)
	}
	how := "applies the membership change"
	if d.now.snapshot > d.before.snapshot {
		how = "takes the member list from the snapshot"
	} else if d.now.Commit == d.before.Commit {
		how = "replays the membership changes in its log"
	}
	w.add("membership.go", "switchToConfig", "Node %d %s. %s.", d.id, how, text)
	if d.before.role == raft.StateLeader && d.now.role != raft.StateLeader && d.now.Term == d.before.Term {
		w.add("membership.go", "switchToConfig", "Node %d has committed its own removal, so it steps down.", d.id)
	}
}
