// Network partitions from --partition-file.

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// startPartitionable starts a cluster with a partition file. The function separate writes the IDs of the nodes at the
// given positions to the file, and waits until all nodes have read it. Without positions, it heals the network.
func startPartitionable(t *testing.T, size int, flags ...string) (c *Cluster, separate func(side ...int)) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "partition")
	c = Start(t, size, append(flags, "--partition-file", file)...)
	changes := 0
	return c, func(side ...int) {
		t.Helper()
		ids := ""
		for _, i := range side {
			ids += fmt.Sprintln(c.Nodes[i].ID)
		}
		writeFile(t, file, ids)
		changes++
		for _, n := range c.Nodes {
			testutil.WaitFor(t, "a node to log the change", func() bool { return strings.Count(n.Output(), "network partition") == changes })
		}
	}
}

// The history is linearizable in spite of random partitions. Every other partition puts the leader in the minority.
func TestPartitionsAreLinearizable(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			t.Parallel()
			c, separate := startPartitionable(t, size)
			var urls []string
			for i := range c.Nodes {
				urls = append(urls, c.URL(i, ""))
			}
			clients := testutil.NewClients(t, func() []string { return urls })
			ctx, stop := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			wg.Go(func() { clients.Run(ctx, 8) })
			defer wg.Wait()
			defer stop()
			awaitOperations := func() {
				enough := clients.Operations() + 50
				testutil.WaitFor(t, "50 further operations", func() bool { return clients.Operations() >= enough })
			}

			random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
			for round := range testenv.Pick(3, 20) {
				order, minority := random.Perm(size), 1+random.IntN(size/2)
				for leader := c.Leader(); round%2 == 0 && order[0] != leader; {
					order = random.Perm(size)
				}
				separate(order[:minority]...)
				testutil.Put(t, c.URL(order[minority], "/majority"), "x")
				testutil.WaitFor(t, "the minority to lose its leader", func() bool { return statusOf(t, c, order[0]).Leader == 0 })
				if round%3 == 0 { // otherwise, the network heals while the minority's writes are pending
					awaitOperations()
				}
				separate()
				awaitOperations()
			}
			stop()
			wg.Wait()
			clients.CheckLinearizable() // which also needs a response from every node
		})
	}
}

// An isolated leader catches up from a snapshot, if the majority has compacted its log during the partition.
func TestPartitionEndsWithSnapshot(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c, separate := startPartitionable(t, 3)
	c.MakeLeader(0)
	separate(0)
	value := strings.Repeat("x", 1<<20)
	for range 40 { // because a leader keeps up to 16 MiB of log for a follower
		testutil.Put(t, c.URL(1, "/k"), value)
	}
	last := statusOf(t, c, 0).LastIndex
	testutil.WaitFor(t, "the majority to compact its logs", func() bool {
		return min(statusOf(t, c, 1).FirstIndex, statusOf(t, c, 2).FirstIndex) > last+1
	})
	if a := testutil.Do("GET", c.URL(0, "/k?stale"), ""); a.Status != 404 {
		t.Errorf("a stale read on the isolated node returns %d, want 404", a.Status)
	}
	separate()
	for i := range c.Nodes {
		if got := testutil.Get(t, c.URL(i, "/k")); got != value {
			t.Errorf("node %d returns %.50q", i+1, got)
		}
	}
	if metrics(t, c, 0)[`snapshots_total{kind="received"}`] == 0 {
		t.Error("node 1 has not received a snapshot")
	}
}

