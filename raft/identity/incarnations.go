// The incarnations of the nodes that this node has met.

package identity

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"example.com/raftexample/raft/rafthttp"
	"example.com/raftexample/raft/vfs"
)

// incarnations implements rafthttp.Members. If a node's incarnation has changed, the node has forgotten its votes
// and its entries, so no majority may count it.
type incarnations struct {
	file string

	mu   sync.Mutex
	byID map[uint64]uint64 // the content of the file, which includes this node
}

func newIncarnations(dir string) *incarnations {
	return &incarnations{file: filepath.Join(dir, "wal", "incarnations")}
}

// add saves the incarnations of the nodes that do not have one yet. It never replaces an incarnation.
func (in *incarnations) add(more map[uint64]uint64) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	next := maps.Collect(maps.All(in.byID))
	for id, incarnation := range more {
		if next[id] == 0 && incarnation != 0 {
			next[id] = incarnation
		}
	}
	if maps.Equal(next, in.byID) {
		return nil
	}
	text, _ := json.Marshal(next) // cannot fail for integers
	if err := vfs.WriteFile(vfs.OS, in.file, text); err != nil {
		return err
	}
	in.byID = next
	return nil
}

func (in *incarnations) all() map[uint64]uint64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	return maps.Clone(in.byID)
}

// Incarnation returns the saved incarnation of a node, or 0.
func (in *incarnations) Incarnation(id uint64) uint64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.byID[id]
}

// CheckPeer accepts only a node with its saved incarnation. It does not save a new one, because only a status shows
// whether an unknown node is from an earlier cluster.
func (in *incarnations) CheckPeer(id, incarnation uint64) error {
	// The first message of a new node can arrive just before its status, and a rejection would log a false alarm.
	for begun := time.Now(); incarnation != 0 && in.Incarnation(id) == 0 && time.Since(begun) < 2*interval; {
		time.Sleep(interval / 10)
	}
	switch in.Incarnation(id) {
	case incarnation:
		return nil
	case 0:
		return fmt.Errorf("this node has not met node %d yet, or one of the two is from an earlier cluster", id)
	}
	return fmt.Errorf("node %d is %w", id, rafthttp.ErrReplaced)
}

// Refused does nothing, because the node that rejects this one may be from an earlier cluster. Its status shows that.
func (in *incarnations) Refused(uint64, error) {}
