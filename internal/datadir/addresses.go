// The decisions about a member's URLs: whether it restarts with the stored member list, or moves to the one in --cluster.
//
// Start at chooseAddresses.

package datadir

import (
	"fmt"
	"slices"

	"example.com/raftexample/internal/member"
	"example.com/raftexample/raft"
)

// chooseAddresses decides between the URLs in --cluster and the stored ones. If the two lists have no member in common,
// either all members have moved, or this is the wrong directory.
func (s start) chooseAddresses() action {
	switch stored := s.id.Members; {
	case len(stored) == 0 && !s.moving: // no list is stored yet
		return restart{}
	case s.NewAddresses && s.hasNewURLs() && !s.moveIsCertain(): // the others may still be at their old URLs
		return s.move(s.askOthers(s.Members, stored))
	case s.NewAddresses, s.moving:
		return s.move(s.askOthers(s.Members))
	case haveCommonMember(s.Members, stored):
		return s.storedList()
	case !haveCommonMember(s.Members, s.id.InitialMembers):
		return s.otherAddresses()
	case s.moved && !s.ForceNew && len(stored) > 1:
		return s.movedBack(s.askOthers(stored, s.Members))
	}
	return s.storedList() // --cluster still has URLs from the first start
}

// discoverURLs takes the members' URLs from a peer in the same cluster, if one lists this member.
func (s start) discoverURLs(statuses []*member.Status) action {
	var discovered []member.Member
	own := slices.DeleteFunc(statuses, func(peer *member.Status) bool { return peer.Cluster != s.id.Cluster })
	if peer := lastToList(own, s.ID); peer != nil {
		discovered = peer.MemberList()
	}
	s.warnIfURLDiffers(discovered)
	a := s.chooseAddresses()
	if _, isRestart := a.(restart); isRestart { // a move uses the URLs in --cluster instead
		return restart{discovered}
	}
	return a
}

// movedBack decides after a move, if --cluster has only URLs from the first start in common with the directory. If no peer responds,
// all members seem to have moved back, but without --new-addresses.
func (s start) movedBack(statuses []*member.Status) action {
	if len(statuses) == 0 {
		return s.otherAddresses()
	}
	return s.storedList()
}

func (s start) otherAddresses() action {
	if s.ForceNew { // which laterStart has not obeyed
		return refuse{member.ErrForceNewRejected.Errorf("--force-new-cluster: the cluster of %s was started with this flag, too, so the flag now needs its ID: use --force-new-cluster=%s", s.path, s.id.Cluster)}
	}
	return refuse{member.ErrOtherAddresses.Errorf("%s belongs to another cluster, %s, with the members %s, but --cluster is %s: correct --cluster or --data-dir", s.path, s.id.Cluster, member.FormatList(s.id.Members), member.FormatList(s.Members))}
}

// storedList restarts with the stored member list, which takes precedence over --cluster.
func (s start) storedList() action {
	stored, flag := member.FormatList(s.id.Members), member.FormatList(s.Members)
	if stored == flag {
		return restart{} // the ordinary restart
	} else if s.losesHTTPS() { // the flag that mayLoseHTTPS has seen was ignored
		return refuse{errLosesHTTPS}
	}
	s.warn("using the member list in the data directory, which differs from --cluster; "+member.ErrOtherAddresses.Error(), "stored", stored, "flag", flag)
	s.warnIfURLDiffers(s.id.Members)
	return s.unlessDuplicate(s.id.Cluster, s.id.Members, restart{})
}

// A cluster that moves gets a new ID, because its data may be a copy, which must not disturb the original. Among the original
// directories, different IDs do no more harm than a network partition. So a member does not have to remember where it came
// from. It joins the members that know its directory, and the first member to start chooses the ID. A return is just another move.

// move obeys --new-addresses, or continues a move that is not complete.
func (s start) move(statuses []*member.Status) action {
	guide, cluster := s.peerToFollow(statuses), clusterID(s.Members)
	stranger := slices.IndexFunc(statuses, func(peer *member.Status) bool { return peer.Cluster == cluster && !s.id.hasRecorded(peer) })
	switch {
	case s.staysPut(guide):
		return s.storedList()
	case guide != nil:
		return s.unlessDuplicate(guide.Cluster, guide.MemberList(), recordMove{cluster: guide.Cluster, forced: s.forced})
	case !s.NewAddresses && !s.isListedIn(s.id.Members): // a restart at the new URL is not another move
		return recordMove{cluster: s.id.Cluster, forced: s.forced}
	case stranger >= 0:
		return refuse{member.ErrWrongDirectory.Errorf("--new-addresses: %s belongs to another cluster, because member %d of cluster %s has never seen this data directory: check --data-dir on both members", s.path, statuses[stranger].ID, cluster)}
	}
	return recordMove{cluster: cluster, forced: s.forced}
}

