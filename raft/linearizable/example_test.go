package linearizable_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"strconv"
	"time"

	"example.com/raftexample/raft"
	"example.com/raftexample/raft/linearizable"
	pb "example.com/raftexample/raft/raftpb"
)

// A counter in a cluster of one node. Each write returns the new sum.
func Example() {
	disk := raft.NewMemoryStorage()
	node := raft.StartNode(&raft.Config{
		ID: 1, Storage: disk, ElectionTick: 10, HeartbeatTick: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256,
		PreVote: true, CheckQuorum: true, Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}, []raft.Peer{{ID: 1}})
	defer node.Stop()
	clients := linearizable.New[int](linearizable.Config{Node: node})
	sum := 0 // changed only by add
	add := func(command pb.Entry) (int, error) {
		if n, err := strconv.Atoi(string(command.Data)); err == nil {
			sum += n
		}
		return sum, nil // an error would stop every node at this entry, even after a restart
	}
	go serve(node, disk, clients, add)

	ctx := context.Background()
	for clients.Read(ctx) != nil { // until the node is the leader
		time.Sleep(time.Millisecond)
	}
	for _, n := range []string{"20", "30", "-8"} {
		fmt.Println(clients.Write(ctx, []byte(n)))
	}
	// Output:
	// 20 <nil>
	// 50 <nil>
	// 42 <nil>
}

// serve is the loop that handles the node's Readys. It leaves out messages and snapshots; see raft.Ready.
func serve(node raft.Node, disk *raft.MemoryStorage, clients *linearizable.Clients[int], add func(pb.Entry) (int, error)) {
	ticks := time.Tick(time.Millisecond)
	for {
		select {
		case <-ticks:
			node.Tick()
		case rd := <-node.Ready():
			clients.Ready(rd)
			must(disk.Append(rd.Entries))
			if !raft.IsEmptyHardState(rd.HardState) {
				must(disk.SetHardState(rd.HardState))
			}
			for _, e := range rd.CommittedEntries {
				if e.Type == pb.EntryConfChange {
					var change pb.ConfChange
					must(change.Unmarshal(e.Data))
					node.ApplyConfChange(change)
				}
			}
			must(clients.Apply(rd.CommittedEntries, add))
			node.Advance()
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
