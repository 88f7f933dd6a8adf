// The loop of a Node: how it handles proposals, and when it hands out a Ready.
//
//	diss. §10.2.2 (batching)
//
// replicate_batch_test.go tests how a leader batches proposals, without the channels of a Node.

package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "example.com/raftexample/raft/raftpb"
)

// nextReady receives and handles the current Ready, or reports that there is none.
func nextReady(t *testing.T, n Node, s *MemoryStorage) (Ready, bool) {
	t.Helper()
	synctest.Wait()
	select {
	case rd := <-n.Ready():
		if err := errors.Join(s.Append(rd.Entries), s.SetHardState(rd.HardState)); err != nil {
			t.Fatal(err)
		}
		n.Advance()
		return rd, true
	default:
		return Ready{}, false
	}
}

func mustStepNode(t *testing.T, n Node, m pb.Message) {
	t.Helper()
	if err := n.Step(t.Context(), m); err != nil {
		t.Fatal(err)
	}
}

func mustPropose(t *testing.T, n Node, data ...string) {
	t.Helper()
	for _, d := range data {
		if err := n.Propose(t.Context(), []byte(d)); err != nil {
			t.Fatal(err)
		}
	}
}

// leaderNode returns the leader of three nodes in term 1. Entry 1 is committed, and there is
// nothing to do.
func leaderNode(t *testing.T) (Node, *MemoryStorage) {
	t.Helper()
	s := storageWith(1, 2, 3)
	n := RestartNode(testConfig(1, s))
	if err := n.Campaign(t.Context()); err != nil {
		t.Fatal(err)
	}
	handleReadys(t, n, s)
	mustStepNode(t, n, pb.Message{Type: pb.MsgVoteResp, From: 2, To: 1, Term: 1})
	handleReadys(t, n, s)
	for _, id := range []uint64{2, 3} {
		mustStepNode(t, n, appendAck(id, 1, 1))
	}
	handleReadys(t, n, s)
	if st := n.Status(); st.RaftState != StateLeader || st.Commit != 1 {
		t.Fatalf("%v", st)
	}
	return n, s
}

// appendsTo returns the number of entries in each append to a node.
func appendsTo(id uint64, rd Ready) (counts []int) {
	for _, m := range rd.Messages {
		if m.Type == pb.MsgApp && m.To == id {
			counts = append(counts, len(m.Entries))
		}
	}
	return counts
}

// diss. §10.2.2: entries that are proposed while a Ready is being saved are sent with the next
// Ready, in one append per peer. Until these entries are committed, newly proposed entries wait,
// but no longer than a tick.
func TestNodeBatchesProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := leaderNode(t)
		defer n.Stop()
		mustStepNode(t, n, heartbeatResp(2, 1, 0))
		if err := n.ReadIndex(t.Context(), []byte("r")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		rd := <-n.Ready()
		mustPropose(t, n, "a", "b", "c")
		if counts := appendsTo(2, rd); len(counts) > 0 {
			t.Errorf("appends %v before anything was proposed", counts)
		}
		n.Advance()
		rd, ok := nextReady(t, n, s)
		if counts := appendsTo(2, rd); !ok || !slices.Equal(counts, []int{3}) || !slices.Equal(appendsTo(3, rd), []int{3}) {
			t.Errorf("appends of %v entries, want one of 3: %s", counts, DescribeReady(rd, nil))
		}

		for _, name := range []string{"d", "e"} {
			mustPropose(t, n, name)
			if rd, ok := nextReady(t, n, s); ok {
				t.Errorf("%s did not wait for the current round: %s", name, DescribeReady(rd, nil))
			}
			n.Tick()
			if rd, ok := nextReady(t, n, s); !ok || !slices.Equal(appendsTo(2, rd), []int{1}) {
				t.Errorf("%s waited longer than a tick: %t, %s", name, ok, DescribeReady(rd, nil))
			}
		}
	})
}

// When the leader is lost, proposals wait again. A node that must not forward proposals, or that
// is campaigning, drops them and returns an error.
func TestProposalsWithoutLeaderWaitOrFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testConfig(1, storageWith(1, 2, 3))
		c.DisableProposalForwarding = true
		n := RestartNode(c)
		defer n.Stop()
		mustStepNode(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1})
		if err := n.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrProposalDropped) {
			t.Errorf("without forwarding: %v", err)
		}
		if err := n.ProposeConfChange(t.Context(), pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 3}); !errors.Is(err, ErrProposalDropped) {
			t.Errorf("a membership change, without forwarding: %v", err)
		}
		if err := n.ForgetLeader(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := n.Propose(ctx, []byte("x")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a leader: %v", err)
		}
	})
}

