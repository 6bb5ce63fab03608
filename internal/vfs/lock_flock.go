//go:build darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// lock locks the file at path with flock. Such a lock belongs to the open file and not to the process, so it also
// excludes a second store in the same process. The file is not removed on unlock, because another process may have
// just opened it.
func lock(path string) (io.Closer, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, err
	}
	err = flock(f, syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		return &flocked{f}, nil
	}
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = ErrLocked
	}
	return nil, errors.Join(pathError("lock", path, err), f.Close())
}

// flocked is a file locked with flock.
type flocked struct{ f *os.File }

// Close unlocks the file and then closes it. The explicit unlock is needed because a forked child shares the
// descriptor, and thus the lock, until it calls exec.
func (l *flocked) Close() error {
	err := flock(l.f, syscall.LOCK_UN)
	return errors.Join(l.f.Close(), err)
}

// flock calls flock(2), retrying on EINTR.
func flock(f *os.File, how int) error {
	for {
		err := syscall.Flock(int(f.Fd()), how)
		if !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
