// Hanging: whether the disk still responds.

package storage

import (
	"cmp"
	"sync/atomic"
	"time"
)

// defaultHangTimeout is the default for Options.HangTimeout.
const defaultHangTimeout = 2 * time.Second

// IsHanging reports whether a write to the log or to a snapshot, or a check of the files, has been in progress for
// Options.HangTimeout. If a snapshot waits for the removal of replaced files, this wait counts as a write.
// IsHanging may be called from any goroutine.
func (s *Storage) IsHanging() bool {
	return max(s.logCall.elapsed(), s.snapshotCall.elapsed()) > cmp.Or(s.options.HangTimeout, defaultHangTimeout)
}

// stopwatch measures the call that is in progress.
type stopwatch struct{ began atomic.Pointer[time.Time] }

func (w *stopwatch) start() { w.began.Store(new(time.Now())) }
func (w *stopwatch) stop()  { w.began.Store(nil) }

// elapsed returns 0 if no call is in progress.
func (w *stopwatch) elapsed() time.Duration {
	if began := w.began.Load(); began != nil {
		return time.Since(*began)
	}
	return 0
}

// A probe queries a disk that may hang, for callers that must not.
type probe[T any] struct {
	busy atomic.Bool
	last atomic.Pointer[T]
}

// ask starts query and waits briefly for it, unless an earlier query is still in progress. It returns the result of the last
// query that has ended, or the zero value.
func (p *probe[T]) ask(query func() T) T {
	if !p.busy.Swap(true) {
		done := make(chan struct{})
		go func() {
			p.last.Store(new(query()))
			p.busy.Store(false)
			close(done)
		}()
		select {
		case <-done:
		case <-time.After(100 * time.Millisecond):
		}
	}
	return *cmp.Or(p.last.Load(), new(T))
}
