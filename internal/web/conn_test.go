package web

import (
	"net"
	"runtime"
	"sync/atomic"
	"testing"
)

// Like http.Server, the test accepts in a loop, and starts a goroutine for each connection.
func TestHandlersRunDuringBurstOfConnections(t *testing.T) {
	l, err := Listen("127.0.0.1:0", Port{Share: 1, LimitsUploads: true})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	l.(*listener).exempt = 0
	const burst = 40
	for range burst {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var started, timely atomic.Int64
	for accepted := range int64(burst) {
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if started.Load() == accepted {
			timely.Add(1)
		}
		go started.Add(1)
	}
	if timely.Load() < burst/2 {
		t.Errorf("only %d of %d connections were accepted after all earlier handlers had started", timely.Load(), burst)
	}
}
