// Full disks. Start at TestOneFullDisk.

package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// smallDisks gives each node its own small disk for the data directory, and returns the disks.
func smallDisks(t *testing.T, mebibytes int, nodes ...*Node) (disks []string) {
	t.Helper()
	for _, node := range nodes {
		disk := SmallDisk(t, mebibytes)
		node.Dir = filepath.Join(disk, "node")
		disks = append(disks, disk)
	}
	return disks
}

// fillDisk fills a disk completely, like another program.
func fillDisk(t *testing.T, disk string) {
	t.Helper()
	f, err := os.Create(filepath.Join(disk, "ballast"))
	for _, size := range []int{1 << 20, 4096} { // small writes fill the rest
		for err == nil {
			_, err = f.Write(make([]byte, size))
		}
		if !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		err = nil
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

func freeDisk(t *testing.T, disk string) {
	t.Helper()
	if err := os.Remove(filepath.Join(disk, "ballast")); err != nil {
		t.Fatal(err)
	}
}

// waitForRejection waits until a node rejects a request with 503, and with a reason that contains all words.
func waitForRejection(t *testing.T, method, url, body string, words ...string) {
	t.Helper()
	var a testutil.Response
	testutil.WaitFor(t, fmt.Sprintf("%s %s to be rejected because of %q", method, url, words), func() bool {
		a = testutil.Do(method, url, body)
		for _, word := range words {
			if !strings.Contains(a.Body, word) {
				return false
			}
		}
		return a.Status == 503
	})
}

// checkSameData checks that all nodes have the same values and revisions of keys /0, /1 and so on.
func (c *Cluster) checkSameData(keys int) {
	c.t.Helper()
	for key := range keys {
		first := testutil.Retry(c.t, "GET", c.URL(0, fmt.Sprintf("/%d", key)), "")
		for i := range c.Nodes {
			a := testutil.Retry(c.t, "GET", c.URL(i, fmt.Sprintf("/%d", key)), "")
			if a.Status != first.Status || a.Body != first.Body || a.Header.Get("ETag") != first.Header.Get("ETag") {
				c.t.Errorf("key %d is %d %.20q on node 1, but %d %.20q on node %d", key, first.Status, first.Body, a.Status, a.Body, i+1)
			}
		}
	}
}

var mebibyte = strings.Repeat("x", 1<<20)

// The disk of one of three members is full. This member is the leader or a follower. The other members accept
// more writes than fit on the full disk. The member with the full disk serves stale reads, and rejects other
// requests with the reason, even after a restart. When its disk has free space again, it catches up.
func TestOneFullDisk(t *testing.T) {
	testenv.NeedRoot(t)
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprintf("it is the leader: %v", leads), func(t *testing.T) {
			t.Parallel()
			c := New(t, 3)
			full := c.Nodes[2]
			disk := smallDisks(t, 64, full)[0]
			c.Start()
			testutil.Put(t, c.URL(0, "/0"), "old")
			if leads {
				c.MakeLeader(2)
			} else {
				c.MakeLeader(0)
			}
			testutil.Get(t, c.URL(2, "/0"))
			fillDisk(t, disk)
			for i := range 80 {
				testutil.Put(t, c.URL(i%2, fmt.Sprintf("/%d", i%5)), fmt.Sprint(i, mebibyte[:1<<19]))
			}
			check := func(when string) {
				t.Helper()
				waitForRejection(t, "GET", c.URL(2, "/0"), "", "member 3", "disk")
				waitForRejection(t, "PUT", c.URL(2, "/0"), "x", "member 3", "disk")
				waitForRejection(t, "DELETE", c.URL(2, "/0"), "", "member 3", "disk")
				waitForRejection(t, "GET", c.URL(2, "/-/ready"), "", "member 3", "disk")
				if a := testutil.Retry(t, "GET", c.URL(2, "/0?stale"), ""); a.Status != 200 {
					t.Errorf("%s, a stale read returns %d %.100s", when, a.Status, a.Body)
				}
				if a := testutil.Do("GET", c.URL(2, "/-/healthy"), ""); a.Status != 200 {
					t.Errorf("%s, the member is unhealthy, although a restart would not help: %d %s", when, a.Status, a.Body)
				}
			}
			check("at first")
			full.Kill()
			full.Start()
			check("after a restart")
			testutil.Put(t, c.URL(0, "/0"), "new")
			freeDisk(t, disk)
			c.checkSameData(5)
		})
	}
}

