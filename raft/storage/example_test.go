package storage_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"time"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/storage"
	"example.com/raftexample/raft/vfs"
)

// A cluster of one member starts twice in the same directory. The second time, it loads
// what it saved the first time.
func Example() {
	dir, err := os.MkdirTemp("", "member")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	for _, command := range []string{"one", "two"} {
		if err := run(dir, command); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// apply one
	// apply one
	// apply two
}

// config returns the configuration of member 1, which has applied the entries up to an index.
func config(store *storage.Storage, applied uint64) *raft.Config {
	return &raft.Config{
		ID: 1, Storage: store, Applied: applied, ElectionTick: 10, HeartbeatTick: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256,
		PreVote: true, CheckQuorum: true, // otherwise, a node that was removed or isolated causes elections
		Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}
}

// startNode starts the only member of a new group, or restarts it. A node that joins a running group must use RestartNode
// although its storage is empty, because StartNode would begin another log.
func startNode(store *storage.Storage, applied uint64) raft.Node {
	if store.Empty() {
		return raft.StartNode(config(store, applied), []raft.Peer{{ID: 1, Context: []byte("http://127.0.0.1:7001")}})
	}
	return raft.RestartNode(config(store, applied))
}

// run starts the member, proposes a command, and stops once the command is applied. It leaves out snapshots, which the
// example of ResumeAfter takes and loads.
func run(dir, command string) error {
	store, err := storage.Open(dir, storage.Options{})
	if err != nil {
		return err
	}
	node := startNode(store, 0)
	defer node.Stop()

	ticks := time.Tick(time.Millisecond) // use 100 ms if there are other members
	for {
		select {
		case <-ticks:
			node.Tick()
		case rd := <-node.Ready():
			if err := store.Save(rd); err != nil {
				return err
			}
			// If there are other members, send rd.Messages here.
			if rd.SoftState != nil && rd.RaftState == raft.StateLeader {
				if err := node.Propose(context.Background(), []byte(command)); err != nil {
					return err
				}
			}
			for _, entry := range rd.CommittedEntries {
				if entry.Type == pb.EntryConfChange { // adds this member
					var change pb.ConfChange
					if err := change.Unmarshal(entry.Data); err != nil {
						return err
					}
					node.ApplyConfChange(change)
				} else if len(entry.Data) > 0 { // a new leader's first entry is empty
					fmt.Println("apply", string(entry.Data))
				}
				if string(entry.Data) == command {
					return store.Close()
				}
			}
			node.Advance()
		}
	}
}

// After a restart, the database already contains the first word, so the node delivers only the second.
func ExampleStorage_ResumeAfter() {
	dir, err := os.MkdirTemp("", "member")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	for _, word := range []string{"one", "two"} {
		m, err := resume(dir)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("starts with", m.db.Words)
		if err := errors.Join(m.add(word), m.close()); err != nil {
			log.Fatal(err)
		}
		fmt.Println("stops with", m.db.Words)
	}
	// Output:
	// starts with []
	// stops with [one]
	// starts with [one]
	// stops with [one two]
}

// database is a state machine whose data survives a restart. A snapshot is a copy of it.
type database struct {
	Applied uint64            // the index of the last entry, of any type
	URLs    map[uint64]string // of the members; whenever they are loaded or change, pass them to the transport
	Words   []string
}

// member follows the checklist in the comment of ResumeAfter. It leaves out only the transport; see package rafthttp.
type member struct {
	db    database
	file  string // of the database
	store *storage.Storage
	node  raft.Node
	conf  pb.ConfState // after the last applied entry, for the next snapshot
}

// resume opens the database and the log, and starts the node after the last entry in the database.
func resume(dir string) (*member, error) {
	m := &member{db: database{URLs: map[uint64]string{}}, file: filepath.Join(dir, "db.json")}
	text, err := os.ReadFile(m.file)
	if err == nil {
		err = json.Unmarshal(text, &m.db)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if m.store, err = storage.Open(dir, storage.Options{}); err != nil {
		return nil, err
	}
	snapshot, err := m.store.Snapshot()
	if err != nil {
		return nil, err
	}
	if m.db.Applied < snapshot.Metadata.Index { // a leader has sent it just before a crash
		if err := m.load(snapshot.Metadata); err != nil {
			return nil, err
		}
	}
	if err := m.store.ResumeAfter(m.db.Applied); err != nil {
		return nil, err
	}
	if _, m.conf, err = m.store.InitialState(); err != nil {
		return nil, err
	}
	m.node = startNode(m.store, m.db.Applied)
	return m, nil
}

func (m *member) close() error {
	m.node.Stop()
	return m.store.Close()
}

// add proposes a word, and runs the member's loop until the database contains the word.
func (m *member) add(word string) (err error) {
	proposed := make(chan error, 1)
	go func() { proposed <- m.node.Propose(context.Background(), []byte(word)) }() // waits for a leader

	ticks := time.Tick(time.Millisecond) // use 100 ms if there are other members
	for err == nil && !slices.Contains(m.db.Words, word) {
		select {
		case err = <-proposed:
		case <-ticks:
			m.node.Tick()
		case rd := <-m.node.Ready():
			if err = m.handle(rd); err == nil {
				m.node.Advance()
			}
		case written := <-m.store.SnapshotWritten():
			err = errors.Join(m.store.Compact(written, m.node.Status(), nil), m.maybeSnapshot()) // with peers, pass the transport's Reachable()
		}
	}
	return err
}

func (m *member) handle(rd raft.Ready) error {
	if err := m.store.Save(rd); err != nil {
		return err
	}
	// If there are other members, send rd.Messages here.
	if !raft.IsEmptySnap(rd.Snapshot) { // this member lagged so far that the leader sent the whole state
		if err := m.load(rd.Snapshot.Metadata); err != nil {
			return err
		}
	}
	for _, entry := range rd.CommittedEntries { // commands and membership changes, in the order of the log
		if err := m.apply(entry); err != nil {
			return err
		}
	}
	return m.maybeSnapshot()
}

func (m *member) apply(entry pb.Entry) error {
	switch {
	case entry.Type == pb.EntryConfChange:
		var change pb.ConfChange
		if err := change.Unmarshal(entry.Data); err != nil {
			return err
		}
		m.conf = *m.node.ApplyConfChange(change)
		if change.Type == pb.ConfChangeRemoveNode {
			delete(m.db.URLs, change.NodeID)
		} else if len(change.Context) > 0 { // a promoted learner keeps its URL
			m.db.URLs[change.NodeID] = string(change.Context)
		}
	case entry.Type != pb.EntryNormal:
		return fmt.Errorf("entry %d has type %v, which this program does not propose", entry.Index, entry.Type)
	case len(entry.Data) > 0: // a new leader's first entry is empty
		m.db.Words = append(m.db.Words, string(entry.Data))
	}
	m.db.Applied = entry.Index // of every entry, even if it changes nothing
	return m.save()
}

// save writes the data and the index together. vfs.WriteFile writes a temporary file, syncs it and renames it, whereas
// os.WriteFile could leave an empty file after a crash.
func (m *member) save() error {
	text, err := json.Marshal(m.db)
	if err != nil {
		return err
	}
	return vfs.WriteFile(vfs.OS, m.file, text)
}

// load replaces the database, its index and the configuration with those of a snapshot.
func (m *member) load(meta pb.SnapshotMetadata) error {
	file, err := m.store.ReadSnapshot(meta)
	if err != nil {
		return err
	}
	m.db = database{} // otherwise, the decoder would keep what the snapshot no longer contains
	if err := errors.Join(json.NewDecoder(file).Decode(&m.db), file.Close()); err != nil {
		return err
	}
	m.db.Applied, m.conf = meta.Index, meta.ConfState
	return m.save()
}

// maybeSnapshot copies the database to a snapshot if one is due.
func (m *member) maybeSnapshot() error {
	if !m.store.BeginSnapshot(m.db.Applied) {
		return nil
	}
	term, errTerm := m.store.Term(m.db.Applied)
	text, err := json.Marshal(m.db)
	if err := errors.Join(errTerm, err); err != nil {
		return err
	}
	m.store.WriteSnapshot(pb.SnapshotMetadata{Index: m.db.Applied, Term: term, ConfState: m.conf}, bytes.NewReader(text))
	return nil
}
