// Membership changes: one at a time, and their effects.
//
//	§6 · diss. §4.1, §4.2.2 (a leader that is removed)

package raft

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	pb "example.com/raftexample/raft/raftpb"
	"github.com/google/go-cmp/cmp"
)

// §6, diss. §4.1: only one membership change can be in progress. The leader replaces any other
// change with an empty entry.
func TestOneChangeAtATime(t *testing.T) {
	n := nodeWith(t, 1, 0, 1)
	n.lead(t)
	change := func(id uint64) pb.EntryType {
		if err := n.ProposeConfChange(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: id}); err != nil {
			t.Fatal(err)
		}
		n.drain(t)
		return n.storage.ents[len(n.storage.ents)-1].Type
	}
	if got := change(4); got != pb.EntryNormal {
		t.Error("a new leader accepted a change before it had applied all entries in its log")
	}
	n.step(t, pb.Message{Type: pb.MsgAppResp, From: 2, To: 1, Term: 2, Index: n.raft.log.lastIndex()})
	if got := change(4); got != pb.EntryConfChange {
		t.Errorf("with no change pending: %v", got)
	}
	if got := change(5); got != pb.EntryNormal {
		t.Errorf("with a change pending: %v", got)
	}
	n.step(t, pb.Message{Type: pb.MsgAppResp, From: 2, To: 1, Term: 2, Index: n.raft.log.lastIndex()})
	if got := change(5); got != pb.EntryConfChange {
		t.Errorf("with the change applied: %v", got)
	}
}

func v2(transition pb.ConfChangeTransition, text string) pb.ConfChangeV2 {
	changes, err := pb.ConfChangesFromString(text)
	if err != nil {
		panic(err)
	}
	return pb.ConfChangeV2{Transition: transition, Changes: changes}
}

// A change takes effect when it is applied, not when it is appended or committed. The user receives
// the new configuration, with the members in ascending order.
func TestChangeTakesEffectWhenApplied(t *testing.T) {
	n := leaderOf(t, nil)
	if err := n.ProposeConfChange(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 4}); err != nil {
		t.Fatal(err)
	}
	rd := n.Ready()
	n.do(t, rd)
	mustStep(t, n, appendAck(2, 2, 3))
	if rd = n.Ready(); len(rd.CommittedEntries) != 1 || rd.CommittedEntries[0].Type != pb.EntryConfChange {
		t.Fatalf("%s", DescribeReady(rd, nil))
	}
	if got := n.raft.trk.ConfState().Voters; len(got) != 3 {
		t.Errorf("the change is committed, but not applied yet, and the voters are already %v", got)
	}
	cs := n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 4})
	if diff := cmp.Diff(&pb.ConfState{Voters: []uint64{1, 2, 3, 4}}, cs); diff != "" {
		t.Error(diff)
	}
	if n.raft.log.applied == 3 {
		t.Error("the entry counted as applied before Advance")
	}
}

