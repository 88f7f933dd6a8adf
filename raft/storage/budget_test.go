package storage

import "testing"

// Without Options.StateSize, the size of each snapshot from the leader counts as the size of the state. If a large one and
// then a small one arrive during a write, the large one keeps its room only until that write ends.
func TestLargestStateCountsOnlyDuringAWrite(t *testing.T) {
	const small, large = 1 << 20, 64 << 20
	var l ledger
	before := l.measure(small).logMustLeave()
	l.begin(small, 0, 0)
	l.measure(large)
	if during := l.measure(small).logMustLeave(); during < large {
		t.Errorf("during the write, the log leaves %d bytes, want at least %d", during, large)
	}
	l.end()
	if after := l.measure(small).logMustLeave(); after != before {
		t.Errorf("after the write, the log leaves %d bytes, want %d as before", after, before)
	}
}
