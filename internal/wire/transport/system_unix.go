//go:build unix

package transport

import (
	"io/fs"
	"math"
	"net"
	"syscall"
)

// trySystem returns a function that writes to sc with one non-blocking system call.
func trySystem(sc syscall.Conn) func(p []byte) (int, error) {
	raw, err := sc.SyscallConn()
	if err != nil {
		return func([]byte) (int, error) { return 0, err }
	}
	var p []byte
	var n int
	var sysErr error
	send := func(fd uintptr) bool {
		n, sysErr = syscall.Write(int(fd), p)
		return true
	}
	return func(b []byte) (int, error) {
		p = b
		err := raw.Write(send)
		p = nil
		switch {
		case err != nil:
			return 0, err
		case sysErr == syscall.EAGAIN || sysErr == syscall.EINTR:
			return 0, nil
		case sysErr != nil:
			return 0, sysErr
		}
		return n, nil
	}
}

// endListening shuts down a TCP listener that is about to be closed, to free its address. Otherwise a child process
// between fork and exec, which has a copy of every descriptor, could keep the address in use.
func endListening(l net.Listener) {
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }) // works on Linux; other systems return an error
	}
}

// openFiles returns the process's limit on open files (RLIMIT_NOFILE).
func openFiles() int64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || int64(limit.Cur) < 0 { // unlimited
		return math.MaxInt64
	}
	return int64(limit.Cur)
}

// WithPerm returns a net.ListenConfig.Control function that sets a socket's permissions before it is bound. On
// Linux the socket file is then created with perm, so there is no window in which other users could connect. Other
// systems reject the call, and the caller must chmod the file afterwards.
func WithPerm(perm fs.FileMode) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), uint32(perm.Perm())) })
	}
}
