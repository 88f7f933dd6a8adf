// Sentences about the reads that a node may answer.

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	pb "example.com/raftexample/raft/raftpb"
)

var readState = regexp.MustCompile(`\{(\d+) "([^"]*)"\}`) // as the story prints it: {2 "one"}

// describeReads describes the reads that a node may answer. A read must see every write that was committed before the read
// began. Comparing indexes is not enough, because without one of Raft's rules, a node can apply another entry at a write's index.
func (w *narrator) describeReads(d *work) {
	_, states, _ := strings.Cut(d.printed, "ReadStates ")
	for _, state := range readState.FindAllStringSubmatch(states, -1) {
		index := uint64(number(state[1]))
		seen := w.applied[d.id]
		for _, m := range d.received {
			if m.Type == pb.MsgReadIndexResp { // a follower first catches up with the sender, even if it knows no leader yet
				seen = slices.Concat(seen, between(w.applied[m.From], d.now.Commit, index))
			}
		}
		missing := slices.DeleteFunc(difference(w.committed[:w.reads[state[2]]], seen), func(e pb.Entry) bool { return !hasText([]pb.Entry{e}) })
		delete(w.reads, state[2])
		function, text := "startRead", fmt.Sprintf("Node %d answers the read without asking any other node.", d.id)
		switch {
		case d.hasReceived(pb.MsgReadIndexResp):
			function, text = "handleReadIndexResp", fmt.Sprintf("Node %d may answer the read as soon as it has applied entry %d.", d.id, index)
		case d.hasReceived(pb.MsgHeartbeatResp):
			function, text = "respondToRead", fmt.Sprintf("A majority confirms that node %d is still the leader, so it may answer the read.", d.id)
		}
		if len(missing) > 0 {
			w.reportViolation("read.go", function, "Node %d answers the read without %s, which %s committed before the read began. This is a stale read!", d.id, names(missing), agree(len(missing), "was", "were"))
		} else {
			w.add("read.go", function, "%s", text)
		}
	}
}