// ApplyConfChange returns the new configuration. A change with NodeID 0, or one that is already in
// effect, has no effect. An invalid change is a bug, so it panics.
func TestApplyConfChange(t *testing.T) {
	auto, implicit, explicit := pb.ConfChangeTransitionAuto, pb.ConfChangeTransitionJointImplicit, pb.ConfChangeTransitionJointExplicit
	joint := v2(explicit, "v4 r3")
	for _, tt := range []struct {
		name    string
		changes []pb.ConfChangeI
		want    string // "" for a panic
	}{
		{"a voter", []pb.ConfChangeI{pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 4}}, "voters=(1 2 3 4)"},
		{"a pointer to a change", []pb.ConfChangeI{&pb.ConfChange{Type: pb.ConfChangeAddLearnerNode, NodeID: 4}}, "voters=(1 2 3) learners=(4)"},
		{"removed", []pb.ConfChangeI{v2(auto, "r2")}, "voters=(1 3)"},
		{"rejected by the user", []pb.ConfChangeI{pb.ConfChange{Type: pb.ConfChangeRemoveNode}}, "voters=(1 2 3)"},
		{"updated", []pb.ConfChangeI{pb.ConfChange{Type: pb.ConfChangeUpdateNode, NodeID: 2}}, "voters=(1 2 3)"},
		{"a voter added again", []pb.ConfChangeI{v2(auto, "v2")}, "voters=(1 2 3)"},
		{"an unknown node removed", []pb.ConfChangeI{v2(auto, "r9")}, "voters=(1 2 3)"},
		{"a learner promoted", []pb.ConfChangeI{v2(auto, "l4"), v2(auto, "v4")}, "voters=(1 2 3 4)"},
		{"a voter demoted", []pb.ConfChangeI{v2(auto, "l3")}, "voters=(1 2) learners=(3)"},
		{"two at once", []pb.ConfChangeI{v2(auto, "v4 r3")}, "voters=(1 2 4)&&(1 2 3) autoleave"},
		{"one, jointly", []pb.ConfChangeI{v2(implicit, "v4")}, "voters=(1 2 3 4)&&(1 2 3) autoleave"},
		{"joint, until the user leaves it", []pb.ConfChangeI{joint}, "voters=(1 2 4)&&(1 2 3)"},
		{"left by a zero change", []pb.ConfChangeI{joint, pb.ConfChangeV2{}}, "voters=(1 2 4)"},
		{"left by a zero change with a context", []pb.ConfChangeI{joint, pb.ConfChangeV2{Context: []byte("c")}}, "voters=(1 2 4)"},
		{"demoted jointly: a voter until it is left", []pb.ConfChangeI{v2(explicit, "l3")}, "voters=(1 2)&&(1 2 3) learners_next=(3)"},
		{"and a learner afterwards", []pb.ConfChangeI{v2(explicit, "l3"), pb.ConfChangeV2{}}, "voters=(1 2) learners=(3)"},
		{"leaving without a joint configuration", []pb.ConfChangeI{pb.ConfChangeV2{}}, ""},
		{"joint twice", []pb.ConfChangeI{joint, joint}, ""},
		{"a simple change while joint", []pb.ConfChangeI{joint, v2(auto, "v5")}, ""},
		{"all voters removed", []pb.ConfChangeI{v2(explicit, "r1 r2 r3")}, ""},
		{"nothing at all", []pb.ConfChangeI{nil}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := nodeWith(t, 1, 0, 1)
			apply := func() {
				for _, c := range tt.changes {
					cs := n.ApplyConfChange(c)
					if err := cs.Equivalent(n.raft.trk.ConfState()); err != nil {
						t.Errorf("the returned configuration is not the one in effect: %v", err)
					}
				}
			}
			if tt.want == "" {
				mustPanic(t, tt.name, apply)
				return
			}
			apply()
			if got := n.raft.trk.Config.String(); got != tt.want {
				t.Errorf("%s, want %s", got, tt.want)
			}
		})
	}
}

