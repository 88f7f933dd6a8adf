// The first step of a start: reading the directory's state.
//
// Start at look.

package datadir

import (
	"errors"
	"log/slog"

	"example.com/raftexample/internal/member"
	"example.com/raftexample/raft"
	"example.com/raftexample/raft/storage"
)

// state is what member.json says about a data directory. If several states apply, the first one counts.
type state int

const (
	empty      state = iota // the directory belongs to no member
	halfForced              // a crash has interrupted forceNewCluster
	removed                 // the cluster has removed the member
	joining                 // the member has joined, but no leader has contacted it, so its log contains no URLs
	inUse                   // any other directory
)

// start is what a member knows before it asks its peers: the command line, and the content of its directory. The
// methods of start are pure functions.
type start struct {
	member.Config

	path   string
	nested string // another data directory inside this one, or ""
	id     Identity
	state  state
	unused bool // the log has no votes or writes; set only if that matters, because reading the log is slow

	forced   bool // --force-new-cluster has started this cluster
	rejected bool // the member has rejected --force-new-cluster since its last epoch
	moved    bool // the member has begun a move in this cluster
	moving   bool // its last move is not complete
}

// look reads the state of a directory.
func look(c member.Config, d *Dir) start {
	id, record := d.Identity(), d.lastEpochs()
	s := start{
		Config: c, path: d.path, nested: d.nestedDir(), id: id, state: id.state(),
		forced: id.hasForcedID(), rejected: record.Refused, moving: record.Moving,
	}
	if record.ForcedBeforeMove != nil {
		s.moved, s.forced = true, *record.ForcedBeforeMove
	}
	if s.state != empty && (s.correctsFirstStart() || s.bypassesCertificates()) {
		s.unused = d.isUnused()
	}
	return s
}

func (id *Identity) state() state {
	switch {
	case id.ID == 0:
		return empty
	case id.hasForcedID() && len(id.Members) == 0 && len(id.Peers) == 0: // forceNewCluster saves the list after the log
		return halfForced
	case id.Removed:
		return removed
	case id.Joined && !id.Started:
		return joining
	}
	return inUse
}

// hasForcedID reports whether this member is the only founder, but the cluster ID is not the hash of the founders. Before
// the first move, only forceNewCluster causes this, because it chooses a random ID.
func (id *Identity) hasForcedID() bool {
	return !id.Joined && len(id.InitialMembers) == 1 && id.Cluster != clusterID(id.InitialMembers)
}

// isUnused reports whether the log contains no votes, and no entries except those that add the founders.
func (d *Dir) isUnused() bool {
	id := d.Identity()
	options := storage.Options{MustHaveData: id.Started, FS: d.fs, Logger: slog.New(slog.DiscardHandler)}
	options.Log.ReadOnly = true
	log, err := storage.Open(d.path, options)
	if err != nil {
		return false // the node itself will open the log, and report the error
	}
	state, _, errState := log.InitialState()
	last, errLast := log.LastIndex()
	err = errors.Join(errState, errLast, log.Close())
	return err == nil && state.Term <= 1 && state.Vote == raft.None && last <= uint64(len(id.InitialMembers))
}
