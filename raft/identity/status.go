// The rules: what follows for a node from the statuses of other nodes. Start at check.

package identity

import (
	"fmt"
	"maps"
	"slices"
)

// status is what a node reports about itself. Nodes of consecutive versions exchange it as JSON.
type status struct {
	Cluster, ID, Incarnation uint64
	Members                  []uint64
	Term                     uint64
	Peers                    map[uint64]uint64 // the incarnations of the other nodes that it has met, by ID

	// IsStarting means that only Cluster and ID are set. A node that replays its log would report former members.
	// A founder must not reveal its incarnation before it has saved its first entries, because it would choose another one after a crash.
	IsStarting bool `json:",omitempty"`

	url string // where the node has responded
}

// check returns an error if the node me must exit.
func check(me status, others []status, dir string) error {
	others = withoutLeftovers(me, others)
	for _, s := range others {
		if s.Cluster == me.Cluster && s.rejects(me) {
			return fmt.Errorf("node %d has met another node with ID %d, so this node has lost its log, and with it its votes: "+
				"if most members still have their logs, remove this node, and add one with a new ID; "+
				"otherwise, stop all nodes, delete all their directories, and restore a backup or start over", s.ID, me.ID)
		}
	}
	if !me.isFounding() || slices.ContainsFunc(others, func(s status) bool { return s.Cluster == me.Cluster && s.isEstablished() }) {
		return nil // the cluster exists, so another one has only reused an address
	}
	for _, s := range others {
		// A founder with a mistyped list has another cluster ID, too, but it must not stop the other founders.
		if s.Cluster != me.Cluster && !s.IsStarting && (s.Term > 1 || !s.hasMember(me.ID)) {
			return fmt.Errorf("%s belongs to another cluster, so this node does not create one: to join that cluster, "+
				"add this node to it, delete %s, and start this node again; otherwise, stop that node, or use other URLs", s.url, dir)
		}
	}
	return nil
}

// withoutLeftovers omits the nodes that reject me only because their directories are left from an earlier cluster with
// the same URLs. To know that, me or another node that accepts me must be established, and must be a stranger to them.
func withoutLeftovers(me status, others []status) []status {
	all := append([]status{me}, others...)
	return slices.DeleteFunc(slices.Clone(others), func(old status) bool {
		return old.rejects(me) && slices.ContainsFunc(all, func(s status) bool {
			// If the two disagree only about me, it is me that has lost its log. But a single founder that has just added
			// the leftover has no other node to disagree about.
			different, _ := compare(s, old)
			isAboutOthers := slices.ContainsFunc(different, func(id uint64) bool { return id != me.ID }) || len(s.Peers) == 0 && len(s.Members) == 2
			return s.Cluster == old.Cluster && s.isEstablished() && !s.rejects(me) && areStrangers(s, old) && isAboutOthers
		})
	})
}

// mayMeet reports whether two nodes of one cluster may save each other's incarnations, and so accept each other's messages.
// The logs of strangers can have different entries with the same index and term. But a founder that has not seen an
// election has only the first entries, which are the same for all.
func mayMeet(a, b status) bool {
	return !a.rejects(b) && !b.rejects(a) && (!areStrangers(a, b) || a.isFounding() || b.isFounding())
}

// rejects reports whether the node has met a node with the ID of another one, but with a different incarnation.
func (s status) rejects(other status) bool {
	known := s.Peers[other.ID]
	return known != 0 && known != other.Incarnation
}

// isFounding reports whether the node is a founder that has not seen an election. The first entries have term 1.
func (s status) isFounding() bool { return s.Term == 1 && len(s.Members) > 0 }

// isEstablished reports whether the node has seen an election, and its cluster has had a second member. An election
// alone is not enough, because a single founder that has lost its log elects itself.
func (s status) isEstablished() bool { return s.Term > 1 && (len(s.Members) > 1 || len(s.Peers) > 0) }

func (s status) hasMember(id uint64) bool { return slices.Contains(s.Members, id) }

// incarnations returns the incarnations of the node's peers, and its own.
func (s status) incarnations() map[uint64]uint64 {
	all := map[uint64]uint64{s.ID: s.Incarnation}
	maps.Copy(all, s.Peers)
	return all
}

// areStrangers reports whether two nodes disagree about the incarnation of some node, and agree about none.
func areStrangers(a, b status) bool {
	different, same := compare(a, b)
	return len(different) > 0 && len(same) == 0
}

// compare returns the IDs for which two nodes have different incarnations, and those for which they have the same.
func compare(a, b status) (different, same []uint64) {
	ofB := b.incarnations()
	for id, incarnation := range a.incarnations() {
		switch ofB[id] {
		case 0:
		case incarnation:
			same = append(same, id)
		default:
			different = append(different, id)
		}
	}
	return different, same
}