// diss. §4.1, §4.3: a leader rejects a second change, in the same proposal or in another. In a joint
// configuration, it accepts only the change that leaves this configuration. In any other configuration,
// it rejects that change. A rejected change becomes an empty entry. Validation can be disabled.
func TestRejectedChangeBecomesEmptyEntry(t *testing.T) {
	add, leave := v2(pb.ConfChangeTransitionAuto, "v9"), pb.ConfChangeV2{}
	empty := pb.ConfChangeV2{Transition: pb.ConfChangeTransitionJointExplicit}
	for _, tt := range []struct {
		name    string
		joint   bool
		propose []pb.ConfChangeI
		types   []pb.EntryType
	}{
		{"one", false, []pb.ConfChangeI{add}, []pb.EntryType{pb.EntryConfChangeV2}},
		{"two at once", false, []pb.ConfChangeI{add, add}, []pb.EntryType{pb.EntryConfChangeV2, pb.EntryNormal}},
		{"leaving without a joint configuration", false, []pb.ConfChangeI{leave}, []pb.EntryType{pb.EntryNormal}},
		{"a rejected change is not pending", false, []pb.ConfChangeI{leave, add}, []pb.EntryType{pb.EntryNormal, pb.EntryConfChangeV2}},
		{"while joint", true, []pb.ConfChangeI{add}, []pb.EntryType{pb.EntryNormal}},
		{"leaving while joint", true, []pb.ConfChangeI{leave}, []pb.EntryType{pb.EntryConfChangeV2}},
		{"no change at all", false, []pb.ConfChangeI{empty}, []pb.EntryType{pb.EntryNormal}},
		{"no change at all, while joint", true, []pb.ConfChangeI{empty}, []pb.EntryType{pb.EntryNormal}},
		{"an unknown transition", false, []pb.ConfChangeI{v2(3, "v9")}, []pb.EntryType{pb.EntryNormal}},
		{"a negative transition", false, []pb.ConfChangeI{v2(-1, "v9")}, []pb.EntryType{pb.EntryNormal}},
		{"an unknown change", false, []pb.ConfChangeI{pb.ConfChange{Type: 9, NodeID: 9}}, []pb.EntryType{pb.EntryNormal}},
		{"no voter is left", false, []pb.ConfChangeI{v2(pb.ConfChangeTransitionAuto, "r1 r2 r3")}, []pb.EntryType{pb.EntryNormal}},
	} {
		for _, disabled := range []bool{false, true} {
			n := leaderOf(t, func(c *Config) { c.DisableConfChangeValidation = disabled })
			if tt.joint {
				n.ApplyConfChange(v2(pb.ConfChangeTransitionJointExplicit, "v4"))
			}
			m := pb.Message{Type: pb.MsgProp, From: 1}
			for _, c := range tt.propose {
				kind, data := marshalled(t, c)
				m.Entries = append(m.Entries, pb.Entry{Type: kind, Data: data})
			}
			proposed := slices.Clone(m.Entries)
			n.step(t, m)
			if diff := cmp.Diff(proposed, m.Entries); diff != "" {
				t.Errorf("%s: the leader changed the proposer's entries: %s", tt.name, diff)
			}
			for i, want := range tt.types {
				if disabled {
					want = m.Entries[i].Type
				}
				e := n.entryAt(3 + uint64(i))
				if e.Type != want || want == pb.EntryNormal && e.Data != nil {
					t.Errorf("%s, validation off %t: entry %d is %v", tt.name, disabled, i, e)
				}
			}
		}
	}
}

// No node could apply a change that cannot be decoded. So the leader rejects it even if
// validation is disabled, and does not panic when a peer forwards it.
func TestUnreadableChangeIsRejected(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		for _, kind := range []pb.EntryType{pb.EntryConfChange, pb.EntryConfChangeV2} {
			n := leaderOf(t, func(c *Config) { c.DisableConfChangeValidation = disabled })
			n.step(t, pb.Message{Type: pb.MsgProp, From: 2, To: 1, Entries: []pb.Entry{{Type: kind, Data: []byte("no change")}}})
			if e := n.entryAt(3); e.Type != pb.EntryNormal || e.Data != nil {
				t.Errorf("%v, validation off %t: appended as %v", kind, disabled, e)
			}
		}
	}
}

// diss. §4.1: a change takes effect when it is applied. So a leader that has committed a change,
// but not applied it yet, rejects any other change.
func TestCommittedChangeIsStillPending(t *testing.T) {
	n := leaderOf(t, nil)
	propose := func(change string) {
		if err := n.ProposeConfChange(v2(pb.ConfChangeTransitionAuto, change)); err != nil {
			t.Fatal(err)
		}
	}
	propose("v4")
	n.drain(t)
	mustStep(t, n, appendAck(2, 2, 3))
	propose("v5")
	if l := n.raft.log; l.committed != 3 || l.applied != 2 {
		t.Fatalf("committed %d, applied %d", l.committed, l.applied)
	}
	n.drain(t)
	propose("v6")
	n.drain(t)
	if first, second, third := n.entryAt(3), n.entryAt(4), n.entryAt(5); first.Type != pb.EntryConfChangeV2 ||
		second.Type != pb.EntryNormal || third.Type != pb.EntryConfChangeV2 {
		t.Errorf("first change: %v; second, when the first is committed: %v; third, when it is applied: %v", first.Type, second.Type, third.Type)
	}
}

