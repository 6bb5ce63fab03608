package vfs

import (
	"errors"
	"runtime"
	"syscall"
)

// Free returns the number of bytes available on the volume of d, as df reports it. ok is false if it is unknown.
// Faults neither counts this operation nor makes it fail.
func Free(d FS) (bytes int64, ok bool) {
	switch d := d.(type) {
	case *osFS:
		return freeSpace(d.dir)
	case *Faults:
		return Free(d.fs)
	case *Mem:
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.unused(), d.limit != 0
	}
	return 0, false
}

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
