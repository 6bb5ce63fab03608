package remote

import "golang.org/x/sys/unix"

// hungUp reports whether the peer has closed or reset a socket, even if data such as a TLS alert is still unread.
func hungUp(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(fds, 0)
	return err == nil && n > 0
}