// §6: with AutoLeave, a leader leaves a joint configuration as soon as it has applied the entry
// that entered it. The limit on uncommitted entries does not prevent this.
func TestAutoLeave(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.MaxUncommittedEntriesSize = 1 })
	g.elect(1)
	n := g.nodes[1]
	g.drop = func(m pb.Message) bool { return true }
	if err := n.ProposeConfChange(v2(pb.ConfChangeTransitionAuto, "l2 l3")); err != nil {
		t.Fatal(err)
	}
	if err := n.Propose(nil); err != nil {
		t.Fatal(err)
	}
	g.settle()
	if last := n.raft.log.lastIndex(); last != 3 {
		t.Errorf("the log ends at %d before the change is committed", last)
	}
	g.drop = nil
	n.Tick()
	g.settle()
	if leave := n.entryAt(4); leave.Type != pb.EntryConfChangeV2 || leave.Data != nil {
		t.Errorf("the entry that leaves the joint configuration is %v", leave)
	}
	for id, m := range g.nodes {
		if got := m.raft.trk.Config.String(); got != "voters=(1) learners=(2 3)" {
			t.Errorf("node %d: %s", id, got)
		}
	}
}

// The leader proposes to leave only once, even if it applies earlier entries first.
func TestAutoLeaveIsProposedOnce(t *testing.T) {
	n := leaderOf(t, nil)
	if err := n.ProposeConfChange(v2(pb.ConfChangeTransitionJointImplicit, "l3")); err != nil {
		t.Fatal(err)
	}
	if err := n.Propose([]byte("x")); err != nil {
		t.Fatal(err)
	}
	n.drain(t)
	for index := uint64(3); index <= 4; index++ {
		n.step(t, appendAck(2, 2, index))
		if last := n.raft.log.lastIndex(); last != 5 || n.raft.log.applied != index {
			t.Errorf("with entry %d applied, the log ends at %d, want 5", n.raft.log.applied, last)
		}
	}
}

// §6: a leader that is elected in a joint configuration also leaves that configuration.
func TestNewLeaderLeavesJointConfiguration(t *testing.T) {
	g := newGroup(t, 3, nil)
	g.elect(1)
	g.drop = func(m pb.Message) bool { // the proposal to leave is lost
		return slices.ContainsFunc(m.Entries, func(e pb.Entry) bool { return e.Type == pb.EntryConfChangeV2 && e.Data == nil })
	}
	if err := g.nodes[1].ProposeConfChange(v2(pb.ConfChangeTransitionJointImplicit, "l1")); err != nil {
		t.Fatal(err)
	}
	g.settle()
	for id, m := range g.nodes {
		if got := m.raft.trk.Config.String(); got != "voters=(2 3)&&(1 2 3) learners_next=(1) autoleave" {
			t.Fatalf("node %d: %s", id, got)
		}
	}
	g.drop = nil
	g.elect(2) // with the vote of node 3
	for id, m := range g.nodes {
		if got := m.raft.trk.Config.String(); got != "voters=(2 3) learners=(1)" {
			t.Errorf("node %d: %s", id, got)
		}
	}
}

// During a leadership transfer, the leader cannot leave the joint configuration. It retries when
// the transfer ends, even if there is nothing to apply.
func TestAutoLeaveIsRetriedAfterTransfer(t *testing.T) {
	n := leaderOf(t, nil)
	if err := n.ProposeConfChange(v2(pb.ConfChangeTransitionJointImplicit, "v4")); err != nil {
		t.Fatal(err)
	}
	n.drain(t)
	n.TransferLeader(3)
	n.step(t, appendAck(2, 2, 3))
	if cfg := n.raft.trk.Config; !cfg.AutoLeave || n.raft.log.lastIndex() != 3 {
		t.Fatalf("%v, the log ends at %d", cfg, n.raft.log.lastIndex())
	}
	for range 10 {
		n.Tick()
	}
	n.drain(t)
	if last := n.raft.log.lastIndex(); last != 4 || n.entryAt(4).Type != pb.EntryConfChangeV2 {
		t.Errorf("the log ends at %d", last)
	}
}