// A client gives up a write at an isolated leader, and writes a newer value at the next leader. When the network heals, the
// old leader does not propose the abandoned write again. But it does so for a client that still waits.
func TestAbandonedWriteIsNotProposedAgain(t *testing.T) {
	testenv.NeedPrograms(t, "haproxy")
	t.Parallel()
	c, separate := startPartitionable(t, 3, "--tick", "500ms") // so that the writes do not time out during the partition
	c.MakeLeader(0)
	old := c.Nodes[0]
	proxy, settings := balancerSettings(t, "haproxy", old, old, old)
	startHAProxy(t, settings)
	testutil.Get(t, loopback+proxy+"/-/ready")
	before := statusOf(t, c, 0).LastIndex

	separate(0)
	put := func(port, key string) net.Conn {
		return sendRaw(t, port, "PUT /"+key+" HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\nold")
	}
	abandoned := map[string]net.Conn{"direct": put(old.Port, "direct"), "proxied": put(proxy, "proxied")}
	waiting := put(old.Port, "waiting")
	testutil.WaitFor(t, "the isolated leader to append the writes", func() bool { return statusOf(t, c, 0).LastIndex == before+3 })
	for _, conn := range abandoned {
		conn.Close()
	}
	testutil.WaitFor(t, "the next leader", func() bool { return statusOf(t, c, 1).Leader > 1 })
	for key := range abandoned {
		testutil.Put(t, c.URL(1, "/"+key), "new")
	}
	separate()

	if status, body := readResponse(t, waiting); status != 204 {
		t.Fatalf("the client that waits receives %d %s, want 204", status, body)
	}
	testutil.WaitFor(t, "the end of the abandoned requests", func() bool {
		m := metrics(t, c, 0)
		return m[`http_request_seconds_count{code="204",method="PUT"}`]+m[`http_request_seconds_count{code="503",method="PUT"}`] == 3
	})
	for key := range abandoned {
		if got := testutil.Get(t, c.URL(1, "/"+key)); got != "new" {
			t.Errorf("the key %s has the value %q, want the acknowledged one", key, got)
		}
	}
}

// An isolated node does not know whether the members have changed.
func TestIsolatedNodeListsMembersOnlyWithStale(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c, separate := startPartitionable(t, 3)
	c.MakeLeader(0)
	before := testutil.Get(t, c.URL(0, "/-/members"))
	separate(0)
	checkRejected := func() {
		t.Helper()
		if a := testutil.Do("GET", c.URL(0, "/-/members"), ""); a.Status != 503 || !strings.Contains(a.Body, "?stale") {
			t.Errorf("the isolated node returns %d %s, want 503 and the advice to add ?stale", a.Status, a.Body)
		}
	}
	checkRejected() // usually while it is still the leader
	testutil.WaitFor(t, "the node to step down", func() bool { return statusOf(t, c, 0).Leader == 0 })
	c.change("POST", c.URL(1, "/-/members/9?learner"), "http://127.0.0.1:"+testutil.FreePorts(t, 1)[0])
	checkRejected()
	for query, want := range map[string]int{"stale": 200, "stale=false": 503, "stale=x": 400, "stale&stale": 400, "stale&x": 400} {
		if a := testutil.Do("GET", c.URL(0, "/-/members?"+query), ""); a.Status != want || want == 200 && a.Body != before {
			t.Errorf("with ?%s, the isolated node returns %d %s, want %d", query, a.Status, a.Body, want)
		}
	}
	separate()
	if got := testutil.Get(t, c.URL(0, "/-/members")); !strings.Contains(got, `"id":9`) {
		t.Errorf("after the partition, the members are %s", got)
	}
}

// A client that lists its prefix as docs/api.md says notices that its node is isolated. A learner starts no election,
// so it sends no event.
func TestEventsClientNoticesPartition(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	for name, node := range map[string]int{"leader": 0, "follower": 1, "learner": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, separate := startPartitionable(t, 3)
			c.MakeLeader(0)
			c.Ready(c.AddLearner(0))
			resp, err := (&http.Client{Timeout: time.Minute}).Get(c.URL(node, "/-/events"))
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			stream := bufio.NewScanner(resp.Body)
			awaitLine := func(text string) {
				for stream.Scan() {
					if strings.Contains(stream.Text(), text) {
						return
					}
				}
				t.Fatalf("the stream ends without %q: %v", text, stream.Err())
			}
			awaitLine("") // the node has subscribed this client
			testutil.Get(t, c.URL(node, "/?prefix="))
			separate(node)
			if name != "learner" { // whose client lists the keys after 15 s of silence
				awaitLine(`"leader":0`)
			}
			if a := testutil.Do("GET", c.URL(node, "/?prefix="), ""); a.Status != 503 {
				t.Errorf("the list returns %d %s, want 503", a.Status, a.Body)
			}
		})
	}
}
