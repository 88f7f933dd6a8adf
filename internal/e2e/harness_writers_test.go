// Writers: clients that put a steady load on a cluster with changing members.

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// writeEvery returns the time between the starts of two writes. A write does not wait for the previous one,
// because new clients also arrive while a cluster has no leader.
func writeEvery() time.Duration {
	if testenv.Race() {
		return 50 * time.Millisecond // because the race detector makes nodes ten times slower
	}
	return 5 * time.Millisecond
}

// writers write to the running nodes in turn, and write each key only once.
type writers struct {
	stop func() // stops the writers, and waits for the last response

	mu     sync.Mutex
	urls   []string        // the URLs of the running nodes
	begun  int             // the number of started writes
	done   map[string]bool // true for keys whose write returned 204, false for 503
	mark   int             // the first write that written counts
	marked int             // how many of the writes since mark returned 204
}

func startWriters(t *testing.T) *writers {
	w := &writers{done: map[string]bool{}}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	w.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(w.stop)
	wg.Go(func() {
		for ticker := time.NewTicker(writeEvery()); ctx.Err() == nil; <-ticker.C {
			if n, url := w.next(); url != "" {
				wg.Go(func() { w.write(t, n, url) })
			}
		}
	})
	return w
}

// setURLs sets the URLs of the running nodes.
func (w *writers) setURLs(urls []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.urls = urls
}

func (w *writers) next() (n int, url string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.urls) == 0 {
		return 0, ""
	}
	w.begun++
	return w.begun, w.urls[w.begun%len(w.urls)]
}

func (w *writers) write(t *testing.T, n int, url string) {
	key := fmt.Sprintf("w%06d", n)
	a := testutil.Do("PUT", url+"/"+key, "v")
	w.mu.Lock()
	defer w.mu.Unlock()
	switch a.Status {
	case 204:
		w.done[key] = true
		if n >= w.mark {
			w.marked++
		}
	case 503:
		w.done[key] = false
	case 0, 504: // the outcome is unknown
	default:
		t.Errorf("PUT %s: %d %s", key, a.Status, a.Body)
	}
}

// resetCount resets the count of written.
func (w *writers) resetCount() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mark, w.marked = w.begun+1, 0
}

// written returns how many writes have succeeded that started after the last call of resetCount.
func (w *writers) written() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.marked
}

// waitForWrites waits until a number of further writes have succeeded.
func (w *writers) waitForWrites(t *testing.T, writes int) {
	t.Helper()
	w.resetCount()
	testutil.WaitFor(t, fmt.Sprintf("%d further writes", writes), func() bool { return w.written() >= writes })
}

// check stops the writers. Then it checks that a node has all keys whose writes returned 204, and no keys
// whose writes returned 503.
func (w *writers) check(t *testing.T, node string) {
	t.Helper()
	w.stop()
	has := map[string]bool{}
	for after, more := "", true; more; more = after != "" {
		p := parsePage(t, testutil.Get(t, node+"/?prefix=w&limit=1000&after="+after))
		for _, k := range p.Keys {
			has[k.Key] = true
		}
		after = p.Next
	}
	var lost, undead []string
	written := 0
	for key, done := range w.done {
		switch {
		case done && !has[key]:
			lost = append(lost, key)
		case !done && has[key]:
			undead = append(undead, key)
		case done:
			written++
		}
	}
	if len(lost)+len(undead) > 0 {
		t.Errorf("%s lacks %d keys whose writes returned 204: %.200s\nand has %d keys whose writes returned 503: %.200s",
			node, len(lost), strings.Join(lost, " "), len(undead), strings.Join(undead, " "))
	}
	if written == 0 {
		t.Errorf("%s has none of the written keys", node)
	}
}
