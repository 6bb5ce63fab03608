package vfs

import (
	"os"
	"runtime"
	"syscall"
	"unsafe"
)

// bootName returns a text that differs between machines, and between boots of one. Containers have that of their host.
func bootName() ([]byte, error) { return os.ReadFile("/proc/sys/kernel/random/boot_id") }

// statxNumbers has the numbers of the system call statx, which package syscall lacks.
var statxNumbers = map[string]uintptr{"386": 383, "amd64": 332, "arm": 397, "arm64": 291, "loong64": 291, "riscv64": 291}

// birthTime returns the creation time of f in Unix nanoseconds, or 0 if it is unknown. No program can set that time.
func birthTime(f *os.File) uint64 {
	const (
		atEmptyPath = 0x1000
		statxBtime  = 0x800
	)
	number, ok := statxNumbers[runtime.GOARCH]
	if !ok || runtime.GOOS == "android" { // its seccomp filter may kill the process
		return 0
	}

	var stat struct {
		mask        uint32
		_           [76]byte
		seconds     uint64
		nanoseconds uint32
		_           [164]byte
	}
	var emptyPath byte
	_, _, errno := syscall.Syscall6(number,
		f.Fd(), uintptr(unsafe.Pointer(&emptyPath)), atEmptyPath, statxBtime, uintptr(unsafe.Pointer(&stat)), 0)
	runtime.KeepAlive(f)
	if errno != 0 || stat.mask&statxBtime == 0 {
		return 0
	}
	return stat.seconds*1e9 + uint64(stat.nanoseconds)
}
