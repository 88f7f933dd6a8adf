package e2e

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// With a long tick, a leader can be stopped in a debugger. SIGSTOP has the same effect as a breakpoint.
func TestPausedLeaderStaysWithLongTick(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3, "--tick", "5s") // which would time out if the first election took 10 of these ticks
	leader := c.Leader()
	follower := (leader + 1) % 3
	term := statusOf(t, c, leader).Term

	c.Nodes[leader].Pause()
	responses := make(chan testutil.Response)
	for _, i := range []int{leader, follower} {
		go func() { responses <- testutil.Do("PUT", c.URL(i, "/k"), "v") }()
	}
	go func() { responses <- testutil.Do("GET", c.URL(follower, "/-/ready"), "") }()
	time.Sleep(6 * time.Second) // longer than an election and a request may take with the default tick
	c.Nodes[leader].Resume()
	for range 3 {
		if r := <-responses; r.Status/100 != 2 {
			t.Errorf("a request during the pause returns %d %s", r.Status, r.Body)
		}
	}
	for i := range c.Nodes {
		if st := statusOf(t, c, i); st.Term != term || int(st.Leader) != leader+1 {
			t.Errorf("node %d follows node %d in term %d, want node %d in term %d", i+1, st.Leader, st.Term, leader+1, term)
		}
		for _, path := range []string{"/-/healthy", "/k"} {
			if r := testutil.Do("GET", c.URL(i, path), ""); r.Status != 200 {
				t.Errorf("%s on node %d returns %d %s", path, i+1, r.Status, r.Body)
			}
		}
	}
	for _, n := range c.Nodes {
		n.Signal(os.Interrupt)
	}
	for _, n := range c.Nodes {
		if status := n.Stopped(); status != 0 {
			t.Errorf("node %d exits with status %d", n.ID, status)
		}
	}
}

// Raft's safety does not depend on clocks. So the history is linearizable even if the members' ticks differ.
func TestMembersWithDifferentTicks(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 3)
	for i, tick := range []string{"20ms", "100ms", "3s"} {
		c.Nodes[i].Flags = []string{"--tick", tick}
	}
	c.Start()
	clients := testutil.NewClients(t, func() []string { return []string{c.URL(0, ""), c.URL(1, ""), c.URL(2, "")} })
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { clients.Run(ctx, 4) })
	for i := range 6 {
		c.MakeLeader(2 - i%3)
		before := clients.Operations()
		testutil.WaitFor(t, "50 more operations", func() bool { return clients.Operations() > before+50 })
	}
	cancel()
	wg.Wait()
	clients.CheckLinearizable()
}

// Snapshots do not wait for a tick. Otherwise, the log would fill the memory of a node with a long tick.
func TestSnapshotsDoNotWaitForLongTick(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1, "--tick", "1m", "--snapshot-entries", "5")
	for range 3 {
		before := statusOf(t, c, 0).SnapshotIndex
		for range 10 {
			testutil.Put(t, c.URL(0, "/k"), "v")
		}
		testutil.WaitFor(t, "the next snapshot", func() bool { return statusOf(t, c, 0).SnapshotIndex > before })
	}
}

// A forgotten RAFTEXAMPLE_TICK looks like a broken failover, so the log names any tick but the default.
func TestUnusualTickIsLogged(t *testing.T) {
	testenv.SkipIfQuick(t)
	for tick, logged := range map[string]bool{"100ms": false, "3s": true} {
		t.Setenv("RAFTEXAMPLE_TICK", tick)
		c := Start(t, 1)
		c.Nodes[0].Stop()
		if out := c.Nodes[0].Output(); strings.Contains(out, "a tick of "+tick) != logged {
			t.Errorf("with a tick of %s, the node logs:\n%s", tick, out)
		}
	}
}
