package ops

import (
	"errors"
	"io"
	"net"
	"runtime/debug"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"example.com/raftexample/internal/cli"
	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// Only Linux has 127.0.0.2 by default.
func TestSamePortAtAnotherAddressIsAllowed(t *testing.T) {
	port := testutil.FreePorts(t, 1)[0]
	o, err := cli.Parse([]string{"--cluster", "http://127.0.0.2:" + port, "--port", port}, io.Discard)
	must(t, err)
	peers, clients, err := Listen(o)
	must(t, err)
	defer clients.Close()
	must(t, peers.Close())
	if _, _, err := Listen(o); err == nil || errors.Is(err, cli.ErrUsage) {
		t.Errorf("while another listener has the address for clients, the error is %v, want one that is not a usage error", err)
	}
}

// Linux enlarges a socket's receive buffer during a fast upload, unless the program has set its size.
func TestOnlyLaterClientsGetSmallReceiveBuffers(t *testing.T) {
	testenv.SkipIfQuick(t)                                     // old kernels lack SO_BUF_LOCK
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(48 << 20)) // so 2 clients are exempt
	ports := testutil.FreePorts(t, 2)
	o, err := cli.Parse([]string{"--cluster", "http://127.0.0.1:" + ports[0], "--port", ports[1]}, io.Discard)
	must(t, err)
	peers, clients, err := Listen(o)
	must(t, err)
	defer peers.Close()
	defer clients.Close()
	for i := range 4 {
		if size := fixedReceiveBuffer(t, peers); size != 0 {
			t.Errorf("the receive buffer of peer %d is fixed at %d bytes", i+1, size)
		}
		want := []int{0, 0, 128 << 10, 128 << 10}[i] // Linux doubles the size that a program sets
		if size := fixedReceiveBuffer(t, clients); size != want {
			t.Errorf("the receive buffer of client %d is fixed at %d bytes, want %d", i+1, size, want)
		}
	}
}

// fixedReceiveBuffer returns the size of a new connection's receive buffer, or 0 if it can grow. The connection stays open.
func fixedReceiveBuffer(t *testing.T, l net.Listener) (size int) {
	t.Helper()
	sender, err := net.Dial("tcp", l.Addr().String())
	must(t, err)
	defer sender.Close()
	c, err := l.Accept()
	must(t, err)
	t.Cleanup(func() { c.Close() })
	raw, err := c.(syscall.Conn).SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) {
		var locks int
		if locks, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK); locks&unix.SOCK_RCVBUF_LOCK != 0 {
			size, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
		}
	}))
	must(t, err)
	return size
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
