package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// errSharing is ERROR_SHARING_VIOLATION: the file is open exclusively elsewhere.
const errSharing = syscall.Errno(32)

// lock locks the named file by opening it exclusively. The lock is released when the process exits.
func lock(dir dirHandle, file string) (lockFile, error) {
	path := filepath.Join(dir.Name(), file)
	name, err := syscall.UTF16PtrFromString(path)
	if err != nil {
		return nil, pathError("lock", path, err)
	}
	const sharedWithNobody = 0
	h, err := syscall.CreateFile(name, syscall.GENERIC_READ|syscall.GENERIC_WRITE, sharedWithNobody, nil,
		syscall.OPEN_ALWAYS, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if errors.Is(err, errSharing) {
		err = ErrLocked
	}
	if err != nil {
		return nil, pathError("lock", path, err)
	}
	return os.NewFile(uintptr(h), path), nil
}