// §6: after a change, a different quorum may commit more entries. If so, the leader tells all peers.
// If not, it sends entries to the peers that lack them, so a new member does not have to wait.
func TestChangeCommitsAndReplicates(t *testing.T) {
	n := leaderOf(t, nil)
	n.step(t, appendAck(3, 2, 2))
	n.propose(t, 2, "x") // entry 3, which only the leader has
	n.raft.trk.Progress[2].MsgAppFlowPaused = true
	n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeAddLearnerNode, NodeID: 4})
	want := "1->4 MsgApp Term:2 Log:2/2 Commit:2 Entries:[2/3 EntryNormal \"x\"]\n"
	if got := lines(n.drain(t)); got != want {
		t.Errorf("to a new member: %s, want %s", got, want)
	}

	n = leaderOf(t, nil)
	n.step(t, appendAck(3, 2, 2))
	n.propose(t, 2, "x")
	n.ApplyConfChange(v2(pb.ConfChangeTransitionJointExplicit, "r2 r3"))
	if n.raft.log.committed != 2 {
		t.Error("the majority of one half committed an entry")
	}
	n.step(t, appendAck(2, 2, 3))
	if n.raft.log.committed != 3 {
		t.Errorf("committed %d", n.raft.log.committed)
	}
	n.propose(t, 2, "y")
	n.ApplyConfChange(pb.ConfChangeV2{})
	if n.raft.log.committed != 4 {
		t.Errorf("with one voter left, the commit index is %d", n.raft.log.committed)
	}

	n = leaderOf(t, nil)
	n.step(t, appendAck(3, 2, 2))
	n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 4})
	n.propose(t, 2, "x")
	n.step(t, appendAck(2, 2, 3)) // now two of four voters have the entry
	n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 4})
	if got, want := lines(n.drain(t)), "1->2 MsgApp Term:2 Log:2/3 Commit:3\n1->3 MsgApp Term:2 Log:2/3 Commit:3\n"; got != want {
		t.Errorf("when the change itself commits an entry: %s, want %s", got, want)
	}
}

// diss. §4.2.2: a leader that is removed or demoted remains the leader, without counting itself, so
// that the other nodes can commit its removal. With StepDownOnRemoval, it becomes a follower
// immediately, in the same term.
func TestRemovedLeaderKeepsLeading(t *testing.T) {
	for name, change := range map[string]pb.ConfChange{
		"removed": {Type: pb.ConfChangeRemoveNode, NodeID: 1},
		"demoted": {Type: pb.ConfChangeAddLearnerNode, NodeID: 1},
	} {
		n := leaderOf(t, func(c *Config) { c.StepDownOnRemoval = true })
		n.ApplyConfChange(change)
		if r := n.raft; r.role != StateFollower || r.Term != 2 || r.lead != None {
			t.Errorf("%s: %v of %d in term %d", name, r.role, r.lead, r.Term)
		}

		n = leaderOf(t, nil)
		n.propose(t, 2, "x") // entry 3
		n.ApplyConfChange(change)
		n.step(t, appendAck(2, 2, 3))
		if r := n.raft; r.role != StateLeader || r.log.committed != 2 {
			t.Errorf("%s: %v, commit index %d with one of two voters", name, r.role, r.log.committed)
		}
		n.Tick()
		if sent := n.drain(t); len(sent) < 2 {
			t.Errorf("%s: the removed leader sends no heartbeats: %s", name, lines(sent))
		}
		n.step(t, heartbeatResp(3, 2, 0))
		n.step(t, appendAck(3, 2, 3))
		if c := n.raft.log.committed; c != 3 {
			t.Errorf("%s: commit index %d with both voters", name, c)
		}
	}
}

