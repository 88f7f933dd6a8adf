package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// hasNoLinks reports whether the file system counts no name for an open file.
//
// It avoids fstat, which also reads the file's times. Since Linux 6.13, the next write must then update these
// times, which makes its sync slower.
func hasNoLinks(f *os.File) bool {
	var cached unix.Statx_t
	err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_NLINK, &cached)
	if err == nil && cached.Nlink > 0 {
		return false
	}
	var stat unix.Stat_t // the cached count may be stale, or the kernel may lack statx
	return unix.Fstat(int(f.Fd()), &stat) == nil && stat.Nlink == 0
}
