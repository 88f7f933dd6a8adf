// Repeated streams. A proxy between two members may send a request again after a failure. Raft tolerates most
// duplicate messages, but it would append a proposal twice, and so undo later writes. So each stream has a
// random ID, which its receiver accepts only once.

package rafthttp

import (
	"errors"
	"slices"
	"sync"
)

// headerStream is the ID of a stream.
const headerStream = "Raft-Stream"

// maxEndedStreams is the number of ended streams whose IDs a node remembers. A peer whose streams fail all the time
// opens about 20 per second, and needs over 10 minutes for this many. Proxies retry sooner.
const maxEndedStreams = 1 << 14

var errRepeatedStream = errors.New("a proxy between the members has repeated a request: turn off its retries")

// streamIDs holds the IDs of the incoming streams that are open or have ended recently. A restart loses them. But a
// restarted node can lead only a later term, in which package linearizable skips the commands of an old stream.
type streamIDs struct {
	mu          sync.Mutex
	open, ended []uint64 // oldest first
}

// begin records a new stream. It returns false if the ID is not new.
func (s *streamIDs) begin(id uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.open, id) || slices.Contains(s.ended, id) {
		return false
	}
	s.open = append(s.open, id)
	return true
}

// end records the end of a stream that begin has accepted.
func (s *streamIDs) end(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(open uint64) bool { return open == id })
	if s.ended = append(s.ended, id); len(s.ended) > maxEndedStreams {
		s.ended = s.ended[1:]
	}
}