// staysPut reports whether to ignore --new-addresses, for example because it was left in a service file. The guide may be nil.
func (s start) staysPut(guide *member.Status) bool {
	switch {
	case s.moveIsCertain():
		return false
	case guide == nil:
		return !s.hasNewURLs()
	case guide.Cluster != s.id.Cluster: // the others have moved
		return false
	}
	return !s.hasNewURLs() || guide.Leader != raft.None
}

// moveIsCertain reports whether a move is in progress, or --cluster has no member in common with the stored or the first list.
func (s start) moveIsCertain() bool {
	return s.moving || !haveCommonMember(s.Members, slices.Concat(s.id.Members, s.id.InitialMembers))
}

// hasNewURLs reports whether this member and at least one other member, if there is one, have left their stored URLs.
func (s start) hasNewURLs() bool {
	left := slices.DeleteFunc(slices.Clone(s.id.Members), func(m member.Member) bool { return haveCommonMember(s.Members, []member.Member{m}) })
	return !s.isListedIn(s.id.Members) && len(left) >= min(2, len(s.id.Members))
}

// peerToFollow returns the member whose cluster this member should be in, or nil. A cluster with a leader is the first choice,
// and this member's own is the second.
func (s start) peerToFollow(statuses []*member.Status) (guide *member.Status) {
	rank := func(peer *member.Status) (rank int) {
		if peer.Leader != raft.None {
			rank += 2
		}
		if peer.Cluster == s.id.Cluster {
			rank++
		}
		return rank
	}
	for _, peer := range statuses {
		if s.mayFollow(peer) && (guide == nil || rank(peer) > rank(guide)) {
			guide = peer
		}
	}
	return guide
}

// mayFollow reports whether this member may adopt a peer's cluster ID.
func (s start) mayFollow(peer *member.Status) bool {
	switch {
	case !s.id.hasRecorded(peer): // they have never met, or one of them has another directory now
		return false
	case peer.Cluster == s.id.Cluster:
		return true
	case peer.Incarnations[s.ID] != s.id.Incarnation, !peer.HasMember(s.ID): // another cluster must know this directory and member
		return false
	case s.isListedIn(peer.MemberList()), s.moving:
		return true
	}
	return peer.Leader != raft.None && s.hasNewURLs() // the peer has another URL for this member
}

// unlessDuplicate asks this member's old URL in a cluster's member list, if there is one, and then returns a. But if this
// member is still running there, it refuses, because this directory is a copy, which could vote in place of the running member.
func (s start) unlessDuplicate(cluster member.HexID, list []member.Member, a action) action {
	old := slices.DeleteFunc(slices.Clone(list), func(m member.Member) bool { return m.ID != s.ID || m.URL == "" || m.URL == s.URL() })
	isOriginal := func(peer *member.Status) bool {
		return peer.ID == s.ID && peer.Cluster == cluster && peer.Incarnation == s.id.Incarnation
	}
	statuses, _ := s.ask(old, false) // usually, nothing runs at the old URL
	if slices.ContainsFunc(statuses, isOriginal) {
		return refuse{member.DuplicateError(s.ID, old[0].URL, s.path)}
	}
	return a
}

// warnIfURLDiffers logs a warning if this member has different URLs in a member list and in --cluster.
func (s start) warnIfURLDiffers(list []member.Member) {
	if i := slices.IndexFunc(list, func(m member.Member) bool { return m.ID == s.ID && m.URL != s.URL() }); i >= 0 {
		s.warn("the other members may have another URL for this member: correct --cluster, or if the member list still has the old URL, change it with the following command",
			"cluster", list[i].URL, "own", s.URL(), "change", fmt.Sprintf("curl http://NODE:PORT/-/members/%d -XPUT -d %s", s.ID, s.URL()))
	}
}

// isListedIn reports whether a list contains this member at its present URL.
func (s start) isListedIn(list []member.Member) bool {
	return haveCommonMember(list, []member.Member{{ID: s.ID, URL: s.URL()}})
}

// haveCommonMember reports whether two lists both contain a member with the same ID and URL.
func haveCommonMember(a, b []member.Member) bool {
	return slices.ContainsFunc(a, func(m member.Member) bool {
		return slices.ContainsFunc(b, func(o member.Member) bool { return o.ID == m.ID && o.URL == m.URL })
	})
}
