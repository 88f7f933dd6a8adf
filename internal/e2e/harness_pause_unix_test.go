//go:build unix

package e2e

import (
	"syscall"

	"example.com/raftexample/internal/testutil"
)

// Pause suspends the command until Resume is called.
func (p *Process) Pause() {
	p.t.Helper()
	p.Signal(syscall.SIGSTOP)
	testutil.WaitFor(p.t, "the pause", func() bool { // the signal takes effect only after a moment
		pid, err := syscall.Wait4(p.Pid(), nil, syscall.WUNTRACED|syscall.WNOHANG, nil)
		return err == nil && pid != 0
	})
}

// Resume continues a command after Pause.
func (p *Process) Resume() { p.Signal(syscall.SIGCONT) }
