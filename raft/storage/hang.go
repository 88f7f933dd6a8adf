// Hanging: whether the disk still responds.

package storage

import (
	"cmp"
	"sync/atomic"
	"time"
)

// defaultHangTimeout is the default for Options.HangTimeout.
const defaultHangTimeout = 2 * time.Second

// IsHanging reports whether a write to the log or to a snapshot has been in progress for Options.HangTimeout. If a snapshot
// waits for the removal of replaced files, this wait counts as a write. IsHanging may be called from any goroutine.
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