// The user's reports reach the state machine.
func TestNodeForwardsReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := leaderNode(t)
		defer n.Stop()
		state := func(id uint64) string {
			pr := n.Status().Progress[id]
			return pr.String()
		}
		n.ReportUnreachable(2)
		if got, want := state(2), "StateProbe match=1 next=2"; got != want {
			t.Errorf("unreachable: %s, want %s", got, want)
		}
		for status, want := range map[SnapshotStatus]string{
			SnapshotFinish: "StateProbe match=1 next=10 paused", SnapshotFailure: "StateProbe match=1 next=2 paused",
		} {
			synctest.Wait()
			n.(*node).rn.raft.trk.Progress[3].BecomeSnapshot(9)
			n.ReportSnapshot(3, status)
			if got := state(3); got != want {
				t.Errorf("snapshot with status %d: %s, want %s", status, got, want)
			}
		}
		n.TransferLeadership(t.Context(), 1, 2)
		if st := n.Status(); st.LeadTransferee != 2 {
			t.Errorf("transferring leadership to %d", st.LeadTransferee)
		}
		if rd, ok := nextReady(t, n, s); !ok || len(rd.Messages) != 1 || rd.Messages[0].Type != pb.MsgTimeoutNow {
			t.Errorf("%s", DescribeReady(rd, nil))
		}
	})
}

// The loop handles a limited number of entries and bytes in one batch. Other proposals wait for the
// next batch.
func TestInboxBatchesAreLimited(t *testing.T) {
	for name, tt := range map[string]struct {
		proposals []proposal
		want      []int // the number of proposals in each batch
	}{
		"entries": {slices.Repeat([]proposal{{entries: make([]pb.Entry, maxBatchEntries/2)}}, 5), []int{2, 2, 1}},
		"bytes":   {slices.Repeat([]proposal{{entries: []pb.Entry{{Data: make([]byte, maxBatchBytes/2)}}}}, 5), []int{2, 2, 1}},
		"small":   {slices.Repeat([]proposal{{entries: []pb.Entry{{}}}}, 5), []int{5}},
		"large":   {slices.Repeat([]proposal{{entries: []pb.Entry{{Data: make([]byte, 2*maxBatchBytes)}}}}, 2), []int{1, 1}},
	} {
		in := inbox{notifyc: make(chan struct{}, 1)}
		for i := range tt.proposals {
			in.put(&tt.proposals[i])
		}
		var got []int
		for len(in.notifyc) > 0 { // as long as the inbox wakes the loop
			<-in.notifyc
			got = append(got, len(in.take(nil)))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: batches of %v, want %v", name, got, tt.want)
		}
	}
}

// Each proposal becomes one entry, whatever was proposed earlier. A membership change does not
// delay proposals if this node is still a member.
func TestProposalsDoNotMix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := electedNode(t, nil)
		defer n.Stop()
		var got []string
		for i := range 5 {
			if i == 2 {
				n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeAddLearnerNode, NodeID: 2})
			}
			mustPropose(t, n, fmt.Sprint(i))
			for _, e := range handleReadys(t, n, s) {
				got = append(got, string(e.Data))
			}
		}
		if want := []string{"0", "1", "2", "3", "4"}; !slices.Equal(got, want) {
			t.Errorf("committed %q, want %q", got, want)
		}
	})
}

// Propose waits for a leader, and then for the result. Concurrent proposals are all appended.
func TestProposeFromManyGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		u := startApplication(t, ctx, nil)
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() { // there is no leader yet
				if err := u.Propose(ctx, fmt.Appendf(nil, "%d", i)); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		synctest.Wait()
		u.mu.Lock()
		if len(u.applied) != 100 || u.lead != 1 {
			t.Errorf("%d applied, leader %d", len(u.applied), u.lead)
		}
		u.mu.Unlock()
		cancel()
		<-u.done
		u.Stop()
	})
}

// If a batch exceeds the limit for uncommitted entries, the proposals that fit are appended, and
// each caller receives its own result.
func TestBatchBeyondTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		u := startApplication(t, ctx, func(c *Config) { c.MaxUncommittedEntriesSize = 100 })
		var mu sync.Mutex
		var taken, dropped int
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				err := u.Propose(ctx, make([]byte, 40))
				mu.Lock()
				defer mu.Unlock()
				switch {
				case err == nil:
					taken++
				case errors.Is(err, ErrProposalDropped):
					dropped++
				default:
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if taken < 2 || dropped == 0 {
			t.Errorf("%d taken, %d dropped", taken, dropped)
		}
		synctest.Wait()
		u.mu.Lock()
		if len(u.applied) != taken {
			t.Errorf("%d applied, %d taken", len(u.applied), taken)
		}
		u.mu.Unlock()
		cancel()
		<-u.done
		u.Stop()
	})
}

