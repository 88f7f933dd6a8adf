package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/raftexample/raft"
	"example.com/raftexample/raft/linearizable"
)

// A write whose outcome is unknown may still be applied, so a retry could apply it twice.
func TestUnknownOutcomeIsNotRetried(t *testing.T) {
	c, _ := newCluster(t, raft.Status{BasicStatus: raft.BasicStatus{SoftState: raft.SoftState{Lead: 2}}})
	attempts := 0
	err := c.Retry(t.Context(), func() error {
		attempts++
		return linearizable.ErrUnknown
	})
	if attempts != 1 || err != linearizable.ErrUnknown {
		t.Errorf("Retry returns %v after %d attempts, want ErrUnknown after one", err, attempts)
	}
}

// The parts of a node learn of a new leader one after another, so an attempt can still fail just after awaitLeader has returned.
func TestRetryPausesAfterLeaderIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newCluster(t, raft.Status{BasicStatus: raft.BasicStatus{SoftState: raft.SoftState{Lead: 2}}})
		began := time.Now()
		err := c.Retry(t.Context(), func() error {
			if time.Since(began) < 50*time.Millisecond {
				return linearizable.ErrNoLeader
			}
			return nil
		})
		if err != nil {
			t.Errorf("Retry returns %v after %v, want nil", err, time.Since(began))
		}
	})
}

// During a short leader change, requests wait for the next leader. If there is no leader for a long time,
// only the first requests wait.
func TestRequestsWaitForNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leader atomic.Uint64
		c, node := newCluster(t, raft.Status{})
		node.status = func() (st raft.Status) {
			st.Lead = leader.Load()
			return st
		}
		drops := 0
		request := func() error {
			return c.Retry(t.Context(), func() error {
				if drops--; drops >= 0 {
					return linearizable.ErrDropped
				}
				if leader.Load() == raft.None {
					return linearizable.ErrNoLeader
				}
				return nil
			})
		}
		for range 3 {
			leader.Store(raft.None)
			time.AfterFunc(leaderWaitTimeout/2, func() { leader.Store(2) })
			if err := request(); err != nil {
				t.Errorf("during a short leader change, a request returns %v", err)
			}
		}

		drops = 3
		if err := request(); err != nil {
			t.Errorf("during a leadership transfer, a request returns %v", err)
		}

		leader.Store(raft.None)
		began := time.Now()
		for range 20 {
			if err := request(); err != linearizable.ErrNoLeader {
				t.Errorf("without a leader, a request returns %v", err)
			}
		}
		if took := time.Since(began); took != leaderWaitTimeout {
			t.Errorf("without a leader, 20 requests took %v, want %v", took, leaderWaitTimeout)
		}
	})
}
