// The differences between the libraries' Nodes. Start at TestNodeBatchesProposals.

package interop

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	theirs "go.etcd.io/raft/v3"
	theirpb "go.etcd.io/raft/v3/raftpb"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
)

// loop is a Node of either library, with its storage.
type loop struct {
	campaign func() error
	propose  func(data string) error
	remove   func() error // member 3
	apply    func(pb.ConfChange)
	step     func(pb.Message) error
	ready    func() []pb.Message // gets a Ready, stores its data, and returns its messages
	advance  func()
	stop     func()
}

// These nodes have two peers, which exist only as messages. The log begins after entry 1.
var (
	loopConfig = raft.Config{
		ID: 1, ElectionTick: 10, HeartbeatTick: 1, MaxSizePerMsg: math.MaxUint64, MaxInflightMsgs: 16, Logger: discardLogger{},
		DisableProposalForwarding: true,
	}
	threeVoters = pb.Snapshot{Metadata: pb.SnapshotMetadata{Term: 1, Index: 1, ConfState: pb.ConfState{Voters: []uint64{1, 2, 3}}}}
)

func ourLoop() loop {
	s := raft.NewMemoryStorage()
	must(s.ApplySnapshot(threeVoters))
	c := loopConfig
	c.Storage = s
	n := raft.RestartNode(&c)
	ctx := context.Background()
	return loop{
		campaign: func() error { return n.Campaign(ctx) },
		propose:  func(data string) error { return n.Propose(ctx, []byte(data)) },
		remove:   func() error { return n.ProposeConfChange(ctx, pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 3}) },
		apply:    func(cc pb.ConfChange) { n.ApplyConfChange(cc) },
		step:     func(m pb.Message) error { return n.Step(ctx, m) },
		ready: func() []pb.Message {
			rd := <-n.Ready()
			must(errors.Join(s.Append(rd.Entries), s.SetHardState(rd.HardState)))
			return rd.Messages
		},
		advance: n.Advance, stop: n.Stop,
	}
}

func theirLoop() loop {
	s := theirs.NewMemoryStorage()
	must(s.ApplySnapshot(convert[theirpb.Snapshot](threeVoters)))
	n := theirs.RestartNode(theirConfig(loopConfig, s))
	ctx := context.Background()
	return loop{
		campaign: func() error { return n.Campaign(ctx) },
		propose:  func(data string) error { return n.Propose(ctx, []byte(data)) },
		remove: func() error {
			return n.ProposeConfChange(ctx, theirpb.ConfChange{Type: theirpb.ConfChangeRemoveNode, NodeID: 3})
		},
		apply: func(cc pb.ConfChange) { n.ApplyConfChange(convert[theirpb.ConfChange](cc)) },
		step:  func(m pb.Message) error { return n.Step(ctx, convert[theirpb.Message](m)) },
		ready: func() []pb.Message {
			rd := <-n.Ready()
			must(errors.Join(s.Append(rd.Entries), s.SetHardState(rd.HardState)))
			return convert[[]pb.Message](rd.Messages)
		},
		advance: n.Advance, stop: n.Stop,
	}
}

// lead makes a node the leader, and commits entry 2. The caller must still call Advance for
// the last Ready.
func (l loop) lead() {
	must(l.campaign())
	l.ready()
	l.advance()
	must(l.step(pb.Message{Type: pb.MsgVoteResp, From: 2, To: 1, Term: 1}))
	l.ready()
	l.advance()
	must(l.step(pb.Message{Type: pb.MsgAppResp, From: 2, To: 1, Term: 1, Index: 2}))
	l.ready()
}

// A leader receives three proposals while the program saves a Ready, and then sends MsgApps.
func TestNodeBatchesProposals(t *testing.T) {
	for name, side := range map[string]struct {
		start func() loop
		want  []int // number of entries in each MsgApp
	}{"etcd": {theirLoop, []int{1, 1, 1}}, "ours": {ourLoop, []int{3}}} {
		synctest.Test(t, func(t *testing.T) {
			n := side.start()
			defer n.stop()
			n.lead()
			for range 3 {
				must(n.propose("x"))
			}
			n.advance()
			var got []int
			for _, m := range n.ready() {
				if m.Type == pb.MsgApp && m.To == 2 {
					got = append(got, len(m.Entries))
				}
			}
			if !slices.Equal(got, side.want) {
				t.Errorf("%s sent MsgApps with %v entries, want %v", name, got, side.want)
			}
		})
	}
}

