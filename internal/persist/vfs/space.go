package vfs

import (
	"errors"
	"runtime"
	"syscall"
)

// Free returns the number of bytes available on the volume of d, as df reports it. ok is false if it is unknown.
func Free(d FS) (bytes int64, ok bool) {
	if d, ok := unwrap(d).(interface{ Free() (int64, bool) }); ok {
		return d.Free()
	}
	return 0, false
}

// Free implements the function Free.
func (d *osFS) Free() (bytes int64, ok bool) { return freeSpace(d.dir) }

// IsFull reports whether err means that the disk is full or a quota is exhausted.
func IsFull(err error) bool {
	if runtime.GOOS == "windows" {
		const (
			handleDiskFull syscall.Errno = 39
			diskFull       syscall.Errno = 112
			quotaExceeded  syscall.Errno = 1295
		)
		if errors.Is(err, handleDiskFull) || errors.Is(err, diskFull) || errors.Is(err, quotaExceeded) {
			return true
		}
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
