// A node's start. With a log, it loads its identity. Without one, it first asks the other nodes. Start at create.

package identity

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/vfs"
)

func (i *Identity) clusterFile() string { return filepath.Join(i.config.Dir, "cluster-id") }

// load reads the identity of a node that has a log. A log without the file cluster-id has the cluster ID 0.
func (i *Identity) load() error {
	i.known = newIncarnations(i.config.Dir)
	hard, _, err := i.config.Storage.InitialState()
	i.readyAt = hard.Commit
	if err := errors.Join(err, readJSON(i.clusterFile(), &i.cluster), readJSON(i.known.file, &i.known.byID)); err != nil {
		return err
	}
	return i.known.add(map[uint64]uint64{i.config.Transport.ID: rand.Uint64()}) // only if it has none
}

// readJSON reads a file into v. If the file does not exist, v is unchanged.
func readJSON[T any](file string, v *T) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && json.Unmarshal(text, v) != nil {
		return fmt.Errorf("%s is damaged: copy it from another node", file)
	}
	return err
}

// create gives a node without a log its identity. The files count only when the log is no longer empty, so
// a crash before that changes nothing.
func (i *Identity) create(ctx context.Context) error {
	c := i.config
	if c.IsNew && !slices.Contains(c.URLs, c.Transport.URL) {
		return fmt.Errorf("this node cannot create a cluster, because the founders' URLs lack its own, %s", c.Transport.URL)
	}
	if !c.IsNew && !slices.ContainsFunc(c.URLs, func(url string) bool { return url != c.Transport.URL }) {
		return fmt.Errorf("%s has no log, and this node cannot join a cluster without the URL of another node", c.Dir)
	}
	me := status{ID: c.Transport.ID, Incarnation: rand.Uint64()}
	ownCluster := uint64(crc32.ChecksumIEEE([]byte(strings.Join(c.URLs, ",")))) // the founders must agree before they have a leader
	host, others, err := i.awaitHost(ctx, me, ownCluster)
	if err != nil {
		return err
	}
	if me.Cluster = host.Cluster; c.IsNew && host.Cluster == ownCluster {
		me.Term, me.Members = 1, []uint64{me.ID} // a founder
	}
	if err := check(me, others, c.Dir); err != nil {
		return err
	}

	known := host.incarnations()
	known[me.ID] = me.Incarnation
	i.cluster, i.known = me.Cluster, newIncarnations(c.Dir)
	if err := errors.Join(vfs.WriteFile(vfs.OS, i.clusterFile(), fmt.Appendln(nil, i.cluster)), i.known.add(known)); err != nil {
		return err
	}
	if me.isFounding() {
		i.readyAt = 1
		return nil
	}
	// A node that joins receives entries only after the others have saved its incarnation. It must keep that
	// incarnation if it restarts meanwhile.
	return c.Storage.Save(raft.Ready{HardState: pb.HardState{Term: 1}, MustSync: true})
}

// awaitHost returns the status of a node that lists this one as a member, and the statuses of all running nodes. If this node
// may create a cluster, and finds no such host, the first result has only the cluster ID ownCluster.
func (i *Identity) awaitHost(ctx context.Context, me status, ownCluster uint64) (host status, others []status, err error) {
	c := i.config

	// If an earlier start has failed with other URLs, for example because a port was in use, the other founders may
	// have created the cluster with those URLs. So wait for them. But all of them may have failed, so the last one gives up.
	earlier := ownCluster
	hasFailed := c.IsNew && readJSON(i.clusterFile(), &earlier) == nil && earlier != ownCluster && len(c.URLs) > 1
	if hasFailed {
		c.Transport.Logger.Info("an earlier start with other URLs has failed, so this node waits for the other nodes", "node", me.ID)
	}
	for begun := time.Now(); ; {
		others = withoutLeftovers(me, i.survey(ctx, requestTimeout))
		if ctx.Err() != nil {
			return host, nil, ctx.Err()
		}
		if slices.ContainsFunc(others, func(s status) bool { return s.url == c.Transport.URL }) {
			return host, nil, fmt.Errorf("a node is already running at %s: stop it, or use another URL", c.Transport.URL)
		}
		host, isFound := chooseHost(others, me.ID, ownCluster)
		givesUp := c.URLs[len(c.URLs)-1] == c.Transport.URL && time.Since(begun) > founderTimeout
		mayCreate := c.IsNew && (!hasFailed || givesUp)
		isComplete := !slices.ContainsFunc(others, func(s status) bool { return s.IsStarting }) // otherwise, a better host may follow
		if host.isEstablished() || isComplete && (isFound || mayCreate) {
			return host, others, nil
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
		}
	}
}

// founderTimeout is how long the last founder waits for the others after a failed start.
const founderTimeout = 5 * time.Second

// chooseHost returns one of the nodes that list this member. It prefers a node that has seen an election, and then one whose
// cluster ID is ownCluster. If there is none, it returns a status that has only this cluster ID.
func chooseHost(nodes []status, member, ownCluster uint64) (host status, isFound bool) {
	hosts := slices.DeleteFunc(slices.Clone(nodes), func(s status) bool { return !s.hasMember(member) })
	if len(hosts) == 0 {
		return status{Cluster: ownCluster}, false
	}
	rank := func(s status) (n int) {
		if s.Term > 1 {
			n += 2
		}
		if s.Cluster == ownCluster {
			n++
		}
		return n
	}
	return slices.MaxFunc(hosts, func(a, b status) int { return cmp.Compare(rank(a), rank(b)) }), true
}
