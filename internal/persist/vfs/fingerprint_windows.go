package vfs

import (
	"os"
	"syscall"
)

// fileNumbers returns the numbers of f and of its volume.
func fileNumbers(f *os.File) (inode, device uint64, err error) {
	var info syscall.ByHandleFileInformation
	if err := syscall.GetFileInformationByHandle(syscall.Handle(f.Fd()), &info); err != nil {
		return 0, 0, pathError("stat", f.Name(), err)
	}
	return uint64(info.FileIndexHigh)<<32 | uint64(info.FileIndexLow), uint64(info.VolumeSerialNumber), nil
}
