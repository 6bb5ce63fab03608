//go:build darwin || dragonfly || freebsd || linux

package vfs

import "syscall"

// freeSpace returns the number of bytes available on the volume of dir.
func freeSpace(dir string) (bytes int64, ok bool) {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil || s.Blocks == 0 { // some virtual file systems report no size
		return 0, false
	}
	const limit = 1 << 60 // others report an unlimited one
	return int64(min(max(float64(s.Bavail)*blockSize(&s), 0), limit)), true
}