// Without a leader, Propose returns when its context is canceled, or when the node stops.
func TestProposeWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := RestartNode(testConfig(1, storageWith(1, 2, 3)))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := n.Propose(ctx, []byte("x")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the deadline: %v", err)
		}
		ended := make(chan error)
		go func() { ended <- n.Propose(t.Context(), []byte("x")) }()
		synctest.Wait()
		n.Stop()
		if err := <-ended; !errors.Is(err, ErrStopped) {
			t.Errorf("after Stop: %v", err)
		}
	})
}

// A membership change may be applied before Advance. A node that was removed does not accept
// proposals until the leader changes, unless it is added again.
func TestProposalsOfARemovedNodeWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storageWith(1, 2)
		n := RestartNode(testConfig(1, s))
		defer n.Stop()
		heartbeat := pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1}
		if err := n.Step(t.Context(), heartbeat); err != nil {
			t.Fatal(err)
		}
		<-n.Ready() // without Advance
		remove := pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 1}
		if cs := n.ApplyConfChange(remove); len(cs.Voters) != 1 || cs.Voters[0] != 2 {
			t.Errorf("%v", cs)
		}
		n.Advance()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := n.Propose(ctx, []byte("x")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the removal: %v", err)
		}
		heartbeat.From, heartbeat.Term = 3, 2
		if err := n.Step(t.Context(), heartbeat); err != nil {
			t.Fatal(err)
		}
		if err := n.Propose(t.Context(), []byte("x")); err != nil {
			t.Errorf("with another leader: %v", err)
		}
	})
}

// A node that was removed accepts proposals as soon as it is a member again, although the leader is the same.
func TestNodeThatIsAddedAgainAcceptsProposals(t *testing.T) {
	for name, add := range map[string]func(*testing.T, Node){
		"by a membership change": func(_ *testing.T, n Node) { n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 1}) },
		"by a snapshot": func(t *testing.T, n Node) {
			meta := pb.SnapshotMetadata{Index: 9, Term: 1, ConfState: pb.ConfState{Voters: []uint64{1, 2}}}
			mustStepNode(t, n, pb.Message{Type: pb.MsgSnap, From: 2, To: 1, Term: 1, Snapshot: &pb.Snapshot{Metadata: meta}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := RestartNode(testConfig(1, storageWith(1, 2)))
				defer n.Stop()
				mustStepNode(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1})
				n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 1})
				add(t, n)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if err := n.Propose(ctx, []byte("x")); err != nil {
					t.Errorf("Propose returns %v, want nil", err)
				}
			})
		})
	}
}

// A node that is not a member yet keeps forwarding proposals when another member is added.
func TestNonMemberForwardsProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := RestartNode(testConfig(1, storageWith(2, 3)))
		defer n.Stop()
		mustStepNode(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1})
		n.ApplyConfChange(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 4})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := n.Propose(ctx, []byte("x")); err != nil {
			t.Error(err)
		}
	})
}

// Propose and ProposeConfChange return an error if the proposal was dropped. A proposal from a peer
// is dropped without an error.
func TestDroppedProposalsOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := electedNode(t, func(c *Config) { c.MaxUncommittedEntriesSize = 1 })
		defer n.Stop()
		if err := n.Propose(t.Context(), []byte("much too large, but the first proposal")); err != nil {
			t.Error(err)
		}
		if err := n.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrProposalDropped) {
			t.Errorf("Propose: %v", err)
		}
		if err := n.Step(t.Context(), pb.Message{Type: pb.MsgProp, From: 2, Entries: []pb.Entry{{Data: []byte("y")}}}); err != nil {
			t.Errorf("Step: %v", err)
		}
		change := pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 2}
		if err := n.ProposeConfChange(t.Context(), change); !errors.Is(err, ErrProposalDropped) {
			t.Errorf("ProposeConfChange: %v", err)
		}
		if committed := handleReadys(t, n, s); len(committed) != 1 {
			t.Errorf("committed %v, want only the first proposal", committed)
		}
	})
}

// A proposal without entries from a peer does not stop a node, whether it arrives alone or in a
// batch that exceeds the limit.
func TestEmptyProposalIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := electedNode(t, func(c *Config) { c.MaxUncommittedEntriesSize = 1 })
		defer n.Stop()
		nothing := pb.Message{Type: pb.MsgProp, From: 2, To: 1}
		mustStepNode(t, n, nothing)
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { mustStepNode(t, n, nothing) })
			wg.Go(func() {
				if err := n.Propose(t.Context(), []byte("xx")); err != nil && !errors.Is(err, ErrProposalDropped) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if committed := handleReadys(t, n, s); len(committed) != 1 || string(committed[0].Data) != "xx" {
			t.Errorf("committed %v", committed)
		}
	})
}

