// Comparing the performance of both libraries.

package interop

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// cost is the cost of one operation of a benchmark.
type cost struct{ nanos, allocs float64 }

// TestSideBySide builds the benchmarks in the directory sidebyside with each library. It runs
// the two programs alternately, and prints the medians and their ratios. A ratio below 1 means
// that our library is faster.
//
// Without RAFT_LONG, it runs each operation only once, to check that it works with both.
func TestSideBySide(t *testing.T) {
	rounds, benchTime := 1, "1x"
	long := testenv.LongForm()
	if long {
		rounds, benchTime = 21, "20ms"
	}
	temp := t.TempDir()
	overlay, err := Swap("sidebyside", Ours, Etcd, temp)
	if err != nil {
		t.Fatal(err)
	}
	mustNotNeed(t, "sidebyside", Ours, "-test", "-overlay", overlay)
	our, etcds := filepath.Join(temp, "ours"), filepath.Join(temp, "etcds")
	command(t, "sidebyside", "go", "test", "-c", "-o", our)
	command(t, "sidebyside", "go", "test", "-c", "-o", etcds, "-overlay", overlay)

	var names []string // in the order in which they run
	costs := map[string]map[string][]cost{our: {}, etcds: {}}
	for range rounds {
		for _, program := range []string{our, etcds} {
			out := command(t, ".", program, "-test.run=^$", "-test.bench=.", "-test.benchmem", "-test.benchtime="+benchTime)
			for line := range strings.Lines(out) {
				f := strings.Fields(line) // a name, a count, then "12 ns/op 3 B/op 4 allocs/op"
				if len(f) != 8 || f[3] != "ns/op" || f[7] != "allocs/op" {
					continue
				}
				nanos, err1 := strconv.ParseFloat(f[2], 64)
				allocs, err2 := strconv.ParseFloat(f[6], 64)
				if err1 != nil || err2 != nil {
					t.Fatal(line, err1, err2)
				}
				name, _, _ := strings.Cut(strings.TrimPrefix(f[0], "Benchmark"), "-") // without GOMAXPROCS
				if !slices.Contains(names, name) {
					names = append(names, name)
				}
				costs[program][name] = append(costs[program][name], cost{nanos, allocs})
			}
		}
	}

	var table strings.Builder
	fmt.Fprintf(&table, "%-44s %10s %10s %6s  %7s %7s\n", "", "ours ns", "etcd ns", "ratio", "allocs", "etcd's")
	var logs float64
	for _, name := range names {
		a, b := costs[our][name], costs[etcds][name]
		if len(a) != rounds || len(b) != rounds {
			t.Fatalf("%s has %d results with our library, and %d with etcd's", name, len(a), len(b))
		}
		ratios := make([]float64, rounds)
		for i := range ratios {
			ratios[i] = a[i].nanos / b[i].nanos
		}
		x, y, ratio := medianCost(a), medianCost(b), median(ratios)
		fmt.Fprintf(&table, "%-44s %10.0f %10.0f %6.2f  %7.0f %7.0f\n", name, x.nanos, y.nanos, ratio, x.allocs, y.allocs)
		logs += math.Log(ratio)
	}
	mean := math.Exp(logs / float64(len(names)))
	t.Logf("\n%s%-44s %28.2f", &table, "geometric mean", mean)
	if len(names) == 0 || long && mean > 1 {
		t.Errorf("%d benchmarks; our library takes %.2f times as long as etcd's", len(names), mean)
	}
}

func medianCost(costs []cost) cost {
	var nanos, allocs []float64
	for _, c := range costs {
		nanos, allocs = append(nanos, c.nanos), append(allocs, c.allocs)
	}
	return cost{median(nanos), median(allocs)}
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
