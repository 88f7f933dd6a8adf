package vfs

import (
	"cmp"
	"os"
	"syscall"
)

func (osFS) Room(dir string) (free, total int64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return int64(s.Bavail) * blockSize(&s), int64(s.Blocks) * blockSize(&s), nil
}

// blockSize returns the unit in which statfs counts blocks. Bsize is only the best size for a write.
func blockSize(s *syscall.Statfs_t) int64 { return int64(cmp.Or(s.Frsize, s.Bsize)) }
