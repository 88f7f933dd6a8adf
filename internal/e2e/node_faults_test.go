// Random faults: clusters recover from membership changes, crashes, pauses, and lost and full disks, in random
// order and under load.

package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

const (
	// recoveryTimeout is the maximum time after a fault until every member accepts writes.
	recoveryTimeout = 10 * time.Second

	// gap is the maximum time without a successful write while a majority is running.
	gap = 5 * time.Second

	// largeValues is the number of values of 1 MiB that some clusters store.
	largeValues = 8
)

// recoveryTest is a cluster with many faults. Like a service manager, the test restarts each node that has
// exited, unless the node was removed.
type recoveryTest struct {
	*Cluster
	t       *testing.T
	rand    *rand.Rand // only the test's own goroutine uses it, so a seed repeats all choices
	writers *writers
	last    sync.WaitGroup   // waits for the membership change that a crash interrupts
	down    map[*Node]bool   // nodes that must not be restarted for now
	disks   map[*Node]string // the small disks of nodes, if the test can mount them

	allowance time.Duration // added to recoveryTimeout and gap: see chooseLinks

	logMu   sync.Mutex
	history []string
}

// After faults in any order, every member soon accepts writes again, and no write is lost.
//
// RAFT_SEED repeats the choices of a run, but not its timing. In its long form, the test runs for 3 minutes,
// also with three nodes, and checks how long writes pause.
func TestEveryClusterRecovers(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	end := time.Now().Add(testenv.Pick(0, 3*time.Minute))
	sizes := testenv.Pick([]int{1, 5}, []int{1, 3, 5})
	for seed := testenv.Seed(t); ; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			for _, nodes := range sizes {
				t.Run(fmt.Sprint(nodes), func(t *testing.T) {
					t.Parallel()
					runRecoveryTest(t, nodes, seed)
				})
			}
		})
		if t.Failed() || time.Now().After(end) {
			break
		}
	}
}

// runRecoveryTest subjects a cluster to each kind of fault once, and checks that it recovers.
func runRecoveryTest(t *testing.T, nodes int, seed uint64) {
	c := &recoveryTest{
		Cluster: New(t, 0, "--snapshot-entries", "100"), t: t,
		rand: rand.New(rand.NewPCG(seed, uint64(nodes))), down: map[*Node]bool{}, disks: map[*Node]string{},
	}
	defer func() { t.Logf("the steps of this run:\n%s", strings.Join(c.history, "\n")) }()
	for range nodes {
		c.add()
	}
	c.Start()
	for i := range largeValues * c.rand.IntN(2) { // so that snapshots take time
		testutil.Put(t, c.URL(0, fmt.Sprint("/large", i)), strings.Repeat("x", 1<<20))
	}
	if nodes > 1 {
		c.chooseLinks()
	}
	c.writers = startWriters(t)
	c.reconcile(nil)
	troubles := []func(){c.changeMembers, c.leaderRestarts, c.majorityPauses, c.minoritiesCrash, c.diskIsLost, c.disksAreFull}
	for _, i := range c.rand.Perm(len(troubles)) {
		troubles[i]()
		c.checkRecovered()
	}
	for _, m := range c.members() {
		c.writers.check(t, c.URL(int(m.ID-1), ""))
	}
}

// chooseLinks gives some clusters long links between their members, and other clusters slow lines. For such
// clusters, it extends recoveryTimeout and gap by 20 round trips, or by the time that the leader's line needs to
// send all large values to all other members.
func (c *recoveryTest) chooseLinks() {
	factor := 1 << c.rand.IntN(4)
	switch c.rand.IntN(3) {
	case 0: // normal links
	case 1:
		rate := 20e6 * float64(factor)
		bits := 8 * (largeValues << 20) * (len(c.Nodes) - 1)
		c.allowance = time.Duration(float64(bits) / rate * float64(time.Second))
		c.UseFaultyNetwork().Limit(Any, rate)
		c.logf("lines carry %.0f Mbit/s", rate/1e6)
	case 2:
		delay := 10 * time.Millisecond * time.Duration(factor)
		c.allowance = 20 * 2 * delay
		c.UseFaultyNetwork().Slow(Any, delay)
		c.logf("links delay everything by %v", delay)
	}
}

