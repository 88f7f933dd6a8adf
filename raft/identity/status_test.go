package identity

import (
	"strings"
	"testing"
)

type peers = map[uint64]uint64

// In these tests, node N has the incarnation N0 at first, and N1 after it has lost its log.
func TestOnlyNodeThatMustNotTakePartExits(t *testing.T) {
	three := []uint64{1, 2, 3}
	fresh := status{ID: 1, Incarnation: 11, Term: 1, Members: three}
	witness := status{ID: 3, Incarnation: 30, Term: 2, Members: three, Peers: peers{1: 10, 2: 20}}
	startedOver := status{ID: 2, Incarnation: 21, Term: 2, Members: three}
	foreign := status{Cluster: 7, ID: 1, Incarnation: 70, Term: 2, Members: three}
	const lostLog, otherCluster = "has lost its log", "another cluster"
	for name, tt := range map[string]struct {
		me     status
		others []status
		want   string
	}{
		"a late founder": {fresh, []status{{ID: 3, Incarnation: 30, Term: 2, Members: three, Peers: peers{2: 20}}}, ""},
		"a restart":      {status{ID: 1, Incarnation: 10}, []status{witness}, ""},
		"a lost log":     {fresh, []status{witness}, lostLog},
		"a lost log, which only one of two nodes can tell": {
			fresh, []status{witness, {ID: 2, Incarnation: 20, Term: 2, Members: three, Peers: peers{3: 30}}}, lostLog,
		},
		"a lost log, after a node that could not tell has accepted it": {
			status{ID: 1, Incarnation: 11, Term: 3, Members: three, Peers: peers{2: 20}}, []status{witness}, lostLog,
		},
		"a lost log, after an election with a founder that had never started": {
			status{ID: 1, Incarnation: 11, Term: 2, Members: three, Peers: peers{2: 20}},
			[]status{{ID: 3, Incarnation: 30, Term: 2, Members: three, Peers: peers{1: 10}}, {ID: 2, Incarnation: 20, Term: 2, Members: three, Peers: peers{1: 11}}},
			lostLog,
		},
		"lost incarnations":                 {status{ID: 1, Incarnation: 11, Term: 2, Members: three}, []status{witness}, lostLog},
		"two lost logs, before an election": {fresh, []status{witness, {ID: 2, Incarnation: 21, Term: 1, Members: three}}, lostLog},
		"a single founder that has elected itself": {
			status{ID: 1, Incarnation: 11, Term: 2, Members: []uint64{1}}, []status{witness}, lostLog,
		},
		"a leftover beside a new cluster": {
			status{ID: 1, Incarnation: 11, Term: 2, Members: three, Peers: peers{2: 21}}, []status{witness}, "",
		},
		"a leftover beside a single founder that has added it": {
			status{ID: 1, Incarnation: 11, Term: 2, Members: []uint64{1, 3}}, []status{witness}, "",
		},
		"a leftover beside a cluster that has shrunk": {
			status{ID: 1, Incarnation: 11, Term: 2, Members: []uint64{1}, Peers: peers{2: 21}}, []status{witness}, "",
		},
		"a leftover beside a late founder":     {fresh, []status{witness, startedOver}, ""},
		"another cluster has met this ID":      {status{Cluster: 7, ID: 1, Incarnation: 11}, []status{witness}, ""},
		"another cluster cannot excuse a loss": {fresh, []status{witness, {Cluster: 7, ID: 2, Incarnation: 21, Term: 2, Members: three}}, lostLog},
		"a founder beside another cluster":     {fresh, []status{foreign}, otherCluster},
		"a founder beside a smaller cluster":   {fresh, []status{{Cluster: 7, ID: 2, Term: 1, Members: []uint64{2}}}, otherCluster},
		"a founder beside a mistyped list":     {fresh, []status{{Cluster: 7, ID: 2, Term: 1, Members: three}}, ""},
		"a late founder, and a reused address": {fresh, []status{foreign, startedOver}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			if err := check(tt.me, tt.others, "dir"); (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}

func TestHostIsTheClusterThatWillServe(t *testing.T) {
	const member, hash = 3, 5
	two, three := []uint64{1, 2}, []uint64{1, 2, 3}
	for name, tt := range map[string]struct {
		nodes []status
		want  uint64
	}{
		"nobody has added the node":      {[]status{{Cluster: 6, Term: 2, Members: two}}, hash},
		"its own list before a mistyped": {[]status{{Cluster: 6, Term: 1, Members: three}, {Cluster: hash, Term: 1, Members: three}}, hash},
		"an election before its list":    {[]status{{Cluster: hash, Term: 1, Members: three}, {Cluster: 6, Term: 2, Members: three}}, 6},
	} {
		if host, _ := chooseHost(tt.nodes, member, hash); host.Cluster != tt.want {
			t.Errorf("%s: got cluster %d, want %d", name, host.Cluster, tt.want)
		}
	}
}
