// A script is a list of random operations on a world. It can be replayed, and a script that
// reveals a difference can be shortened.
//
// For this purpose, an operation contains only random numbers, and the world interprets them
// when it executes the operation, for example as "deliver message x modulo the number of
// messages". So a script stays valid after operations are removed. Start at compare.

package interop

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

type kind int

const (
	opPump         kind = iota // process all Readys
	opReady                    // get one Ready, store, send and apply, but do not advance
	opAdvance                  // call Advance for the last Ready
	opAppendThread             // asynchronous storage: write one message
	opApplyThread              // asynchronous storage: apply one message
	opDeliver                  // deliver one message, maybe twice
	opDeliverMany              // deliver many messages in order
	opDrop                     // lose one message
	opTick
	opTickMany
	opTickQuiesced
	opPropose
	opProposeMany // several entries in one MsgProp, including membership changes
	opProposeConfChange
	opCampaign
	opReadIndex
	opTransfer
	opForgetLeader
	opUnreachable
	opSnapStatus
	opCompact
	opRestart
	opNoSnapshot // make snapshots unavailable, or available again
	opForge      // step a forged or modified message
	opStatus     // check the Status as JSON, and WithProgress
	numKinds
)

var kindNames = [numKinds]string{
	"pump", "ready", "advance", "append-thread", "apply-thread", "deliver", "deliver-many", "drop",
	"tick", "tick-many", "tick-quiesced", "propose", "propose-many", "propose-conf-change",
	"campaign", "read-index", "transfer", "forget-leader", "unreachable", "snap-status", "compact",
	"restart", "no-snapshot", "forge", "look",
}

func (k kind) String() string { return kindNames[k] }

// op is one operation on the node-th member.
type op struct {
	kind kind
	node int
	x, y uint64 // their meaning depends on the kind
	seq  int    // its number in the original script; makes contexts and data unique
	draw int    // random part of the election timeouts that are set during this operation
}

func (o op) String() string {
	return fmt.Sprintf("#%d %s node=%d x=%d y=%d draw=%d", o.seq, o.kind, o.node+1, o.x, o.y, o.draw)
}

// weights contains the relative frequency of each kind.
type weights [numKinds]int

// calmWeights simulates a working cluster, with occasional faults of all kinds.
var calmWeights = weights{
	opPump: 60, opReady: 12, opAdvance: 12, opAppendThread: 25, opApplyThread: 20,
	opDeliver: 40, opDeliverMany: 30, opDrop: 4, opTick: 12, opTickMany: 4, opTickQuiesced: 1,
	opPropose: 16, opProposeMany: 3, opProposeConfChange: 3, opCampaign: 2, opReadIndex: 5,
	opTransfer: 1, opForgetLeader: 1, opUnreachable: 1, opSnapStatus: 2, opCompact: 3, opRestart: 1,
	opNoSnapshot: 1, opStatus: 1,
}

// forgedWeights adds forged messages.
var forgedWeights = func() weights {
	w := calmWeights
	w[opForge] = 25
	return w
}()

// unstableWeights simulates a cluster with a bad network and many candidates. Its logs diverge,
// and entries are overwritten before they are stored.
var unstableWeights = func() weights {
	w := calmWeights
	w[opPump] = 15
	w[opReady], w[opAdvance], w[opAppendThread], w[opApplyThread] = 40, 30, 12, 15
	w[opCampaign], w[opDrop], w[opDeliver], w[opDeliverMany] = 15, 40, 60, 4
	w[opPropose], w[opTickMany], w[opTransfer], w[opRestart] = 30, 8, 3, 2
	return w
}()

// draw returns a random script of n operations.
func (w *weights) draw(rnd *rand.Rand, n, members int) []op {
	var total int
	for _, weight := range w {
		total += weight
	}
	script := make([]op, n)
	for i := range script {
		pick := rnd.IntN(total)
		k := kind(0)
		for pick >= w[k] {
			pick -= w[k]
			k++
		}
		script[i] = op{
			kind: k, node: rnd.IntN(members), x: rnd.Uint64(), y: rnd.Uint64(),
			seq: i, draw: rnd.IntN(256),
		}
	}
	return script
}

// difference describes the first operation after which two worlds differ.
type difference struct {
	at   int // index of the operation; -1 for the setup of the worlds
	a, b string
}

// compare runs a script in two worlds and returns the first difference.
func compare(p plan, script []op, a, b func(id uint64) engine) *difference {
	wa, wb := newWorld(p, a), newWorld(p, b)
	wa.compared, wb.compared = true, true
	la, lb := wa.start(), wb.start()
	if !bytes.Equal(la, lb) {
		return &difference{-1, string(la), string(lb)}
	}
	for i, o := range script {
		la, lb := wa.do(o), wb.do(o)
		if !bytes.Equal(la, lb) {
			return &difference{i, string(la), string(lb)}
		}
	}
	return nil
}

// shrink removes operations from a script as long as a difference remains.
func shrink(p plan, script []op, a, b func(id uint64) engine) ([]op, *difference) {
	d := compare(p, script, a, b)
	script = script[:d.at+1]
	for size := len(script) / 2; size > 0; {
		removed := false
		for from := 0; from+size <= len(script); {
			shorter := append(append([]op(nil), script[:from]...), script[from+size:]...)
			if sd := compare(p, shorter, a, b); sd != nil {
				script, d, removed = shorter[:sd.at+1], sd, true
			} else {
				from += size
			}
		}
		if !removed || size > len(script) {
			size /= 2
		}
	}
	return script, d
}

// mustAgree fails the test if nodes of a behave differently from etcd's. It reports the
// shortest script that it finds.
func mustAgree(t *testing.T, seed uint64, p plan, script []op, a func(id uint64) engine) {
	t.Helper()
	b := allTheirs
	if compare(p, script, a, b) == nil {
		return
	}
	script, d := shrink(p, script, a, b)
	var story strings.Builder
	w := newWorld(p, b)
	w.verbose = true
	fmt.Fprintf(&story, "%s", w.start())
	for _, o := range script {
		fmt.Fprintf(&story, "%v\n%s", o, w.do(o))
	}
	t.Errorf("seed %d, %+v\nreplay: RAFT_SEED=%d go test -run '%s' .\nthe output of %s:\n%s\nthe difference, operation %d:\n%s",
		seed, p, seed, t.Name(), b(1).name(), &story, d.at, diffLines(d, a(1).name(), b(1).name()))
}

// diffLines returns the lines of d, beginning with the first one that differs.
func diffLines(d *difference, nameA, nameB string) string {
	a, b := strings.Split(d.a, "\n"), strings.Split(d.b, "\n")
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	var out strings.Builder
	for _, line := range a {
		fmt.Fprintf(&out, "  %s: %s\n", nameA, line)
	}
	for _, line := range b {
		fmt.Fprintf(&out, "  %s: %s\n", nameB, line)
	}
	return out.String()
}

// seeds calls run with short or long different seeds, and begins with the one in RAFT_SEED.
func seeds(t *testing.T, short, long int, run func(seed uint64)) {
	t.Helper()
	first := testenv.Seed(t)
	for i := range uint64(testenv.Pick(short, long)) {
		run(first + i)
		if t.Failed() {
			return
		}
	}
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0x5eed)) }
