package kv

import "k8s.io/utils/third_party/forked/golang/btree"

// Limits on the size of a key, and of a value that a client sends, in bytes.
const (
	MaxKey   = 1024
	MaxValue = 1 << 20
)

// Item is the value of a key, and its revision.
type Item struct {
	Value    []byte // must not be changed
	Revision uint64 // the index of the log entry that wrote it
}

// State holds items, without a lock. Items guards the current State, and a snapshot is written from a copy. The zero State is
// empty.
//
// The items are in a B-tree, because it keeps the keys in order, and can be copied in constant time. github.com/tidwall/btree loads
// a snapshot faster, but keeps replaced values in memory, because the halves of a split node share an array (TestOldValuesAreFreed).
type State struct {
	tree  *btree.BTree[pair] // nil until the first call of set
	bytes int64              // how much memory the items use
}

// pair is an element of the tree. Only its key determines the order.
type pair struct {
	key  string
	item Item
}

// degree is half the maximum number of children of a node of the tree. The overhead in itemSize depends on it.
const degree = 32

// itemSize returns how much memory a key and its value use. The tree adds 50 bytes to the heap for each key if the keys arrive
// in descending order, 70 in random order, and 100 in ascending order, as from a snapshot.
func itemSize(key string, value []byte) int64 { return int64(len(key) + len(value) + 100) }

func (s *State) get(key string) (item Item, exists bool) {
	if s.tree == nil {
		return Item{}, false
	}
	p, exists := s.tree.Get(pair{key: key})
	return p.item, exists
}

func (s *State) set(key string, item Item) {
	if s.tree == nil {
		s.tree = btree.New(degree, func(a, b pair) bool { return a.key < b.key })
	}
	if old, existed := s.tree.ReplaceOrInsert(pair{key, item}); existed {
		s.bytes -= itemSize(key, old.item.Value)
	}
	s.bytes += itemSize(key, item.Value)
}

func (s *State) delete(key string) {
	if s.tree == nil {
		return
	}
	if old, existed := s.tree.Delete(pair{key: key}); existed {
		s.bytes -= itemSize(key, old.item.Value)
	}
}

func (s *State) len() int {
	if s.tree == nil {
		return 0
	}
	return s.tree.Len()
}

// ascend calls f with each key that is not less than first, in order, until f returns false.
func (s *State) ascend(first string, f func(key string, item Item) bool) {
	if s.tree != nil {
		s.tree.AscendGreaterOrEqual(pair{key: first}, func(p pair) bool { return f(p.key, p.item) })
	}
}

// copy does not name the fields, so that a new field cannot be forgotten here. WriteTo and ReadState need it, too.
func (s *State) copy() *State {
	tree := s.tree
	if tree != nil {
		tree = tree.Clone()
	}
	return &State{tree, s.bytes}
}
