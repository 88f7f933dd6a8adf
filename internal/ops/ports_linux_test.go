package ops

import (
	"errors"
	"io"
	"net"
	"runtime/debug"
	"syscall"
	"testing"

	"example.com/raftexample/internal/cli"
	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// Linux enlarges a socket's receive buffer during a fast upload, unless the program has set its size.
func TestOnlyLaterClientsGetSmallReceiveBuffers(t *testing.T) {
	testenv.SkipIfQuick(t)                                     // it depends on the kernel's settings
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(48 << 20)) // so 2 clients are exempt
	ports := testutil.FreePorts(t, 2)
	o, err := cli.Parse([]string{"--cluster", "http://127.0.0.1:" + ports[0], "--port", ports[1]}, io.Discard)
	must(t, err)
	peers, clients, err := Listen(o)
	must(t, err)
	defer peers.Close()
	defer clients.Close()
	for i := range 4 {
		if size := bufferAfterUpload(t, peers); size <= 128<<10 {
			t.Errorf("peer %d has a receive buffer of only %d bytes", i+1, size)
		}
		if size := bufferAfterUpload(t, clients); (size > 128<<10) != (i < 2) {
			t.Errorf("client %d has a receive buffer of %d bytes, but only the first 2 should have more than 128 KiB", i+1, size)
		}
	}
}

// bufferAfterUpload returns the size of a new connection's receive buffer after an upload. The connection stays open.
func bufferAfterUpload(t *testing.T, l net.Listener) (size int) {
	t.Helper()
	sender, err := net.Dial("tcp", l.Addr().String())
	must(t, err)
	go func() {
		defer sender.Close()
		for range 32 {
			_, _ = sender.Write(make([]byte, 1<<20)) // the receiver notices an error
		}
	}()
	c, err := l.Accept()
	must(t, err)
	t.Cleanup(func() { c.Close() })
	_, errRead := io.CopyN(io.Discard, c, 32<<20)
	raw, err := c.(syscall.Conn).SyscallConn()
	must(t, errors.Join(errRead, err))
	must(t, raw.Control(func(fd uintptr) { size, err = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF) }))
	must(t, err)
	return size
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
