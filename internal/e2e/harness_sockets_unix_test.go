//go:build unix

package e2e

import (
	"errors"
	"syscall"
)

// limitSocket sets small buffers, and the segment size of Ethernet. Otherwise, the kernel would accept
// several MB from a sender on the loopback interface before it blocks the sender.
func limitSocket(_, _ string, raw syscall.RawConn) error {
	var failed error
	err := raw.Control(func(fd uintptr) {
		failed = errors.Join(
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 8<<10),
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_SNDBUF, 64<<10),
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460),
		)
	})
	return errors.Join(err, failed)
}