// After its removal, a leader may have uncommitted entries that a quorum of the other nodes already
// has. Any response lets the leader commit them, even a response that acknowledges fewer entries.
func TestRemovedLeaderCommitsWithRemainingVoters(t *testing.T) {
	n := leaderOf(t, nil)
	n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 4})
	n.drain(t)
	if err := n.Propose([]byte("x")); err != nil { // entry 3
		t.Fatal(err)
	}
	n.Ready() // our own copy is not stored yet
	mustStep(t, n, appendAck(2, 2, 3))
	mustStep(t, n, appendAck(3, 2, 3))
	if c := n.raft.log.committed; c != 2 {
		t.Fatalf("commit index %d with two of four voters", c)
	}
	n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 1})
	mustStep(t, n, appendAck(4, 2, 2))
	if c := n.raft.log.committed; c != 3 {
		t.Errorf("two of three voters have entry 3, but the commit index is %d", c)
	}
}

// §6: a leader that is only in the old half is still a voter. It steps down when the joint
// configuration is left, whether it becomes a learner or is removed.
func TestOutgoingLeaderStepsDownOnLeaving(t *testing.T) {
	for _, change := range []string{"r1", "l1"} {
		n := leaderOf(t, func(c *Config) { c.StepDownOnRemoval = true })
		n.ApplyConfChange(v2(pb.ConfChangeTransitionJointExplicit, change))
		if n.raft.role != StateLeader {
			t.Errorf("%s: the leader became %v before the joint configuration was left", change, n.raft.role)
		}
		n.propose(t, 2, "x")
		n.step(t, appendAck(2, 2, 3))
		if c := n.raft.log.committed; c != 2 {
			t.Errorf("%s: commit index %d with itself and one of the two new voters", change, c)
		}
		n.ApplyConfChange(pb.ConfChangeV2{})
		if n.raft.role != StateFollower || n.raft.Term != 2 {
			t.Errorf("%s: %v in term %d after leaving", change, n.raft.role, n.raft.Term)
		}
	}
}

// §6: the other nodes do not tell a member that it was removed. It may campaign until it has
// applied its removal, but not afterwards.
func TestRemovedFollowerDoesNotCampaign(t *testing.T) {
	n := leaderOf(t, nil)
	n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 3})
	n.drain(t)
	n.Tick()
	if sent := n.propose(t, 3, "x"); len(sent) > 0 {
		t.Errorf("the leader still sends the removed node %s", lines(sent))
	}

	kind, data := marshalled(t, pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 1})
	n = nodeWith(t, 1, 0, 1)
	n.step(t, pb.Message{
		Type: pb.MsgApp, From: 2, To: 1, Term: 1, Index: 1, LogTerm: 1,
		Entries: []pb.Entry{{Term: 1, Index: 2, Type: kind, Data: data}},
	})
	if err := n.Campaign(); err != nil || n.raft.role != StateCandidate {
		t.Errorf("before its removal was committed, the node became %v, %v", n.raft.role, err)
	}

	n = nodeWith(t, 1, 0, 1)
	n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 1})
	for range 100 {
		n.Tick()
	}
	if err := n.Campaign(); err != nil || n.raft.role != StateFollower || n.raft.Term != 1 {
		t.Errorf("%v in term %d, %v", n.raft.role, n.raft.Term, err)
	}
}

// groupThatMissedCommit returns a group whose leader, node 1, has committed the write "kept" and a membership change. The
// other nodes have the change, but neither its commit index nor the write after it. Node 4, if there is one, is down.
func groupThatMissedCommit(t *testing.T, voters int, change string, configure func(*Config)) *group {
	g := newGroup(t, voters, configure)
	delete(g.nodes, 4)
	g.elect(1)
	leader := g.nodes[1]
	err := errors.Join(leader.Propose([]byte("kept")), leader.ProposeConfChange(v2(pb.ConfChangeTransitionAuto, change)))
	for _, m := range leader.drain(t) {
		if n := g.nodes[m.To]; n != nil {
			mustStep(t, n, m)
		}
	}
	if err := errors.Join(err, leader.Propose([]byte("unsent"))); err != nil {
		t.Fatal(err)
	}
	g.drop = func(m pb.Message) bool { return m.From == 1 }
	g.settle()
	g.drop = nil
	if leader.raft.isVoter(1) || !g.nodes[2].raft.isVoter(1) {
		t.Fatal("node 1 must have applied the change, but node 2 must not")
	}
	return g
}

