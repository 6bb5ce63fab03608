//go:build !(linux || darwin || dragonfly || freebsd || netbsd || openbsd)

package remote

// hungUp returns false. On this system, only a read detects that the peer has closed a socket.
func hungUp(uintptr) bool { return false }
