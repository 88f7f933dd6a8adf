package e2e

// On Windows, the tests of this package are skipped: see TestMain. But "go vet" must be able to compile them.

func (p *Process) Pause() { panic("Windows has no signal that pauses a process") }

func (p *Process) Resume() {}
