package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// errSharing is ERROR_SHARING_VIOLATION: the file is open exclusively elsewhere.
const errSharing = syscall.Errno(32)

// lock locks the named file by opening it as its only writer. Readers, such as a program that copies the directory,
// are allowed. The lock is released when the process exits.
func lock(dir dirHandle, file string) (lockFile, error) {
	path := filepath.Join(dir.Name(), file)
	name, err := syscall.UTF16PtrFromString(path)
	if err != nil {
		return nil, pathError("lock", path, err)
	}
	h, err := syscall.CreateFile(name, syscall.GENERIC_READ|syscall.GENERIC_WRITE, syscall.FILE_SHARE_READ, nil,
		syscall.OPEN_ALWAYS, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if errors.Is(err, errSharing) {
		err = ErrLocked
	}
	if err != nil {
		return nil, pathError("lock", path, err)
	}
	return os.NewFile(uintptr(h), path), nil
}
