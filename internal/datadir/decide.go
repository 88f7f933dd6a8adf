// The second step of a start: the decision. It is a pure function of the command line, the directory's state and the peers'
// answers. So it cannot send requests: s.askOthers(list).then(s.move) only returns a plan, and perform calls move with the answers.
//
// Start at decide. The tables in identity.md follow its cases, and then those of laterStart, chooseAddresses and move.

package datadir

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/raftexample/internal/member"
	"example.com/raftexample/raft"
)

type action int

const (
	askPeers       action = iota + 1 // request the status of peers, and continue with next
	refuse                           // return err
	restart                          // start with the directory as it is
	setUp                            // start as a new member of cluster
	recordMove                       // start at the addresses in --cluster, as a member of cluster
	forceNew                         // start as the only member of a new cluster
	rejectForceNew                   // record that the majority was not lost, and return err
)

// A plan is the result of a decision. Self.perform carries it out.
type plan struct {
	action        action
	warnings      warnings           // logged before the action
	discovered    []member.Member    // for Self.Discovered
	err           error              // for refuse and rejectForceNew
	cluster       member.HexID       // for setUp and recordMove
	forced        bool               // for recordMove
	peers         []member.Member    // for askPeers
	awaitAddition bool               // for askPeers
	next          func(answers) plan // the decision after askPeers
}

// answers is the result of askPeers.
type answers struct {
	statuses    []*member.Status // of the peers that have responded
	unreachable error            // if none has responded, the reason
}

func refusal(err error) plan { return plan{action: refuse, err: err} }

// askOthers returns a plan that asks the other members in some lists.
func (s start) askOthers(lists ...[]member.Member) plan {
	return plan{action: askPeers, peers: slices.DeleteFunc(slices.Concat(lists...), func(m member.Member) bool { return m.ID == s.ID || m.URL == "" })}
}

// then sets the decision that receives the peers' answers.
func (p plan) then(next func(answers) plan) plan {
	p.next = next
	return p
}

type warnings []struct {
	message string
	args    []any
}

func warn(message string, args ...any) warnings { return warnings{{message, args}} }

// before returns a plan that logs the warnings, and then does the same as p.
func (w warnings) before(p plan) plan {
	p.warnings = slices.Concat(w, p.warnings)
	return p
}

// decide returns the plan for a start.
func (s start) decide() plan {
	askFirst := s.askOthers(s.Members)
	askFirst.awaitAddition = s.Join
	switch {
	case s.state == empty && s.ForceNew:
		return refusal(member.ErrForceNewRejected.Errorf("--force-new-cluster: %s contains no data for a new cluster: use --data-dir to choose the directory that contains the data", s.path))
	case (s.state == empty || s.unused) && s.bypassesCertificates(): // a member with data may be changing to https
		return refusal(errors.New("this member is new, and its URL begins with http, so peers would connect without certificates: use https in --cluster"))
	case s.state == empty:
		return askFirst.then(s.firstStart)
	case s.unused && s.correctsFirstStart():
		return askFirst.then(s.correction)
	}
	return s.laterStart()
}

// laterStart decides for a directory that belongs to a member.
func (s start) laterStart() plan {
	switch {
	case s.id.ID != s.ID:
		return refusal(member.ErrWrongDirectory.Errorf("%s belongs to member %d, not to member %d: correct --id or --data-dir", s.path, s.id.ID, s.ID))
	case s.losesHTTPS() && !s.mayLoseHTTPS():
		return refusal(errLosesHTTPS)
	case s.state == halfForced: // lostMajority was checked before the crash
		return plan{action: forceNew}
	case s.obeysForceNew() && s.nested != "":
		return refusal(member.ErrForceNewRejected.Errorf("--force-new-cluster: %s also contains another data directory, %s: choose which of the two to use", s.path, s.nested))
	case s.obeysForceNew():
		return s.askOthers(s.id.Members, s.Members).then(s.lostMajority) // the stored list is old if members have moved
	case s.state == removed:
		return refusal(member.RemovedError())
	}
	var ignored warnings
	if s.ForceNew {
		ignored = warn("ignored --force-new-cluster, which now needs the cluster ID: remove the flag, or if this cluster has lost its majority for good, use the following flag",
			"flag", "--force-new-cluster="+s.id.Cluster.String())
	}
	if s.state == joining {
		return ignored.before(s.askOthers(s.Members).then(s.discoverURLs))
	}
	return ignored.before(s.chooseAddresses())
}

// bypassesCertificates reports whether this member has certificates, but an http URL.
func (s start) bypassesCertificates() bool {
	return s.ClientTLS != nil && strings.HasPrefix(s.URL(), "http:")
}

var errLosesHTTPS = errors.New("the member list has an https URL for this member, but --cluster has an http URL, so peers would connect without certificates: use https in --cluster")

// losesHTTPS reports whether the command line would open the peer port of a member that uses https.
func (s start) losesHTTPS() bool {
	return strings.HasPrefix(member.URLOf(s.id.Members, s.ID), "https:") && strings.HasPrefix(s.URL(), "http:")
}

// mayLoseHTTPS allows a move or a new cluster to return to http, unless certificates show that the operator expects protection.
func (s start) mayLoseHTTPS() bool {
	return s.ClientTLS == nil && (s.ForceNew || s.NewAddresses || s.moving)
}

// obeysForceNew reports whether --force-new-cluster applies. People forget to remove the flag from a service file, so it works
// only once. After that, it needs the ID of the cluster whose majority is lost: --force-new-cluster=ID.
func (s start) obeysForceNew() bool {
	return s.ForceNew && (s.LostCluster == s.id.Cluster || s.LostCluster == 0 && !s.forced)
}