func (c *recoveryTest) logf(format string, args ...any) {
	c.logMu.Lock()
	defer c.logMu.Unlock()
	c.history = append(c.history, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

// add adds a node to the list, with its own small disk if the test can mount one.
func (c *recoveryTest) add() *Node {
	c.t.Helper()
	n := c.Cluster.add()
	if testenv.IsLinuxRoot() {
		c.disks[n] = SmallDisk(c.t, 176) // what docs/planning.md requires for the large values
		n.Dir = filepath.Join(c.disks[n], "node")
	}
	return n
}

// changeMembers makes some membership changes. A crash interrupts the last change.
func (c *recoveryTest) changeMembers() {
	for range c.rand.IntN(3) {
		c.change(c.members())()
	}
	c.last.Go(c.change(c.members()))
	time.Sleep(time.Duration(c.rand.IntN(50)) * time.Millisecond)
	c.crash()
	c.reconcile(nil)
	c.last.Wait()
}

// leaderRestarts kills the leader and restarts it immediately, while as many other voters are down as the
// cluster tolerates.
func (c *recoveryTest) leaderRestarts() {
	lead, others := c.leaderAndOthers()
	c.kill(others[:len(others)/2]...)
	c.writers.waitForWrites(c.t, 50)
	c.kill(lead)
	c.restart(lead)
	c.checkWritesContinue()
}

// majorityPauses kills as many voters as the cluster tolerates, and then pauses the leader or another voter
// until there is no leader.
func (c *recoveryTest) majorityPauses() {
	lead, others := c.leaderAndOthers()
	if len(others) == 0 {
		return
	}
	spare := len(others) / 2
	c.kill(others[:spare]...)
	c.writers.waitForWrites(c.t, 50)
	paused, awake := lead, others[spare]
	if c.rand.IntN(2) == 0 {
		paused, awake = awake, paused
	}
	c.logf("pause %d", paused+1)
	c.Nodes[paused].Pause()
	testutil.WaitFor(c.t, "the end of the leader's term", func() bool {
		return testutil.Do("GET", c.URL(awake, "/-/ready"), "").Status != 200
	})
	c.logf("resume %d", paused+1)
	c.Nodes[paused].Resume()
	c.checkWritesContinue()
}

// minoritiesCrash kills voters one after the other, so that each voter misses different writes. In the end,
// a majority is running in which only one voter has all writes, and this voter has moved to a new address
// in the meantime.
func (c *recoveryTest) minoritiesCrash() {
	voters := c.voters()
	majority := len(voters)/2 + 1
	has, late := voters[0], voters[1:1+len(voters)-majority]
	for i, voter := range late {
		c.kill(voter)
		if i == 0 {
			c.move(has)
		}
		c.checkWritesContinue()
	}
	c.kill(voters...)
	c.restart(voters[:majority]...)
	c.checkWritesContinue()
}

// diskIsLost wipes the disk of a voter that has a write which other voters have missed. When these other
// voters start, they must not accept the wiped voter as a new member, because together they would be a
// majority without that write.
func (c *recoveryTest) diskIsLost() {
	voters := c.voters()
	if len(voters) < 3 {
		return
	}
	c.waitForIncarnations(voters...)
	majority := len(voters)/2 + 1
	wiped, late, gone := c.Nodes[voters[0]], voters[1:majority], voters[majority:]
	c.kill(late[:len(voters)-majority]...)
	c.checkWritesContinue()
	c.kill(voters...)
	c.logf("wipe %d", wiped.ID)
	if err := os.RemoveAll(wiped.Dir); err != nil {
		c.t.Fatal(err)
	}
	c.restart(late...)
	for _, i := range late {
		testutil.Get(c.t, c.URL(i, "/-/status"))
	}
	c.writers.resetCount()
	wiped.Start()
	testutil.WaitFor(c.t, "the wiped member to be rejected", func() bool { return !wiped.Running() || c.writers.written() > 0 })
	if wiped.Running() {
		c.t.Errorf("the other members have accepted the wiped member %d as a new member", wiped.ID)
	} else if !strings.Contains(wiped.Output(), lostData) {
		c.t.Errorf("the wiped member %d has exited with\n%s", wiped.ID, wiped.Output())
	}
	c.restart(gone...)
	c.Remove(late[0], voters[0])
	c.logf("removed %d", wiped.ID)
	c.restart(voters[0]) // so that the wiped member learns that it must exit

	n := c.add()
	n.Flags = append(slices.Clone(n.Flags), "--join")
	c.Cluster.change("POST", c.member(late[0], n.ID-1)+"?learner", c.peerURL(n.ID-1))
	c.restart(n.ID - 1)
	c.Promote(late[0], n.ID-1)
	c.logf("added %d", n.ID)
}

// disksAreFull interrupts a membership change by a crash while some disks are full. The cluster may reject
// writes until the disks have free space again.
func (c *recoveryTest) disksAreFull() {
	c.waitForIncarnations(c.voters()...)
	var ballast []string
	for _, i := range c.voters() {
		if disk := c.disks[c.Nodes[i]]; disk != "" && c.rand.IntN(3) > 0 {
			c.logf("fill the disk of %d", i+1)
			fillDisk(c.t, disk)
			ballast = append(ballast, filepath.Join(disk, "ballast"))
		}
	}
	c.changeMembers()
	c.logf("free the disks")
	for _, name := range ballast {
		if err := os.Remove(name); err != nil {
			c.t.Fatal(err)
		}
	}
}

// voters returns the positions of the voters, in random order.
func (c *recoveryTest) voters() (list []int) {
	c.t.Helper()
	for _, m := range c.members() {
		if !m.Learner {
			list = append(list, int(m.ID-1))
		}
	}
	c.rand.Shuffle(len(list), func(i, k int) { list[i], list[k] = list[k], list[i] })
	return list
}

// leaderAndOthers returns the leader, and the other voters in random order.
func (c *recoveryTest) leaderAndOthers() (lead int, others []int) {
	c.t.Helper()
	others, lead = c.voters(), c.Leader()
	return lead, slices.DeleteFunc(others, func(i int) bool { return i == lead })
}

// kill kills nodes, which stay down until back restarts them.
func (c *recoveryTest) kill(nodes ...int) {
	for _, i := range nodes {
		n := c.Nodes[i]
		if !n.Running() {
			continue
		}
		c.logf("kill %d", n.ID)
		n.Signal(os.Kill)
		c.down[n] = true
		defer n.Exit()
	}
	c.writeToRunning()
}

func (c *recoveryTest) restart(nodes ...int) {
	for _, i := range nodes {
		c.logf("start %d", i+1)
		delete(c.down, c.Nodes[i])
		c.Nodes[i].Start()
	}
	c.writeToRunning()
}

// move gives a node a new address, unless the cluster rejects the change.
func (c *recoveryTest) move(i int) {
	n, url := c.Nodes[i], "http://127.0.0.1:"+testutil.FreePorts(c.t, 1)[0]
	a := testutil.Retry(c.t, "PUT", c.URL(i, memberPath(i)), c.publicURL(i, url))
	c.logf("move %d to %s: %d %s", n.ID, url, a.Status, strings.TrimSpace(a.Body))
	if a.Status == 204 {
		n.Peer = url
		c.kill(i)
		c.restart(i)
	}
}

func (c *recoveryTest) writeToRunning() {
	var urls []string
	for i, n := range c.Nodes {
		if n.Running() && !c.down[n] {
			urls = append(urls, c.URL(i, ""))
		}
	}
	c.writers.setURLs(urls)
}

// checkWritesContinue checks that writes succeed soon, because a majority is running.
func (c *recoveryTest) checkWritesContinue() {
	c.t.Helper()
	began := time.Now()
	c.writers.waitForWrites(c.t, 20)
	took := time.Since(began)
	c.logf("writes succeed after %v", took)
	if took > gap+c.allowance && testenv.LongForm() {
		c.t.Errorf("writes succeeded only after %v", took)
	}
}

// members waits until a member is ready, and returns its member list.
func (c *recoveryTest) members() (list []member) {
	c.t.Helper()
	testutil.WaitFor(c.t, "the list of members", func() bool {
		c.reconcile(list)
		for i, n := range c.Nodes {
			if n.Running() && testutil.Do("GET", c.URL(i, "/-/ready"), "").Status == 200 {
				return json.Unmarshal([]byte(testutil.Do("GET", c.URL(i, "/-/members"), "").Body), &list) == nil
			}
		}
		return false
	})
	c.reconcile(list)
	return list
}

// reconcile restarts nodes that have exited but should be running, and starts nodes that were added or moved.
func (c *recoveryTest) reconcile(list []member) {
	defer c.writeToRunning()
	for _, n := range c.Nodes {
		if n.Process != nil && !n.Running() && !c.down[n] && !n.wasRemoved() {
			if status := n.Exit(); status != -1 && !strings.Contains(n.Output(), "--join: ") {
				c.t.Errorf("member %d has exited unexpectedly with status %d", n.ID, status)
			}
			c.logf("start %d", n.ID)
			n.Start()
		}
	}
	for _, m := range list {
		n, url := c.Nodes[m.ID-1], c.listensAt(m.URL)
		if n.Running() && n.Peer == url || c.down[n] || n.wasRemoved() {
			continue
		}
		c.logf("start %d at %s", m.ID, url)
		if n.Running() {
			n.Kill()
		}
		n.Peer = url
		n.Start()
	}
}

// wasRemoved reports whether a node has exited because it was removed.
func (n *Node) wasRemoved() bool {
	return n.Process != nil && !n.Running() && strings.Contains(n.Output(), "this member was removed")
}

// change returns a function that makes a random membership change through a random member. The cluster may
// reject it.
func (c *recoveryTest) change(members []member) func() {
	ask := c.URL(int(members[c.rand.IntN(len(members))].ID-1), "")
	m := members[c.rand.IntN(len(members))]
	method, path, body := "DELETE", memberPath(int(m.ID-1)), ""
	switch what := c.rand.IntN(10); {
	case m.Learner && what < 8:
		method = "POST" // promotes the learner
	case len(members) < 3 || what < 4 && len(members) < 6:
		n := c.add()
		n.Flags = append(slices.Clone(n.Flags), "--join")
		method, path, body = "POST", memberPath(n.ID-1)+"?learner", c.peerURL(n.ID-1)
	case what < 6:
		method, body = "PUT", c.publicURL(int(m.ID-1), "http://127.0.0.1:"+testutil.FreePorts(c.t, 1)[0])
	}
	return func() {
		a := testutil.Do(method, ask+path, body)
		c.logf("%s %s %s %s: %d %s", method, ask, path, body, a.Status, strings.TrimSpace(a.Body))
	}
}

// write waits until a member accepts a write.
func (c *recoveryTest) write(members []member, m member) {
	c.t.Helper()
	testutil.WaitFor(c.t, fmt.Sprintf("member %d to accept a write", m.ID), func() bool {
		c.reconcile(members)
		// The leader may have completed a removal after the client lost its connection.
		return testutil.Do("PUT", c.URL(int(m.ID-1), "/k"), "v").Status == 204 || c.Nodes[m.ID-1].wasRemoved()
	})
}

// crash kills one node or all nodes. If the chosen node is not running, crash does not kill any node.
func (c *recoveryTest) crash() {
	one, all := c.rand.IntN(len(c.Nodes)), c.rand.IntN(2) == 0
	for i, n := range c.Nodes {
		if n.Running() && (all || i == one) {
			c.logf("kill %d", n.ID)
			n.Signal(os.Kill)
			defer n.Exit()
		}
	}
}

// checkRecovered checks that every member accepts writes, and that all removed nodes exit.
func (c *recoveryTest) checkRecovered() {
	c.t.Helper()
	began := time.Now()
	clear(c.down)
	members := c.members()
	is := map[uint64]bool{}
	for _, m := range members {
		is[m.ID] = true
		c.write(members, m)
	}
	took := time.Since(began)
	c.logf("%d members accept writes after %v", len(members), took)
	if took > recoveryTimeout+c.allowance && testenv.LongForm() {
		c.t.Errorf("every member accepts writes only after %v", took)
	}
	for _, n := range c.Nodes {
		if n.Process != nil && !is[uint64(n.ID)] {
			n.WaitRemoved()
		}
	}
}
