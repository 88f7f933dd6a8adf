// Comparing MemoryStorage: random calls, both valid and invalid.

package interop

import (
	"fmt"
	"strings"
	"testing"

	pb "example.com/raftexample/raft/raftpb"
)

// Any sequence of calls leads to the same results, errors and panics.
func TestMemoryStorageMatchesEtcd(t *testing.T) {
	seeds(t, 1500, 100_000, func(seed uint64) {
		our, their := ours{}.newStore(), etcd{}.newStore()
		s := source{newRand(seed)}
		var story []string
		for range 40 {
			name, call := drawStoreCall(s, our)
			a, b := outcome(func() any { return call(our) }), outcome(func() any { return call(their) })
			story = append(story, name+" -> "+b)
			if a != b {
				t.Fatalf("seed %d:\n%s\nours: %s", seed, strings.Join(story, "\n"), a)
			}
			if b == "panic" && name != "Entries" {
				return // after a panic, their states may differ
			}
			if a, b := dumpStore(our), dumpStore(their); a != b {
				t.Fatalf("seed %d:\n%s\nours   %s\netcd's %s", seed, strings.Join(story, "\n"), a, b)
			}
		}
	})
}

// drawStoreCall returns a random method call, with indexes close to those in st.
func drawStoreCall(s source, st store) (name string, call func(store) any) {
	first, err := st.FirstIndex()
	must(err)
	last, err := st.LastIndex()
	must(err)
	low := first - min(first, 3)
	i, term, data := low+s.Uint64N(last+4-low), 1+s.Uint64N(3), s.bytes()

	switch s.IntN(9) {
	case 0, 1, 2:
		var entries []pb.Entry
		for n := range s.Uint64N(5) {
			entries = append(entries, pb.Entry{Term: term, Index: i + n, Data: data})
		}
		return fmt.Sprintf("Append(%v)", entries), func(st store) any { return st.Append(append([]pb.Entry(nil), entries...)) }
	case 3:
		to, limit := i+s.Uint64N(5), []uint64{0, 10, 30, 1 << 40}[s.IntN(4)]
		return "Entries", func(st store) any {
			entries, err := st.Entries(i, to, limit)
			return fmt.Sprintf("(%d, %d, %d): %#v %v", i, to, limit, entries, err)
		}
	case 4:
		return fmt.Sprintf("Term(%d)", i), func(st store) any {
			term, err := st.Term(i)
			return fmt.Sprint(term, err)
		}
	case 5:
		return fmt.Sprintf("Compact(%d)", i), func(st store) any { return st.Compact(i) }
	case 6:
		var cs *pb.ConfState
		if s.IntN(3) > 0 {
			cs = new(s.confState())
		}
		return fmt.Sprintf("CreateSnapshot(%d)", i), func(st store) any {
			snap, err := st.CreateSnapshot(i, cs, data)
			return fmt.Sprintf("%#v %v", snap, err)
		}
	case 7:
		snap := pb.Snapshot{Data: data, Metadata: pb.SnapshotMetadata{Index: i, Term: term, ConfState: s.confState()}}
		return fmt.Sprintf("ApplySnapshot(%d)", i), func(st store) any { return st.ApplySnapshot(snap) }
	default:
		hs := s.hardState()
		return "SetHardState", func(st store) any { return st.SetHardState(hs) }
	}
}

// dumpStore returns the whole content of a store as text.
func dumpStore(st store) string {
	hs, cs, err := st.InitialState()
	must(err)
	first, err := st.FirstIndex()
	must(err)
	last, err := st.LastIndex()
	must(err)
	snap, err := st.Snapshot()
	must(err)
	var entries []pb.Entry
	if first <= last {
		entries, err = st.Entries(first, last+1, 1<<40)
		must(err)
	}
	return fmt.Sprintf("%#v %#v %d %d %#v %#v", hs, cs, first, last, snap, entries)
}
