//go:build !windows

package vfs

import (
	"errors"
	"os"
	"syscall"
)

// syncDir makes the entries of dir durable. It ignores the error from file systems that cannot sync a directory,
// such as some network file systems.
func syncDir(dir dirHandle) error {
	f, err := dir.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	err = f.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, f.Close())
}
