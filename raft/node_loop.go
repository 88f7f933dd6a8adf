// The loop: the one goroutine that owns a Node's RawNode, and the inbox, which holds the
// proposals until the loop handles them.
//
// Start at run.

package raft

import (
	"runtime"
	"slices"
	"sync"

	pb "example.com/raftexample/raft/raftpb"
)

// maxBatchEntries and maxBatchBytes limit the proposals that the loop handles in one batch,
// so that other calls do not wait too long.
const (
	maxBatchEntries = 1024
	maxBatchBytes   = 1 << 20
)

// run handles the user's calls one by one, so the RawNode does not need a lock. To disable a case
// of the select statement, it sets the channel of that case to nil.
func (n *node) run() {
	defer close(n.done)
	r := n.rn.raft
	var (
		rd        Ready
		readyc    chan Ready    // nil while there is nothing to hand out
		advancec  chan struct{} // nil unless a Ready waits for Advance
		proposals chan struct{} // nil while proposals have to wait for a leader
		lead      uint64
		overdue   bool // a tick has passed since the last Ready was done
		received  int  // messages that have arrived while a Ready waits for Advance
	)
	for {
		if advancec == nil {
			r.flushAppends(overdue)
			overdue = false
			// While new entries wait for flushAppends, they need not be stored yet, either.
			if n.rn.HasReady() && !n.rn.onlyBatchedEntries() {
				rd = n.rn.readyWithoutAccept() // a newer Ready can replace this one until the user receives it
				readyc = n.readyc
			}
		}
		if lead != r.lead || proposals == nil && r.self != nil {
			lead = r.lead
			proposals = nil
			if lead != None {
				proposals = n.inbox.notifyc
			}
		}

		select {
		case <-proposals:
			n.propose()
		case m := <-n.recvc:
			n.receive(m)
			if advancec != nil {
				if received++; received%maxRepeated == 0 {
					r.outbox.dropRepeated()
				}
			}
		case cc := <-n.confc:
			wasMember := r.self != nil
			cs := r.applyConfChange(cc)
			if wasMember && r.self == nil {
				proposals = nil // until the leader changes or this node is added again, because they would be dropped
			}
			n.confstatec <- cs
		case <-n.tickc:
			n.rn.Tick()
			overdue = true
		case readyc <- rd:
			n.rn.acceptReady(&rd)
			readyc = nil
			if !n.rn.async {
				advancec = n.advancec
			}
			rd = Ready{} // so that its memory can be freed
		case <-advancec:
			n.rn.Advance(Ready{}) // the argument is ignored
			advancec, received = nil, 0
		case answer := <-n.statusc:
			answer <- getStatus(r)
		case <-n.stopc:
			return
		}
	}
}

// receive steps a message from outside. It ignores responses from nodes that are not members.
func (n *node) receive(m pb.Message) {
	r := n.rn.raft
	if IsResponseMsg(m.Type) && !IsLocalMsgTarget(m.From) && r.trk.Progress[m.From] == nil {
		return
	}
	if err := r.Step(m); err != nil {
		r.logger.Debugf("node %d cannot handle %v from %d: %v", r.id, m.Type, m.From, err)
	}
}

// propose steps the pending proposals, and returns the result to each caller. If the whole
// batch is within the limit, a leader appends it in one step, and sends each peer one message
// for the whole batch.
func (n *node) propose() {
	// Let goroutines that are about to propose do so now. With 64 proposers, BenchmarkNode is then twice as fast.
	runtime.Gosched()
	n.batch = n.inbox.take(n.batch[:0])
	together := n.proposeBatch()
	for i, p := range n.batch {
		if together {
			p.result <- nil
		} else {
			p.result <- n.proposeEntries(p.entries, p.context)
		}
		n.batch[i] = nil
	}
}

// proposeBatch appends the whole batch and returns true, or appends nothing and returns false.
func (n *node) proposeBatch() bool {
	r := n.rn.raft
	if len(n.batch) < 2 || r.role != StateLeader {
		return false
	}
	n.entries = n.entries[:0]
	for _, p := range n.batch {
		n.entries = append(n.entries, p.entries...)
	}
	defer clear(n.entries)
	return payloadSize(n.entries) <= r.maxUncommittedSize && n.proposeEntries(n.entries, nil) == nil
}

func (n *node) proposeEntries(entries []pb.Entry, context []byte) error {
	r := n.rn.raft
	return r.Step(pb.Message{Type: pb.MsgProp, From: r.id, Entries: entries, Context: context})
}

// proposal holds entries for the loop, and the channel for the result.
type proposal struct {
	entries  []pb.Entry
	context  []byte      // of the message that contained the proposal
	entryBuf [1]pb.Entry // room for one entry, which is the usual case
	result   chan error  // buffered, because the caller may have given up
}

// inbox holds proposals until the loop takes them. They wait in a list instead of a channel,
// so the loop receives all of them together, and only the first has to wake the loop.
type inbox struct {
	notifyc chan struct{} // holds a token while proposals are pending, and sometimes when none are

	mu      sync.Mutex
	pending []*proposal
}

func (in *inbox) signal() {
	select {
	case in.notifyc <- struct{}{}:
	default: // the loop has not received the last signal yet
	}
}

// put adds a proposal.
func (in *inbox) put(p *proposal) {
	in.mu.Lock()
	in.pending = append(in.pending, p)
	first := len(in.pending) == 1
	in.mu.Unlock()
	if first {
		in.signal()
	}
}

// remove removes a proposal, unless the loop has taken it.
func (in *inbox) remove(p *proposal) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if i := slices.Index(in.pending, p); i >= 0 {
		in.pending = slices.Delete(in.pending, i, i+1)
	}
}

// take moves the pending proposals to batch, up to limits that prevent one message from
// growing without bounds.
func (in *inbox) take(batch []*proposal) []*proposal {
	in.mu.Lock()
	defer in.mu.Unlock()
	n, entries, size := 0, 0, uint64(0)
	for n < len(in.pending) && entries < maxBatchEntries && size < maxBatchBytes {
		entries += len(in.pending[n].entries)
		size += payloadSize(in.pending[n].entries)
		n++
	}
	batch = append(batch, in.pending[:n]...)
	in.pending = slices.Delete(in.pending, 0, n)
	if len(in.pending) > 0 {
		in.signal()
	}
	return batch
}
