package storage_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/snap"
	"example.com/raftexample/raft/vfs"
)

// The example of ResumeAfter has only one member, but people copy it for a group.
func TestExampleAdoptsLeadersSnapshot(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	meta := pb.SnapshotMetadata{Index: 100, Term: 9, ConfState: pb.ConfState{Voters: []uint64{2, 3}}}
	leader, err := snap.Open(t.TempDir(), vfs.OS)
	must(err)
	out, err := leader.Create(meta)
	must(err)
	_, err = strings.NewReader(`{"URLs":{"2":"b","3":"c"},"Words":["new"]}`).WriteTo(out)
	must(errors.Join(err, out.Commit()))
	file, err := leader.OpenRaw(meta)
	must(err)
	defer file.Close()

	dir := t.TempDir()
	m, err := resume(dir)
	must(err)
	must(m.add("old"))
	must(m.store.ReceiveSnapshot(meta, file))
	must(m.handle(raft.Ready{Snapshot: pb.Snapshot{Metadata: meta}, HardState: pb.HardState{Term: 9, Commit: 100}}))
	must(m.close())
	restarted, err := resume(dir)
	must(err)
	must(restarted.close())

	want := database{Applied: 100, URLs: map[uint64]string{2: "b", 3: "c"}, Words: []string{"new"}}
	for when, m := range map[string]*member{"after the snapshot": m, "after a restart": restarted} {
		if !reflect.DeepEqual(m.db, want) || m.conf.Equivalent(meta.ConfState) != nil {
			t.Errorf("%s, the member has %v and the voters %v, want %v and %v", when, m.db, m.conf.Voters, want, meta.ConfState.Voters)
		}
	}
}
