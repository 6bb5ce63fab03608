//go:build !unix

package resp

import (
	"io/fs"
	"syscall"
)

// withPerm returns nil: on this system, permissions are set on the socket file after it is created.
func withPerm(fs.FileMode) func(network, address string, c syscall.RawConn) error { return nil }