// The other nodes need the vote of a former leader, which has a newer log, but cannot campaign.
func TestRemovedLeaderDoesNotBlockElections(t *testing.T) {
	for _, tt := range []struct {
		name               string
		voters             int
		change             string
		restart, laterTerm bool
	}{
		{name: "two voters", voters: 2, change: "r1"},
		{name: "two voters that restart", voters: 2, change: "r1", restart: true},
		{name: "four voters", voters: 4, change: "r1"},
		{name: "the leader becomes a learner", voters: 4, change: "l1"},
		{name: "candidates in a later term", voters: 4, change: "r1", laterTerm: true},
	} {
		for _, preVote := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, PreVote=%t", tt.name, preVote), func(t *testing.T) {
				configure := func(c *Config) { c.PreVote, c.CheckQuorum, c.StepDownOnRemoval = preVote, true, true }
				g := groupThatMissedCommit(t, tt.voters, tt.change, configure)
				for id, n := range g.nodes {
					if tt.laterTerm && id != 1 {
						n.raft.becomeFollower(n.raft.Term+1, None)
					}
					if tt.restart {
						c := testConfig(id, n.storage)
						configure(c)
						rn, err := NewRawNode(c)
						if err != nil {
							t.Fatal(err)
						}
						g.nodes[id] = &member{RawNode: rn, storage: n.storage}
					}
				}
				for range 100 {
					for _, n := range g.nodes {
						n.Tick()
					}
					g.settle()
				}
				if err := g.nodes[2].Propose([]byte("new")); err != nil {
					t.Fatalf("a write after 100 ticks returns %v", err)
				}
				g.settle()
				var writes []string
				for _, e := range g.nodes[2].applied {
					if e.Type == pb.EntryNormal && len(e.Data) > 0 {
						writes = append(writes, string(e.Data))
					}
				}
				if want := []string{"kept", "new"}; !slices.Equal(writes, want) {
					t.Errorf("node 2 has applied %q, want %q", writes, want)
				}
			})
		}
	}
}

// §5.3: only the same index and term prove that the candidate has the committed entry that a rejection names.
func TestCandidateCommitsOnlyMatchingEntry(t *testing.T) {
	for _, tt := range []struct {
		name   string
		named  entryID
		commit uint64
		role   StateType
	}{
		{"same entry", entryID{term: 2, index: 2}, 2, StateFollower},
		{"missing entry", entryID{term: 2, index: 4}, 1, StateCandidate},
		{"earlier term", entryID{term: 1, index: 2}, 1, StateCandidate},
		{"later term", entryID{term: 3, index: 2}, 1, StateCandidate},
		{"already committed", entryID{term: 1, index: 1}, 1, StateCandidate},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := nodeWith(t, 3, 1, 1, 2, 2)
			if err := n.Campaign(); err != nil {
				t.Fatal(err)
			}
			n.step(t, pb.Message{Type: pb.MsgVoteResp, From: 2, To: 1, Term: 4, Reject: true, LogTerm: tt.named.term, Commit: tt.named.index})
			want := pb.HardState{Term: 4, Vote: 1, Commit: tt.commit}
			if st := n.BasicStatus(); st.HardState != want || st.RaftState != tt.role {
				t.Errorf("the node is %v with %v, want %v with %v", st.RaftState, st.HardState, tt.role, want)
			}
		})
	}
}

func TestVoterDoesNotShareCommit(t *testing.T) {
	n := nodeWith(t, 1, 1, 1)
	if m := one(t, n.step(t, pb.Message{Type: pb.MsgVote, From: 2, To: 1, Term: 2})); !m.Reject || m.Commit != 0 || m.LogTerm != 0 {
		t.Errorf("the response is %s, want a rejection that names no entry", DescribeMessage(m, nil))
	}
}

func TestLateRejectionDoesNotDeposeLeader(t *testing.T) {
	n := nodeWith(t, 1, 0, 1)
	n.lead(t)
	n.step(t, pb.Message{Type: pb.MsgPreVoteResp, From: 3, To: 1, Term: 1, Reject: true, LogTerm: 1, Commit: 1})
	if n.raft.role != StateLeader {
		t.Errorf("the leader has become %v", n.raft.role)
	}
}
