// Chaos: nodes are killed, paused, restarted and replaced, while network partitions, delays and broken
// connections disturb the links between them. Clients continuously read and write, and their history must
// be linearizable.

package e2e

import (
	"context"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// chaos is a cluster with faults and with changing members.
type chaos struct {
	*Cluster
	t       *testing.T
	network *Network

	mu      sync.Mutex
	members map[int]string // the URLs for clients, by position
	random  *rand.Rand
}

// intN returns a random number from 0 to n-1.
func (c *chaos) intN(n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.random.IntN(n)
}

// urls returns the URLs of the current members, for clients.
func (c *chaos) urls() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Values(c.members))
}

// randomMember returns a random member.
func (c *chaos) randomMember() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	members := slices.Sorted(maps.Keys(c.members))
	return members[c.random.IntN(len(members))]
}

// replace adds a new member, and removes another member, which need not be running.
func (c *chaos) replace(old int) {
	other := old
	for other == old {
		other = c.randomMember()
	}
	added := c.AddLearner(other)
	testutil.WaitFor(c.t, "the new member to join", func() bool {
		if !c.Nodes[added].Running() { // the new member exits if no reachable member has applied its addition yet
			c.Nodes[added].Start("--join")
		}
		return testutil.Do("GET", c.URL(added, "/-/status"), "").Status == 200
	})
	c.Promote(other, added)
	c.mu.Lock()
	delete(c.members, old)
	c.members[added] = c.URL(added, "")
	c.mu.Unlock()
	if !c.Nodes[old].Running() {
		c.Nodes[old].Start()
	}
	c.Remove(other, old)
}

// sleep waits for a random time, up to a limit, or until ctx ends.
func (c *chaos) sleep(ctx context.Context, limit time.Duration) {
	select {
	case <-time.After(limit / 1000 * time.Duration(c.intN(1000))):
	case <-ctx.Done():
	}
}

// injectInTurn applies each fault to a random member, in random order, and repeats this until ctx ends.
func (c *chaos) injectInTurn(ctx context.Context, troubles map[string]func(i int)) {
	for ctx.Err() == nil {
		for names := slices.Sorted(maps.Keys(troubles)); len(names) > 0 && ctx.Err() == nil; {
			i, next := c.randomMember(), c.intN(len(names))
			c.t.Logf("node %d: %s", i+1, names[next])
			troubles[names[next]](i)
			names = slices.Delete(names, next, next+1)
			c.sleep(ctx, 2*time.Second)
		}
	}
}

// In spite of all faults, the history is linearizable, no rejected write is applied, and in the end all
// nodes have the same keys. The test takes 15 s, or 2 minutes in its long form.
func TestChaos(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	length := testenv.Pick(15*time.Second, 2*time.Minute)
	c := &chaos{Cluster: Start(t, 3, "--snapshot-entries", "500"), t: t, members: map[int]string{}}
	c.network, c.random = c.UseFaultyNetwork(), rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for i := range c.Nodes {
		c.members[i] = c.URL(i, "")
	}
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	clients := testutil.NewClients(t, c.urls)
	var wg sync.WaitGroup
	wg.Go(func() { clients.Run(ctx, 8) })
	wg.Go(func() {
		during := func(begin func(i int)) func(int) {
			return func(i int) {
				begin(i)
				c.sleep(ctx, 3*time.Second)
				c.network.Heal()
			}
		}
		c.injectInTurn(ctx, map[string]func(int){
			"isolated":       during(c.network.Isolate),
			"cannot receive": during(func(i int) { c.network.Cut(Any, i) }),
			"cannot send":    during(func(i int) { c.network.Cut(i, Any) }),
			"one link cut":   during(func(i int) { c.network.Cut(i, c.randomMember()) }),
			"slow":           during(func(i int) { c.network.Slow(i, 30*time.Millisecond) }),
			"broken connections": func(i int) {
				for range 10 {
					c.network.Break(i)
					c.sleep(ctx, 200*time.Millisecond)
				}
			},
		})
	})
	c.injectInTurn(ctx, map[string]func(int){
		"paused": func(i int) {
			c.Nodes[i].Pause()
			c.sleep(ctx, 4*time.Second)
			c.Nodes[i].Resume()
		},
		"stopped": func(i int) {
			// The previous fault may have just restarted the node. An interrupt kills a node until it has
			// installed its signal handler, which it does before it prints anything.
			testutil.WaitFor(t, "the node's first output", func() bool { return c.Nodes[i].Output() != "" })
			c.Nodes[i].Stop()
			c.sleep(ctx, 2*time.Second)
			c.Nodes[i].Start()
		},
		"killed": func(i int) {
			c.Nodes[i].Kill()
			c.sleep(ctx, 2*time.Second)
			c.Nodes[i].Start()
		},
		"killed with all other nodes": func(int) {
			for _, n := range c.Nodes {
				if n.Running() {
					n.Kill()
					defer n.Start()
				}
			}
		},
		"replaced": c.replace,
		"killed and replaced": func(i int) {
			c.Nodes[i].Kill()
			c.replace(i)
		},
	})
	wg.Wait()
	c.network.Heal()
	testutil.Put(t, c.urls()[0]+"/end", "x")
	clients.CheckLinearizable()
}

// The check of the history finds a deliberate fault. Otherwise, a successful check would not prove
// anything. In this test, an isolated node returns stale values.
func TestStaleReadIsFound(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c, clients := newCanary(t)
	network := c.UseFaultyNetwork()
	network.Isolate(2)
	clients.must(0, "put", "new")
	if clients.must(1, "get", ""); !clients.Linearizable() {
		t.Fatal("the history is not linearizable even without the fault")
	}
	clients.Query = "?stale"
	if out := clients.must(2, "get", ""); clients.Linearizable() {
		t.Errorf("the node returned the stale value %q, but the check did not detect the stale read", out.Value)
	}
}

// The check also finds a lost write. In this test, all disks lose a write after they have synced it.
func TestLostWriteIsFound(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c, clients := newCanary(t)
	for _, n := range c.Nodes {
		n.Kill()
		if err := os.CopyFS(n.Dir+".before", os.DirFS(n.Dir)); err != nil {
			t.Fatal(err)
		}
		n.Start()
	}
	clients.must(0, "put", "new")
	if clients.must(1, "get", ""); !clients.Linearizable() {
		t.Fatal("the history is not linearizable even without the fault")
	}
	for _, n := range c.Nodes {
		n.Kill()
		n.Dir += ".before"
	}
	c.Start()
	if out := clients.must(1, "get", ""); clients.Linearizable() {
		t.Errorf("a write was lost, and the value is now %q, but the check did not detect the loss", out.Value)
	}
}

// canary sends requests to a cluster with a deliberate fault.
type canary struct {
	*testutil.Clients
	t *testing.T
	c *Cluster
}

// newCanary starts a cluster whose nodes all store the value "old".
func newCanary(t *testing.T) (*Cluster, *canary) {
	c := Start(t, 3)
	clients := &canary{testutil.NewClients(t, nil), t, c}
	clients.must(0, "put", "old")
	for i := range c.Nodes {
		clients.must(i, "get", "")
	}
	return c, clients
}

// must repeats a request to a node until there is a result.
func (c *canary) must(i int, op, value string) (out testutil.Result) {
	c.t.Helper()
	testutil.WaitFor(c.t, op, func() (answered bool) {
		out, answered = c.Send(c.c.URL(i, ""), testutil.Request{Op: op, Key: "k", Value: value})
		return answered
	})
	return out
}
