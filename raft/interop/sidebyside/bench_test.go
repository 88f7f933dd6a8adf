// Package sidebyside contains benchmarks of the Raft library. They also run with etcd's library
// after a change of the import paths. To compare both libraries, run these commands in raft/interop:
//
//	cp -r sidebyside etcd36
//	perl -pi -e 's|"example.com/raftexample/raft|"go.etcd.io/raft/v3|' etcd36/*.go
//	go test -bench . -benchmem -benchtime 100ms -count 10 ./etcd36 >etcd.txt
//	go test -bench . -benchmem -benchtime 100ms -count 10 ./sidebyside >ours.txt
//	go run golang.org/x/perf/cmd/benchstat@latest -ignore pkg etcd.txt ours.txt
//	rm -r etcd36 etcd.txt ours.txt
//
// This file benchmarks RawNodes on a single goroutine, and Nodes with one goroutine each.
// codec_test.go benchmarks the encoding.
package sidebyside

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"sync"
	"testing"

	"example.com/raftexample/raft"
	"example.com/raftexample/raft/raftpb"
)

const leader = 0 // index of the leader in the cluster

// configs returns the configurations and storages of n new voters.
func configs(n int) (configs []*raft.Config, stores []*raft.MemoryStorage) {
	start := raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{Index: 1, Term: 1}}
	for id := range uint64(n) {
		start.Metadata.ConfState.Voters = append(start.Metadata.ConfState.Voters, id+1)
	}
	for id := range uint64(n) {
		store := raft.NewMemoryStorage()
		must(store.ApplySnapshot(start))
		stores = append(stores, store)
		configs = append(configs, &raft.Config{
			ID: id + 1, ElectionTick: 1 << 20, HeartbeatTick: 1, Storage: store,
			MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256, Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		})
	}
	return configs, stores
}

