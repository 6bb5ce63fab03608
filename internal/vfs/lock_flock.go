//go:build darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// lock takes the file by flock, which belongs to the open file and not to the process:
// so a second store of the same process is refused, too. The file stays when it is
// given back: who removes it, removes it below somebody who has just opened it.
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

// flocked is a file that is taken.
type flocked struct{ f *os.File }

// Close gives the file back before it closes it: a program that is being started has
// every open file of this one until it runs, and so the lock, which ends with the last
// of them.
func (l *flocked) Close() error {
	err := flock(l.f, syscall.LOCK_UN)
	return errors.Join(l.f.Close(), err)
}

// flock tries again when a signal came between.
func flock(f *os.File, how int) error {
	for {
		err := syscall.Flock(int(f.Fd()), how)
		if !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
