// Membership changes in a history: what an operator does to add or remove a node, and what follows from it.

package main

import (
	"fmt"
	"slices"

	"example.com/raftexample/raft"
)

// addition is the addition of a node that is not a member so far.
type addition struct {
	term      uint64 // in which the leader appended it; 0 before that
	hasFailed bool
}

// leader returns the running leader with the highest term, or 0.
func (w *simulation) leader() (leader uint64) {
	for _, id := range w.story.IDs() {
		if n := w.nodes[id]; !n.isDown && n.role == raft.StateLeader && (leader == 0 || n.Term > w.nodes[leader].Term) {
			leader = id
		}
	}
	return leader
}

// addNode starts a node with an empty log, and makes the leader add it.
func (w *simulation) addNode(id uint64) {
	w.additions[id] = addition{}
	w.play(id, fmt.Sprint("restart ", id))
	w.event(id, sentence{text: fmt.Sprintf("Node %d starts with an empty log. It is not a member until its addition is committed.", id)})
	w.recordState(id)
	w.process(id)
	leader := w.leader()
	if leader == 0 {
		w.failAddition(id, "there is no leader")
		return
	}
	w.additions[id] = addition{term: w.nodes[leader].Term}
	if !w.proposeChange(leader, fmt.Sprint("v", id)) && !w.additions[id].hasFailed {
		w.failAddition(id, changeInProgress)
	}
}

const changeInProgress = "an earlier membership change may still be in progress. The leader has appended an empty entry instead"

// proposeChange proposes a membership change, such as "v4", and reports whether the leader has accepted it.
func (w *simulation) proposeChange(leader uint64, change string) bool {
	w.do(leader, "change", change)
	log := w.nodes[leader].log
	return len(log) == 0 || textOf(log[len(log)-1]) != "" // the log is empty if a snapshot already covers the change
}

// resolveAdditions ends the additions that a node has just applied, and those that can no longer be committed.
func (w *simulation) resolveAdditions(applier uint64) {
	for _, id := range w.story.IDs() {
		switch a, ok := w.additions[id]; {
		case !ok:
		case slices.Contains(w.nodes[applier].voters, id):
			delete(w.additions, id)
			w.recordState(id)
		case !a.hasFailed && a.term != 0 && w.isSuperseded(a.term):
			w.failAddition(id, "a new leader does not have that membership change in its log")
		}
	}
}

// failAddition shows and explains that a node will not become a member.
func (w *simulation) failAddition(id uint64, reason string) {
	w.additions[id] = addition{hasFailed: true}
	w.event(id, sentence{text: fmt.Sprintf("Node %d was not added, because %s. The operator must retry.", id, reason)})
	w.recordState(id)
}

// renewSnapshot makes a node take another snapshot if its last one lacks a member, as package storage does.
func (w *simulation) renewSnapshot(id uint64) {
	last := w.story.Node(id).Snapshot
	for _, member := range w.nodes[id].voters {
		if last.Index > 0 && !slices.Contains(last.ConfState.Voters, member) {
			w.event(id, sentence{text: fmt.Sprintf("Node %d needs a new snapshot, because the last one does not list node %d, and a node accepts only a snapshot that lists it.", id, member)})
			w.snapshot(id)
			return
		}
	}
}

// removeNode makes the leader remove a member.
func (w *simulation) removeNode(id uint64) {
	switch leader := w.leader(); {
	case leader == 0:
		w.event(id, sentence{text: fmt.Sprintf("Node %d was not removed, because there is no leader. The operator must retry.", id)})
	case slices.Equal(w.nodes[leader].voters, []uint64{id}):
		w.event(id, sentence{text: fmt.Sprintf("Node %d is the last member, so it cannot be removed.", id)})
	case !w.proposeChange(leader, fmt.Sprint("r", id)):
		w.explainf(id, "Node %d was not removed, because %s. The operator must retry.", id, changeInProgress)
	}
}

// shutDown shuts down a removed node, as its operator would.
func (w *simulation) shutDown(id uint64) {
	if w.story.Node(id).RawNode != nil {
		w.event(id, sentence{text: fmt.Sprintf("Node %d is no longer a member, so it is shut down.", id)})
		w.play(id, fmt.Sprint("crash ", id))
		w.recordState(id)
		w.recordElectionDeadline(id)
	} else if !w.isGone(id) {
		w.explainf(id, "Node %d is no longer a member.", id)
	}
	w.Nodes = append(w.Nodes, NodeState{At: w.now, Node: id, Role: "gone"})
}

// isGone reports whether a node has been removed and shut down.
func (w *simulation) isGone(id uint64) bool {
	for _, n := range slices.Backward(w.Nodes) {
		if n.Node == id {
			return n.Role == "gone"
		}
	}
	return false
}
