package kv

import "strings"

// Page is one page of a list of keys, in order.
type Page struct {
	Keys []KeyInfo `json:"keys"`
	Next string    `json:"next,omitempty"` // the next page's "after"; empty on the last page
}

// KeyInfo is a key in a Page.
type KeyInfo struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
}

// Limits on a Page.
const (
	MaxPage      = 1000     // keys
	maxPageBytes = 16 << 10 // so that many slow clients cannot exhaust memory
)

// Query selects keys.
type Query struct {
	Prefix   string
	After    string // if HasAfter is set, the page begins with the first key that follows this one
	HasAfter bool
	Limit    int // from 1 to MaxPage
}

// List returns the first page of keys that match a query.
func (m *Items) List(q Query) (Page, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	page, size := Page{Keys: []KeyInfo{}}, 0
	if m.restoring {
		return page, ErrRestoring
	}
	m.state.ascend(max(q.Prefix, q.After), func(key string, item Item) bool {
		switch {
		case q.HasAfter && key == q.After:
			return true
		case !strings.HasPrefix(key, q.Prefix):
			return false
		case len(page.Keys) == q.Limit || size > maxPageBytes:
			page.Next = page.Keys[len(page.Keys)-1].Key
			return false
		}
		page.Keys = append(page.Keys, KeyInfo{Key: key, Revision: item.Revision})
		size += len(key)
		return true
	})
	return page, nil
}