// Other programs fill the disks of all members. The cluster rejects new writes, and the error lists these
// members. Deletes, elections and membership changes still work, even after restarts. When the disks have free
// space again, the cluster accepts writes.
func TestAllDisksAreFull(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	c := New(t, 3)
	disks := smallDisks(t, 64, c.Nodes...)
	c.Start()
	for i := range c.Nodes {
		c.MakeLeader(i) // so that all members record each other's incarnation
	}
	for i := range 10 {
		testutil.Put(t, c.URL(0, fmt.Sprintf("/%d", i)), "v")
	}
	for _, disk := range disks {
		fillDisk(t, disk)
	}
	for i := range c.Nodes {
		waitForRejection(t, "PUT", c.URL(i, "/0"), mebibyte, "members 1, 2 and 3", "disk")
	}
	added := c.AddLearner(0)
	for i, node := range c.Nodes[:3] {
		node.Kill()
		node.Start()
		c.Ready(i)
		if a := testutil.Retry(t, "DELETE", c.URL(i, fmt.Sprintf("/%d", i)), ""); a.Status != 204 {
			t.Errorf("a delete after the restart of node %d returns %d %s", i+1, a.Status, a.Body)
		}
		waitForRejection(t, "PUT", c.URL(i, "/0"), mebibyte, "member", "disk")
	}
	for _, disk := range disks {
		freeDisk(t, disk)
	}
	testutil.Put(t, c.URL(1, "/0"), "w")
	c.Ready(added)
	c.checkSameData(10)
}

// Only clients fill the disks. The members keep enough free space for deletes, and for the snapshot that frees
// space.
func TestDataFillsDisks(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	c := New(t, 3)
	smallDisks(t, 100, c.Nodes...)
	c.Start()
	taken := 0
	for isFull := false; !isFull && taken < 100; {
		testutil.WaitFor(t, "a write to be accepted or rejected", func() bool {
			a := testutil.Do("PUT", c.URL(taken%3, fmt.Sprintf("/%d", taken)), mebibyte)
			if a.Status == 204 {
				taken++
			}
			isFull = a.Status == 503 && strings.Contains(a.Body, "disk")
			return a.Status == 204 || isFull
		})
	}
	if taken < 10 || taken == 100 {
		t.Errorf("members with disks of 100 MiB accepted %d MiB of data", taken)
	}
	for i := range taken - 2 {
		if a := testutil.Retry(t, "DELETE", c.URL(i%3, fmt.Sprintf("/%d", i)), ""); a.Status != 204 && a.Status != 404 {
			t.Fatalf("delete key %d: %d %s", i, a.Status, a.Body)
		}
	}
	for i := range 20 {
		testutil.Put(t, c.URL(i%3, fmt.Sprintf("/%d", i%5)), mebibyte)
	}
	c.checkSameData(taken)
}

// A node also works on a partition that is hardly larger than a regular segment of the log.
func TestSmallPartition(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	c := New(t, 1)
	smallDisks(t, 20, c.Nodes...)
	c.Start()
	for i := range 100 {
		testutil.Put(t, c.URL(0, fmt.Sprintf("/%d", i%2)), fmt.Sprint(i, mebibyte[:1<<19]))
	}
	c.Nodes[0].Kill()
	c.Nodes[0].Start()
	for i := 98; i < 100; i++ {
		if got := testutil.Get(t, c.URL(0, fmt.Sprintf("/%d", i%2))); got != fmt.Sprint(i, mebibyte[:1<<19]) {
			t.Errorf("after a restart, write %d is %.10q", i, got)
		}
	}
}

// A node works on a file system that does not report its size.
func TestDiskWithoutASize(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	c := New(t, 1)
	smallDisks(t, 0, c.Nodes...) // for tmpfs, 0 means that there is no limit
	c.Start()
	testutil.Put(t, c.URL(0, "/k"), "v")
}

// If the disk has too little space for a snapshot, the node logs an error, and takes the snapshot later.
func TestNoSpaceForASnapshot(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	c := New(t, 1, "--snapshot-entries", "12")
	disk := smallDisks(t, 64, c.Nodes...)[0]
	c.Start()
	for i := range 8 {
		testutil.Put(t, c.URL(0, fmt.Sprintf("/%d", i)), mebibyte)
	}
	fillDisk(t, disk)
	for i := range 5 {
		testutil.Retry(t, "DELETE", c.URL(0, fmt.Sprintf("/%d", i)), "")
	}
	testutil.WaitFor(t, "the node to log that the disk is full", func() bool {
		return strings.Contains(c.Nodes[0].Output(), "no space left")
	})
	freeDisk(t, disk)
	testutil.WaitFor(t, "a snapshot", func() bool {
		return !strings.Contains(testutil.Get(t, c.URL(0, "/-/status")), `"snapshotIndex":0`)
	})
}

// The log is compacted after each snapshot, so with large values it stays small even without
// --snapshot-entries.
func TestDiskUseIsBounded(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 1)
	value := strings.Repeat("x", 1<<20)
	for range 200 {
		testutil.Put(t, c.URL(0, "/k"), value)
	}
	testutil.WaitFor(t, "the node to delete old files", func() bool {
		size := int64(0)
		err := filepath.WalkDir(c.Nodes[0].Dir, func(_ string, d fs.DirEntry, err error) error {
			if err != nil {
				return nil // the file was just deleted
			}
			info, err := d.Info()
			if err == nil {
				size += info.Size()
			}
			return nil
		})
		return err == nil && size < 80<<20
	})
}
