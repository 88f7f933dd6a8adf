package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/raftexample/internal/testutil"
	"example.com/raftexample/raft/raftpb"
	"example.com/raftexample/raft/wal"
)

// BenchmarkCluster measures requests to a cluster of three nodes, and to a baseline. The nodes, the
// baseline and the clients share this machine.
func BenchmarkCluster(b *testing.B) {
	c, alone := Shared(b), httptest.NewServer(newBaseline(b))
	defer alone.Close()
	for _, load := range []struct {
		method        string
		size, clients int
	}{
		{"PUT", 100, 1},
		{"PUT", 100, 16},
		{"PUT", 100, 64},
		{"GET", 100, 1},
		{"GET", 100, 16},
		{"GET", 100, 64},
		{"PUT", 64 << 10, 16},
	} {
		body := strings.Repeat("v", load.size)
		if load.method == "GET" {
			body = ""
		}
		for name, url := range map[string]func(client int) string{
			"cluster":  func(client int) string { return c.URL(client%3, "") },
			"baseline": func(int) string { return alone.URL },
		} {
			b.Run(fmt.Sprintf("%s of %d B by %d/%s", load.method, load.size, load.clients, name), func(b *testing.B) {
				request(b, load.clients, func(client, i int) {
					a := testutil.Do(load.method, fmt.Sprintf("%s/bench%d", url(client), i%1000), body)
					if a.Status >= 300 && a.Status != 404 {
						b.Errorf("%s: %d %s", load.method, a.Status, a.Body)
					}
				})
			})
		}
	}
}

// request sends b.N requests. Each client waits for a response before it sends its next request.
func request(b *testing.B, clients int, send func(client, i int)) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < b.N; i = int(next.Add(1)) - 1 {
				send(client, i)
			}
		})
	}
	wg.Wait()
}

// BenchmarkLinks measures requests to three nodes with slow or long links between them. 8 clients write,
// and 8 other clients read.
func BenchmarkLinks(b *testing.B) {
	c := Start(b, 3)
	network := c.UseFaultyNetwork()
	for _, links := range []struct {
		name  string
		rate  float64
		delay time.Duration
		size  int
	}{
		{"1 Gbit", 1e9, 0, 100},
		{"1 Gbit", 1e9, 0, 64 << 10},
		{"100 Mbit", 100e6, 0, 100},
		{"100 Mbit", 100e6, 0, 64 << 10},
		{"10 Mbit", 10e6, 0, 100},
		{"10 Mbit", 10e6, 0, 64 << 10},
		{"20 ms", 1e9, 20 * time.Millisecond, 100},
		{"150 ms", 1e9, 150 * time.Millisecond, 100},
	} {
		b.Run(fmt.Sprintf("%s, %d B", links.name, links.size), func(b *testing.B) {
			network.Limit(Any, links.rate)
			network.Slow(Any, links.delay)
			value := strings.Repeat("v", links.size)
			var mu sync.Mutex
			took := map[string][]time.Duration{}
			send := func(method string, client, i int, body string) {
				began := time.Now()
				a := testutil.Do(method, c.URL(client%3, fmt.Sprint("/bench", i%100)), body)
				mu.Lock()
				defer mu.Unlock()
				switch a.Status {
				case 200, 204, 404:
					took[method] = append(took[method], time.Since(began))
				case 503, 504:
					took["failed"] = append(took["failed"], time.Since(began))
				default:
					b.Errorf("%s: %d %s", method, a.Status, a.Body)
				}
			}
			var written atomic.Bool
			var readers sync.WaitGroup
			for client := range 8 {
				readers.Go(func() {
					for i := client; !written.Load(); i++ {
						send("GET", client, i, "")
					}
				})
			}
			request(b, 8, func(client, i int) { send("PUT", client, i, value) })
			written.Store(true)
			readers.Wait()
			reportLatency(b, "write", took["PUT"])
			reportLatency(b, "read", took["GET"])
			b.ReportMetric(float64(len(took["failed"])), "failed")
			b.ReportMetric(0, "ns/op") // omits ns/op, because 8 writes run at a time
		})
	}
}

// reportLatency reports the median and the 99th percentile of the latencies.
func reportLatency(b *testing.B, name string, took []time.Duration) {
	slices.Sort(took)
	for _, percent := range []int{50, 99} {
		if len(took) > 0 {
			ms := float64(took[len(took)*percent/100].Microseconds()) / 1000
			b.ReportMetric(ms, fmt.Sprintf("%s-p%d-ms", name, percent))
		}
	}
}

// baseline is a server to compare the cluster with. It uses the same log, but no consensus, and
// acknowledges a write as soon as the log is synced.
type baseline struct {
	writes chan write
	mu     sync.RWMutex
	values map[string]string
}

type write struct {
	key, value string
	done       chan struct{}
}

func newBaseline(t testing.TB) *baseline {
	log, _, err := wal.Open(t.TempDir(), wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	y := &baseline{writes: make(chan write, 100), values: map[string]string{}}
	ended := make(chan error)
	go func() { ended <- y.run(log) }()
	t.Cleanup(func() {
		close(y.writes)
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return y
}

// run stores writes. It syncs all pending writes together.
func (y *baseline) run(log *wal.WAL) error {
	last := uint64(0)
	for first := range y.writes {
		batch, entries := []write{first}, []raftpb.Entry(nil)
		for len(y.writes) > 0 {
			batch = append(batch, <-y.writes)
		}
		for _, w := range batch {
			last++
			entries = append(entries, raftpb.Entry{Index: last, Data: []byte(w.key + w.value)})
		}
		if err := log.Save(raftpb.HardState{}, entries, raftpb.SnapshotMetadata{}, true); err != nil {
			return err
		}
		y.mu.Lock()
		for _, w := range batch {
			y.values[w.key] = w.value
			close(w.done)
		}
		y.mu.Unlock()
	}
	return log.Close()
}

func (y *baseline) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method == "GET" {
		y.mu.RLock()
		defer y.mu.RUnlock()
		io.WriteString(w, y.values[req.URL.Path])
		return
	}
	value, err := io.ReadAll(req.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	done := make(chan struct{})
	y.writes <- write{req.URL.Path, string(value), done}
	<-done
	w.WriteHeader(http.StatusNoContent)
}
