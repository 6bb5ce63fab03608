//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package remote

import "syscall"

// hungUp reports whether the peer has closed or reset a socket. Unread data, such as a TLS alert, hides a close.
func hungUp(fd uintptr) bool {
	var buf [1]byte
	n, _, err := syscall.Recvfrom(int(fd), buf[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	if err != nil {
		return err == syscall.ECONNRESET
	}
	return n == 0
}
