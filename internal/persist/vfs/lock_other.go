//go:build !(darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd || windows)

package vfs

import "errors"

// lock returns errors.ErrUnsupported. This platform has no lock that is released when the process exits. Without
// one, either two processes could write to a directory, or none could after a crash.
func lock(_ dirHandle, name string) (lockFile, error) {
	return nil, pathError("lock", name, errors.ErrUnsupported)
}
