//go:build unix

package vfs

import (
	"os"
	"syscall"
)

// fileNumbers returns the numbers of f and of its volume.
func fileNumbers(f *os.File) (inode, device uint64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, 0, err
	}
	stat := info.Sys().(*syscall.Stat_t)
	return stat.Ino, uint64(stat.Dev), nil //nolint:unconvert // the type depends on the system
}
