package remote

import (
	"syscall"
	"unsafe"
)

// pollFd and pollRDHUP are the kernel's struct pollfd and POLLRDHUP, which package syscall lacks.
type pollFd struct {
	fd              int32
	events, revents int16
}

const pollRDHUP = 0x2000

// hungUp reports whether the peer has closed or reset a socket, even if data such as a TLS alert is still unread.
func hungUp(fd uintptr) bool {
	request := pollFd{fd: int32(fd), events: pollRDHUP}
	var timeout syscall.Timespec // zero, so that the call does not block
	_, _, errno := syscall.RawSyscall6(syscall.SYS_PPOLL,
		uintptr(unsafe.Pointer(&request)), 1, uintptr(unsafe.Pointer(&timeout)), 0, 0, 0)
	return errno == 0 && request.revents != 0
}