// A leader has sent entry 2 to a peer that does not answer. Then the peer answers a heartbeat.
func TestNodeRepeatsAProbeWithoutEntries(t *testing.T) {
	for name, side := range map[string]struct {
		start func() loop
		want  int // number of entries in the repeated MsgApp
	}{"etcd": {theirLoop, 1}, "ours": {ourLoop, 0}} {
		synctest.Test(t, func(t *testing.T) {
			n := side.start()
			defer n.stop()
			n.lead()
			n.advance()
			must(n.step(pb.Message{Type: pb.MsgHeartbeatResp, From: 3, To: 1, Term: 1}))
			repeated := slices.DeleteFunc(n.ready(), func(m pb.Message) bool { return m.Type != pb.MsgApp || m.To != 3 })
			if len(repeated) != 1 || repeated[0].Index != 1 || len(repeated[0].Entries) != side.want {
				t.Errorf("%s sent %v, want a MsgApp with %d entries", name, repeated, side.want)
			}
		})
	}
}

// A follower that does not forward proposals receives a membership change.
func TestNodeReportsDroppedChanges(t *testing.T) {
	for name, side := range map[string]struct {
		start func() loop
		want  error
	}{"etcd": {theirLoop, nil}, "ours": {ourLoop, raft.ErrProposalDropped}} {
		synctest.Test(t, func(t *testing.T) {
			n := side.start()
			defer n.stop()
			must(n.step(pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1}))
			if err := n.remove(); !errors.Is(err, side.want) {
				t.Errorf("%s returned %v, want %v", name, err, side.want)
			}
		})
	}
}

// A follower is removed and added again, and then receives a proposal. It does not forward proposals, so it drops the proposal as
// soon as it handles it.
func TestNodeHandlesProposalsWhenAddedAgain(t *testing.T) {
	for name, side := range map[string]struct {
		start   func() loop
		handles bool
	}{"etcd": {theirLoop, false}, "ours": {ourLoop, true}} {
		synctest.Test(t, func(t *testing.T) {
			n := side.start()
			defer n.stop()
			must(n.step(pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 1}))
			n.apply(pb.ConfChange{Type: pb.ConfChangeRemoveNode, NodeID: 1})
			n.apply(pb.ConfChange{Type: pb.ConfChangeAddNode, NodeID: 1})
			returned := make(chan error, 1)
			go func() { returned <- n.propose("x") }()
			synctest.Wait()
			if handled := len(returned) == 1; handled != side.handles {
				t.Errorf("%s has handled the proposal: %t, want %t", name, handled, side.handles)
			}
		})
	}
}

// A leader receives a proposal without entries from a peer. The panic of etcd's Node would end
// the test, so this one uses its RawNode.
func TestNodeIgnoresEmptyProposal(t *testing.T) {
	nothing := pb.Message{Type: pb.MsgProp, From: 2, To: 1}
	differ(t, plainPlan(3), "panic", "panic", func(c *cluster) any {
		c.elect(1)
		return c.member(1).node.Step(nothing)
	})
	synctest.Test(t, func(t *testing.T) {
		n := ourLoop()
		defer n.stop()
		n.lead()
		must(n.step(nothing))
		must(n.propose("something"))
		n.advance()
		if len(n.ready()) == 0 {
			t.Error("the node no longer responds")
		}
	})
}

func TestNodeDropsOldResponses(t *testing.T) {
	const heartbeats = 10_000
	for name, side := range map[string]struct {
		start    func() loop
		keepsAll bool
	}{"etcd": {theirLoop, true}, "ours": {ourLoop, false}} {
		synctest.Test(t, func(t *testing.T) {
			n := side.start()
			defer n.stop()
			heartbeat := pb.Message{Type: pb.MsgHeartbeat, From: 2, To: 1, Term: 2}
			must(n.step(heartbeat))
			n.ready()
			for range heartbeats {
				must(n.step(heartbeat))
			}
			n.advance()
			if sent := len(n.ready()); sent == 0 || (sent == heartbeats) != side.keepsAll {
				t.Errorf("%s sent %d responses to %d heartbeats", name, sent, heartbeats)
			}
		})
	}
}
