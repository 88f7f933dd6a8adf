// Package identity keeps a node out of a cluster if it has lost its log, or belongs to another cluster.
//
// Raft assumes that a node never forgets its votes and entries, and receives messages only from its own cluster. People
// break these assumptions when they delete directories and reuse addresses. So each node stores
//
//   - the ID of its cluster, in the file cluster-id. It is a hash of the URLs of the founders, the nodes that created the cluster.
//   - an incarnation for each node, in the file wal/incarnations. This is a random number that a node chooses whenever it
//     starts without a log.
//
// Two nodes meet when they exchange these numbers, which they do several times a second. A node accepts Raft's
// messages only from nodes that it has met, directly or through a third node.
//
// Call [Open] before you start Raft. Then create the transport with [Identity.NewTransport], serve [Identity.Handler], and
// run [Identity.Watch]. docs/counter/node.go is a complete program.
//
// # What it detects
//
//   - A node has lost its log. Every node that has met it rejects it. Open returns an error if such a node responds at one
//     of Config.URLs, and lists it as a member. If Open has not noticed the loss, Watch does when the two reach each other.
//   - A node is about to create a cluster, but one of its URLs belongs to another cluster. If that cluster lists the node as a
//     member, Open lets it join. Otherwise, Open returns an error, and so does Watch until the new cluster's first election.
//   - Somebody has started over with the same URLs, but has left an old directory. The new nodes and the old one reject
//     each other. The new nodes keep running if their cluster has already had an election and a second member. Before that,
//     they count as nodes that have lost their logs.
//
// # What it cannot detect
//
//   - A lost log, while no node that has met its node is reachable. That node can then help to elect a leader that lacks
//     acknowledged writes. If several nodes have lost their logs, and have elected a leader, this looks like starting
//     over, so they keep running when the others return.
//   - A second cluster that elects a leader while no node of the first one is reachable.
//   - An old copy of a node's directory, such as a backup, or a copy of another node's directory.
//   - A forged request. Only TLS restricts who can connect.
//
// status.go has the rules, start.go applies them before a node's first start, and watch.go while it runs.
// incarnations.go stores the incarnations.
package identity

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"

	"example.com/raftexample/raft"
	"example.com/raftexample/raft/rafthttp"
	"example.com/raftexample/raft/storage"
)

// Config describes a node that is starting.
type Config struct {
	Dir     string           // the directory of Storage
	Storage *storage.Storage // the node's log, which Raft must not use before Open has returned

	// URLs lists the nodes that this node asks while it does not know the members. The founders of a cluster
	// must have the same list, which contains exactly their URLs.
	URLs []string

	// IsNew allows a node without a log to create a cluster. Otherwise, it waits until one of the URLs lists it as a member.
	IsNew bool

	// Transport configures the node's transport, and must have ID and URL. NewTransport sets the fields
	// Cluster, Incarnation, Raft, Members and Status.
	Transport rafthttp.Config
}

// Identity is a node's cluster ID, and the incarnations of the nodes that it has met.
type Identity struct {
	config  Config
	client  *http.Client
	cluster uint64
	known   *incarnations
	readyAt uint64 // see status.IsStarting

	node      raft.Node // set by NewTransport, like transport
	transport *rafthttp.Transport

	failed chan error // to Watch
	warned sync.Map   // the IDs of the nodes for which warnOfStranger has logged
}

// Open reads a node's identity, or creates it if the node has no log. In that case, Open may wait for other
// nodes, until ctx is done. An error means that the node must not start.
//
// Afterwards, the storage is empty only if this node creates the cluster, so call raft.StartNode then, and otherwise
// raft.RestartNode. Open the node's port before you save the first Ready, because the first entries contain the URLs.
func Open(ctx context.Context, c Config) (*Identity, error) {
	c.Transport.Logger = cmp.Or(c.Transport.Logger, slog.Default())
	i := &Identity{config: c, client: c.Transport.NewClient(), failed: make(chan error, 1)}
	defer i.client.CloseIdleConnections()
	open := i.load
	if c.Storage.Empty() {
		open = func() error { return i.create(ctx) }
	}
	if err := open(); err != nil {
		return nil, err
	}
	return i, nil
}

// NewTransport returns the node's transport. Call it once, before Handler and Watch.
func (i *Identity) NewTransport(node raft.Node) *rafthttp.Transport {
	c := i.config.Transport
	c.Cluster, c.Incarnation, c.Raft, c.Members = i.cluster, i.known.Incarnation(c.ID), node, i.known
	c.Status = func() any { return i.status() }
	i.node, i.transport = node, rafthttp.New(c)
	return i.transport
}

// Handler returns the handler for /raft and the paths below it. Serve it instead of the transport's handler.
func (i *Identity) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", i.transport.Handler())
	mux.HandleFunc("POST "+statusPath, i.receiveStatus)
	return mux
}

// HasMet reports whether this node has met a node with this ID. If that node has been removed, do not add its ID again,
// because a new node with this ID would be rejected.
func (i *Identity) HasMet(id uint64) bool { return i.known.Incarnation(id) != 0 }

// status returns the status of this node.
func (i *Identity) status() status {
	id, r := i.transport.ID, i.node.Status()
	if r.Applied < i.readyAt {
		return status{Cluster: i.cluster, ID: id, IsStarting: true}
	}
	peers := i.known.all()
	delete(peers, id)
	members := slices.AppendSeq(r.Config.Voters[0].Slice(), maps.Keys(r.Config.Learners))
	return status{Cluster: i.cluster, ID: id, Incarnation: i.transport.Incarnation, Members: members, Term: r.Term, Peers: peers}
}
