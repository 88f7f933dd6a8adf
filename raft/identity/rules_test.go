package identity

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// In these tests, node N has the incarnation N0 at first, and N1 after it has lost its log.
const (
	list    = 5 // the hash of the founders' URLs
	ours    = (10+20+30)<<32 | list
	earlier = 77<<32 | list
	foreign = 77<<32 | 6
	lostLog = "has lost its log"
)

var three = []uint64{1, 2, 3}

func waiting(id, incarnation uint64) status {
	return status{Cluster: list, ID: id, Incarnation: incarnation, URL: fmt.Sprint("url", id), IsStarting: true}
}

func running(cluster, id uint64, peers table) status {
	return status{Cluster: cluster, ID: id, Incarnation: 10 * id, URL: fmt.Sprint("url", id), Members: three, Peers: peers}
}

// expectDecision checks a part of the error, or of the reasons for the wait, or the cluster's ID. An empty status is a node that is down.
func expectDecision(t *testing.T, decide func(status, []reply) (decision, error), me status, others []status, want string) {
	t.Helper()
	var replies []reply
	for _, s := range others {
		r := reply{status: s, url: s.URL}
		if s.ID == 0 {
			r.url, r.err = "url0", errors.New("refused")
		}
		replies = append(replies, r)
	}
	d, err := decide(me, replies)
	got := fmt.Sprint("cluster ", d.cluster)
	if err != nil {
		got = "error: " + err.Error()
	} else if len(d.waitsFor) > 0 {
		got = "waits for " + describe(d.waitsFor)
	}
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFoundersCreateClusterOnlyTogether(t *testing.T) {
	mistyped := waiting(3, 30)
	mistyped.Cluster++
	creates := fmt.Sprint("cluster ", uint64(ours))
	for name, tt := range map[string]struct {
		others []status
		want   string
	}{
		"all are waiting":                   {[]status{waiting(2, 20), waiting(3, 30)}, creates},
		"one has seen all":                  {[]status{{}, running(ours, 2, table{1: 10, 3: 30})}, creates},
		"one is down":                       {[]status{waiting(2, 20), {}}, "waits for url0 (refused)"},
		"one hides its incarnation":         {[]status{waiting(2, 20), waiting(3, 0)}, "waits for url3 (it is replaying"},
		"one has another list":              {[]status{waiting(2, 20), mistyped}, "waits for url3 (it has another list"},
		"two have the same ID":              {[]status{waiting(2, 20), waiting(2, 21)}, "waits for url2 (it has the ID 2"},
		"one has this ID":                   {[]status{waiting(2, 20), waiting(1, 11)}, "waits for url1 (it has the ID 1"},
		"one has met another node":          {[]status{waiting(2, 21), running(earlier, 3, table{1: 11})}, lostLog},
		"one is in an unrelated cluster":    {[]status{waiting(2, 20), running(foreign, 3, table{1: 11})}, "error: url3 already belongs to a cluster"},
		"one has seen it with another list": {[]status{running(foreign, 3, table{1: 10})}, "error: url3 already belongs to a cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			expectDecision(t, found, waiting(1, 10), tt.others, tt.want)
		})
	}
}

func TestNodeJoinsOnlyClusterThatExpectsIt(t *testing.T) {
	other := running(foreign, 2, table{3: 31})
	other.Members = []uint64{2}
	for name, tt := range map[string]struct {
		others []status
		want   string
	}{
		"it is listed":                     {[]status{running(ours, 1, nil), other}, fmt.Sprint("cluster ", uint64(ours))},
		"it is not listed":                 {[]status{other, {}}, "waits for url0 (refused), url2 (it does not list this node)"},
		"one member has met another":       {[]status{running(ours, 1, nil), running(ours, 2, table{3: 31})}, lostLog},
		"two clusters list it":             {[]status{running(ours, 1, nil), running(earlier, 2, nil)}, "different clusters"},
		"two clusters with one ID list it": {[]status{running(list, 1, table{2: 21}), running(list, 2, table{1: 11})}, "different clusters"},
		"another node runs at its URL":     {[]status{running(ours, 3, nil)}, "already running"},
	} {
		t.Run(name, func(t *testing.T) {
			expectDecision(t, join, waiting(3, 30), tt.others, tt.want)
		})
	}
}

func TestOnlyNodeThatHasLostItsLogExits(t *testing.T) {
	member, alone := running(ours, 1, table{2: 20}), running(ours, 1, nil)
	alone.Members = []uint64{1}
	for name, tt := range map[string]struct {
		me, other status
		exits     bool
	}{
		"a peer":                           {member, running(ours, 3, table{1: 10}), false},
		"a peer that has met another node": {member, running(ours, 3, table{1: 11, 2: 20}), true},
		"a peer, after its incarnations were deleted": {running(ours, 1, nil), running(ours, 3, table{1: 11, 2: 20}), true},
		"a leftover with the same ID":                 {running(list, 1, table{2: 20}), running(list, 3, table{1: 11, 2: 21}), false},
		"a leftover":                                  {member, running(earlier, 3, table{1: 11}), false},
		"alone, and its former cluster":               {alone, running(earlier, 3, table{1: 11}), true},
		"with a new member, and a leftover":           {running(ours, 1, nil), running(earlier, 3, table{1: 11}), false},
		"alone, and an unrelated cluster":             {alone, running(foreign, 3, table{1: 11}), false},
	} {
		if err := checkLog(tt.me, tt.other); (err != nil) != tt.exits {
			t.Errorf("%s: got %v, want an exit: %v", name, err, tt.exits)
		}
	}
}

func TestOnlyCopyExitsAsCopy(t *testing.T) {
	me, original := running(ours, 1, nil), running(ours, 1, nil)
	original.URL = "elsewhere"
	replaced := original
	replaced.Incarnation++
	for name, tt := range map[string]struct {
		atMemberURL status
		exits       bool
	}{
		"the original":              {original, true},
		"itself, through a proxy":   {me, false},
		"another member":            {running(ours, 2, nil), false},
		"another node with this ID": {replaced, false},
	} {
		if err := checkCopy(me, reply{status: tt.atMemberURL}); (err != nil) != tt.exits {
			t.Errorf("%s: got %v, want an exit: %v", name, err, tt.exits)
		}
	}
}
