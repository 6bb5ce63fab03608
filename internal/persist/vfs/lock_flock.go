//go:build darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// lock locks the named file with flock. Such a lock belongs to the open file and not to the process, so it also
// excludes a second store in the same process. The file is not removed on unlock, because another process may have
// just opened it.
func lock(dir dirHandle, name string) (lockFile, error) {
	f, err := create(dir, name)
	if errors.Is(err, fs.ErrExist) {
		f, err = dir.OpenFile(name, os.O_RDWR, 0)
		if errors.Is(err, fs.ErrPermission) && isWritable(dir.Name()) {
			f, err = dir.OpenFile(name, os.O_RDONLY, 0) // another user's file; only NFS needs write access for a lock
		}
	}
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
	return nil, errors.Join(pathError("lock", f.Name(), err), f.Close())
}

// isWritable reports whether the process may write to path.
func isWritable(path string) bool {
	const write = 2 // W_OK
	return syscall.Access(path, write) == nil
}

// flocked is a file locked with flock.
type flocked struct{ file *os.File }

func (l *flocked) Stat() (fs.FileInfo, error) { return l.file.Stat() }

// Close unlocks the file and then closes it. The explicit unlock is needed because a forked child shares the
// descriptor, and thus the lock, until it calls exec.
func (l *flocked) Close() error {
	err := flock(l.file, syscall.LOCK_UN)
	return errors.Join(l.file.Close(), err)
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
