package e2e

import "syscall"

func limitSocket(_, _ string, _ syscall.RawConn) error { return nil }