// A follower forwards proposals in the order in which they arrived, each in its own message.
func TestForwardedProposalsKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := RestartNode(testConfig(1, storageWith(1, 2, 3)))
		defer n.Stop()
		mustStepNode(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1})
		<-n.Ready()
		mustPropose(t, n, "a", "b")
		mustStepNode(t, n, pb.Message{Type: pb.MsgProp, From: 3, Entries: []pb.Entry{{Data: []byte("c")}}, Context: []byte("of c")})
		n.Advance()
		rd := <-n.Ready()
		var got []string
		for _, m := range rd.Messages {
			got = append(got, fmt.Sprintf("%v %s%s", m.Type, m.Entries[0].Data, m.Context))
		}
		if want := []string{"MsgProp a", "MsgProp b", "MsgProp cof c"}; !slices.Equal(got, want) {
			t.Errorf("sent %q, want %q", got, want)
		}
	})
}

// If a node forwards a proposal that it has received from a peer, the node becomes the sender.
func TestForwardedProposalHasNewSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := RestartNode(testConfig(1, storageWith(1, 2, 3)))
		defer n.Stop()
		stepped := make(chan error)
		go func() { // the proposal waits for a leader
			stepped <- n.Step(t.Context(), pb.Message{Type: pb.MsgProp, From: 3, To: 1, Entries: []pb.Entry{{Data: []byte("x")}}})
		}()
		synctest.Wait()
		select {
		case err := <-stepped:
			t.Fatalf("without a leader: %v", err)
		default:
		}
		if err := n.Step(t.Context(), pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1}); err != nil {
			t.Fatal(err)
		}
		if err := <-stepped; err != nil {
			t.Error(err)
		}
		rd := <-n.Ready()
		if m := rd.Messages[len(rd.Messages)-1]; m.Type != pb.MsgProp || m.From != 1 || m.To != 2 {
			t.Errorf("%s", DescribeReady(rd, nil))
		}
	})
}

// If the context of a pending proposal is canceled before there is a leader, the proposal is not
// appended later.
func TestCanceledProposalIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storageWith(1)
		n := RestartNode(testConfig(1, s))
		defer n.Stop()
		ctx, cancel := context.WithCancel(t.Context())
		cancelled := make(chan error)
		go func() { cancelled <- n.Propose(ctx, []byte("withdrawn")) }()
		kept := make(chan error)
		go func() { kept <- n.Propose(t.Context(), []byte("kept")) }()
		synctest.Wait()
		cancel()
		if err := <-cancelled; err != context.Canceled {
			t.Errorf("the canceled proposal: %v", err)
		}
		if err := n.Campaign(t.Context()); err != nil {
			t.Fatal(err)
		}
		var applied []string
		for len(applied) == 0 {
			rd := <-n.Ready()
			if err := s.SetHardState(rd.HardState); err != nil {
				t.Fatal(err)
			}
			if err := s.Append(rd.Entries); err != nil {
				t.Fatal(err)
			}
			for _, e := range rd.CommittedEntries {
				if len(e.Data) > 0 {
					applied = append(applied, string(e.Data))
				}
			}
			n.Advance()
		}
		if err := <-kept; err != nil || fmt.Sprint(applied) != "[kept]" {
			t.Errorf("still pending: %v; applied %v", err, applied)
		}
	})
}

// After a proposal was withdrawn, the loop may wake up without anything to do.
func TestLoopWakesWithoutProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storageWith(1)
		n := RestartNode(testConfig(1, s))
		defer n.Stop()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := n.Propose(ctx, []byte("withdrawn")); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if err := n.Campaign(t.Context()); err != nil {
			t.Fatal(err)
		}
		if committed := handleReadys(t, n, s); len(committed) != 1 || committed[0].Data != nil {
			t.Errorf("committed %v, want the leader's own entry", committed)
		}
	})
}

// While the user is busy with a Ready, for example because the disk hangs, responses do not pile up without a limit. The
// node still follows a new leader, and keeps the newest responses.
func TestResponsesAreBoundedWhileAReadyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storageWith(1, 2, 3)
		n := RestartNode(testConfig(1, s))
		defer n.Stop()
		mustStepNode(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 5})
		<-n.Ready()
		for range 20_000 {
			mustStepNode(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 5})
			mustStepNode(t, n, pb.Message{Type: pb.MsgPreVote, From: 3, To: 1, Term: 6})
		}
		mustStepNode(t, n, pb.Message{Type: pb.MsgHeartbeat, From: 3, To: 1, Term: 6})
		n.Advance()
		rd, _ := nextReady(t, n, s)
		answersNewLeader := slices.ContainsFunc(rd.Messages, func(m pb.Message) bool { return m.Type == pb.MsgHeartbeatResp && m.To == 3 })
		if len(rd.Messages) > 3*maxRepeated || !answersNewLeader || n.Status().Lead != 3 {
			t.Errorf("%d messages, a response to the new leader: %t, status %v", len(rd.Messages), answersNewLeader, n.Status())
		}
	})
}