// correctsFirstStart reports whether the command line differs from a founder's first command line.
func (s start) correctsFirstStart() bool {
	differs := s.Join || s.ID != s.id.ID || !slices.Equal(s.Members, s.id.InitialMembers)
	return differs && !s.id.Joined && !s.ForceNew
}

// correction repeats the first start with the new command line. If that is refused, but the ID is the same, the member
// keeps its directory. For example, a founder with --join can then restart while the others are down.
func (s start) correction(a answers) plan {
	p := s.firstStart(a)
	if p.action == refuse && s.ID == s.id.ID {
		return s.laterStart()
	}
	return p
}

// firstStart founds or joins a cluster, unless a peer's status forbids it.
func (s start) firstStart(a answers) plan {
	for _, peer := range a.statuses {
		if err := s.objection(peer); err != nil {
			return refusal(err)
		}
	}
	if s.Join {
		return s.join(a)
	}
	for _, m := range s.Members {
		if err := member.CheckNewID(m.ID); err != nil {
			return refusal(err)
		}
	}
	return plan{action: setUp, cluster: clusterID(s.Members)}
}

// objection returns an error if a peer's status forbids a first start.
func (s start) objection(peer *member.Status) error {
	recorded, hasMet := peer.Incarnations[s.ID]
	hasMetAnother := hasMet && recorded != s.id.Incarnation
	switch {
	case slices.Contains(peer.Removed, s.ID):
		return member.RemovedError()
	case hasMetAnother && peer.ID == s.ID:
		return member.ErrNotJoined.Errorf("another node in --cluster is also member %d: give all members the same --cluster, and each its own --id", s.ID)
	case hasMetAnother: // this member has forgotten its votes, and could vote a second time in the same term
		return member.DataLostError(peer.ID, s.ID, s.path)
	case s.Join:
		return nil
	case slices.ContainsFunc(peer.MemberList(), func(m member.Member) bool { return m.ID == s.ID && m.Learner }):
		return member.ErrNotJoined.Errorf("a running cluster has already added member %d: start it with --join", s.ID)
	case peer.Cluster != clusterID(s.Members):
		return member.ErrNotJoined.Errorf("member %d in --cluster already belongs to cluster %s, not to the new cluster %s: to join the existing cluster, add member %d to it, and use --join; for a new cluster, use the same --cluster on all members", peer.ID, peer.Cluster, clusterID(s.Members), s.ID)
	}
	return nil
}

// join joins the cluster that has added this member.
func (s start) join(a answers) plan {
	peer := lastToList(a.statuses, s.ID)
	switch {
	case len(a.statuses) == 0:
		return refusal(member.ErrNoResponse.Errorf("--join: no other member in --cluster responds (%w): start one of them first", a.unreachable))
	case peer == nil:
		return refusal(member.ErrNotJoined.Errorf("--join: the cluster has not added member %d: first run \"curl 'http://NODE:PORT/-/members/%d?learner' -XPOST -d %s\"", s.ID, s.ID, s.URL()))
	}
	return s.warnIfURLDiffers(peer.MemberList()).before(plan{action: setUp, cluster: peer.Cluster, discovered: peer.MemberList()})
}

// lastToList returns the last status whose member list contains an ID, or nil.
func lastToList(statuses []*member.Status, id uint64) *member.Status {
	for _, peer := range slices.Backward(statuses) {
		if peer.HasMember(id) {
			return peer
		}
	}
	return nil
}

// lostMajority starts a new cluster, unless the other members have a leader, or can elect one. Without this check, a backup
// that is started at the URL of a running member would take that member's place, and acknowledged writes would be lost.
func (s start) lostMajority(a answers) plan {
	rejection := func(reason string) error {
		return member.ErrForceNewRejected.Errorf("--force-new-cluster: %s: start this member of cluster %s without the flag", reason, s.id.Cluster)
	}
	switch reason := s.whyMajorityExists(a.statuses); {
	case !s.isListedIn(s.id.Members) && !slices.ContainsFunc(a.statuses, s.isExpectedBy): // the others do not use this URL
		return plan{action: forceNew}
	case reason != "":
		return plan{action: rejectForceNew, err: rejection(reason)}
	case s.rejected && s.LostCluster == 0: // a service manager repeats the start until the others are restarted, too
		return refusal(rejection("this member has already rejected the flag, because the other members had a leader"))
	}
	return plan{action: forceNew}
}

// isExpectedBy reports whether another member has recorded this data directory, and lists this member at its present URL.
func (s start) isExpectedBy(peer *member.Status) bool {
	return peer.Incarnations[s.ID] == s.id.Incarnation && s.isListedIn(peer.MemberList())
}

// whyMajorityExists explains why the majority is not lost, according to the peers. It returns "" if the majority may be lost.
func (s start) whyMajorityExists(statuses []*member.Status) string {
	for _, peer := range statuses {
		switch {
		case peer.Leader == raft.None:
		case peer.Cluster == s.id.Cluster, s.isExpectedBy(peer):
			return fmt.Sprintf("the cluster still has a leader, member %d", peer.Leader)
		case s.id.WasRemovedBy(peer):
			return fmt.Sprintf("member %d has already started a new cluster without this member", peer.ID)
		}
	}
	voters := slices.DeleteFunc(slices.Clone(s.id.Members), func(m member.Member) bool { return m.Learner })
	running := slices.DeleteFunc(slices.Clone(voters), func(m member.Member) bool {
		return m.ID != s.ID && !slices.ContainsFunc(statuses, func(peer *member.Status) bool { return peer.ID == m.ID && s.id.IsSameCluster(peer) })
	})
	if len(running) > len(voters)/2 && slices.ContainsFunc(running, func(m member.Member) bool { return m.ID != s.ID }) {
		return fmt.Sprintf("%d of %d voters are running, which is a majority", len(running), len(voters))
	}
	return ""
}
