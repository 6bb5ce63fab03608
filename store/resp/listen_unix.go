//go:build unix

package resp

import (
	"io/fs"
	"syscall"
)

// withPerm returns a net.ListenConfig.Control function that sets a socket's permissions before it is bound. On
// Linux the socket file is then created with perm, so there is no window in which other users could connect. Other
// systems reject the call, and the caller must chmod the file afterwards.
func withPerm(perm fs.FileMode) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), uint32(perm.Perm())) })
	}
}
