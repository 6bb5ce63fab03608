package vfs

import (
	"syscall"
	"unsafe"
)

var getDiskFreeSpaceEx = syscall.NewLazyDLL("kernel32.dll").NewProc("GetDiskFreeSpaceExW")

// freeSpace returns the number of bytes available on the volume of dir.
func freeSpace(dir string) (bytes int64, ok bool) {
	name, err := syscall.UTF16PtrFromString(dir + `\`) // a UNC name must end with a backslash
	if err != nil {
		return 0, false
	}
	var available uint64
	result, _, _ := getDiskFreeSpaceEx.Call(uintptr(unsafe.Pointer(name)), uintptr(unsafe.Pointer(&available)), 0, 0)
	return int64(min(available, 1<<60)), result != 0
}