// compact removes all but the last entries of a long log.
func compact(store *raft.MemoryStorage, applied, keep uint64) {
	first, err := store.FirstIndex()
	must(err)
	if applied > first+4096 {
		must(store.Compact(applied - keep))
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// cluster is a group of RawNodes on one goroutine. Its network is reliable.
type cluster struct {
	nodes   []*raft.RawNode
	stores  []*raft.MemoryStorage
	inbox   []raftpb.Message
	applied uint64 // number of entries applied by the last node
	reads   int    // number of answered reads on all nodes
}

// newCluster starts n nodes and makes the first one the leader.
func newCluster(n int) *cluster {
	configs, stores := configs(n)
	c := &cluster{stores: stores}
	for _, config := range configs {
		node, err := raft.NewRawNode(config)
		must(err)
		c.nodes = append(c.nodes, node)
	}
	must(c.nodes[leader].Campaign())
	c.settle()
	return c
}

// settle runs all nodes until they are idle.
func (c *cluster) settle() {
	for {
		for i, node := range c.nodes {
			for node.HasReady() {
				c.handle(i, node.Ready())
			}
		}
		if len(c.inbox) == 0 {
			return
		}
		for _, m := range c.inbox {
			must(c.nodes[m.To-1].Step(m))
		}
		c.inbox = c.inbox[:0]
	}
}

func (c *cluster) handle(i int, rd raft.Ready) {
	if !raft.IsEmptyHardState(rd.HardState) {
		must(c.stores[i].SetHardState(rd.HardState))
	}
	must(c.stores[i].Append(rd.Entries))
	c.inbox = append(c.inbox, rd.Messages...)
	if n := len(rd.CommittedEntries); n > 0 && i == len(c.nodes)-1 {
		c.applied = rd.CommittedEntries[n-1].Index
	}
	c.reads += len(rd.ReadStates)
	c.nodes[i].Advance(rd)
}

// One operation commits a batch of proposals on all nodes.
func BenchmarkPropose(b *testing.B) {
	for _, of := range []struct{ nodes, batch, size int }{
		{3, 1, 16},
		{3, 1, 1 << 10},
		{3, 1, 64 << 10},
		{3, 64, 16},
		{3, 64, 1 << 10},
		{3, 64, 64 << 10},
		{5, 1, 16},
		{5, 64, 1 << 10},
	} {
		b.Run(fmt.Sprintf("nodes=%d/batch=%d/bytes=%d", of.nodes, of.batch, of.size), func(b *testing.B) {
			c := newCluster(of.nodes)
			data := bytes.Repeat([]byte("x"), of.size)
			for b.Loop() {
				before := c.applied
				for range of.batch {
					must(c.nodes[leader].Propose(data))
				}
				c.settle()
				if c.applied != before+uint64(of.batch) {
					b.Fatalf("applied %d entries, want %d", c.applied-before, of.batch)
				}
				for _, store := range c.stores {
					compact(store, c.applied, 1)
				}
			}
		})
	}
}

// One operation sends heartbeats to 100 followers, and handles their answers.
func BenchmarkHeartbeats(b *testing.B) {
	node := newCluster(101).nodes[leader]
	for b.Loop() {
		node.Tick()
		rd := node.Ready()
		if len(rd.Messages) != 100 {
			b.Fatalf("%d messages", len(rd.Messages))
		}
		for _, m := range rd.Messages {
			must(node.Step(raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: m.To, To: m.From, Term: m.Term}))
		}
		node.Advance(rd)
	}
}

// One operation is a read, or a burst of reads, at the leader or at a follower.
func BenchmarkReadIndex(b *testing.B) {
	for i, name := range []string{"leader", "follower", "leader/pending=30000", "follower/pending=30000"} {
		b.Run(name, func(b *testing.B) {
			c, at, pending := newCluster(3), i%2, []int{1, 30_000}[i/2]
			for b.Loop() {
				before := c.reads
				for read := range pending {
					c.nodes[at].ReadIndex(binary.BigEndian.AppendUint64(nil, uint64(before+read)))
				}
				c.settle()
				if c.reads != before+pending {
					b.Fatalf("%d reads answered", c.reads-before)
				}
			}
		})
	}
}

// group is a group of Nodes, each with a goroutine that handles its Readys.
type group struct {
	nodes     []raft.Node
	committed []chan struct{} // by client: receives a value when its proposal is committed
	stop      chan struct{}
	loops     sync.WaitGroup
}

// newGroup starts n Nodes for the given number of clients.
func newGroup(n, clients int) *group {
	g := &group{stop: make(chan struct{})}
	for range clients {
		g.committed = append(g.committed, make(chan struct{}, 1))
	}
	configs, stores := configs(n)
	for _, config := range configs {
		g.nodes = append(g.nodes, raft.RestartNode(config))
	}
	for i := range g.nodes {
		g.loops.Go(func() { g.loop(i, stores[i]) })
	}
	must(g.nodes[leader].Campaign(context.Background()))
	g.propose(0) // blocks until there is a leader
	return g
}

// loop handles the Readys of node i until the group is closed.
func (g *group) loop(i int, store *raft.MemoryStorage) {
	for {
		select {
		case <-g.stop:
			return
		case rd := <-g.nodes[i].Ready():
			must(store.Append(rd.Entries))
			for _, m := range rd.Messages {
				if err := g.nodes[m.To-1].Step(context.Background(), m); !errors.Is(err, raft.ErrStopped) {
					must(err)
				}
			}
			for _, e := range rd.CommittedEntries {
				if i == leader && len(e.Data) > 0 {
					g.committed[binary.BigEndian.Uint64(e.Data)] <- struct{}{}
				}
			}
			if n := len(rd.CommittedEntries); n > 0 {
				compact(store, rd.CommittedEntries[n-1].Index, 2048) // the others may lag
			}
			g.nodes[i].Advance()
		}
	}
}

// propose proposes an entry for a client, and waits until it is committed.
func (g *group) propose(client int) {
	data := make([]byte, 16)
	binary.BigEndian.PutUint64(data, uint64(client))
	must(g.nodes[leader].Propose(context.Background(), data))
	<-g.committed[client]
}

func (g *group) close() {
	close(g.stop)
	for _, node := range g.nodes {
		node.Stop()
	}
	g.loops.Wait()
}

// One operation is a proposal of one client. All clients propose concurrently.
func BenchmarkNode(b *testing.B) {
	for _, of := range []struct{ nodes, clients int }{{1, 1}, {1, 64}, {3, 64}} {
		b.Run(fmt.Sprintf("nodes=%d/clients=%d", of.nodes, of.clients), func(b *testing.B) {
			g := newGroup(of.nodes, of.clients)
			defer g.close()
			b.ResetTimer()
			var clients sync.WaitGroup
			for client := range of.clients {
				clients.Go(func() {
					for i := client; i < b.N; i += of.clients {
						g.propose(client)
					}
				})
			}
			clients.Wait()
			b.StopTimer()
		})
	}
}

// One operation is a tick. Every 64th one also calls Status, so that the Node can catch up.
func BenchmarkNodeTick(b *testing.B) {
	g := newGroup(1, 1)
	defer g.close()
	b.ResetTimer()
	for i := range b.N {
		g.nodes[leader].Tick()
		if i%64 == 63 {
			g.nodes[leader].Status()
		}
	}
	b.StopTimer()
}
