//go:build !unix

package transport

import (
	"io/fs"
	"math"
	"net"
	"syscall"
)

// trySystem returns a function that writes nothing, which leaves all data to the sending goroutine.
func trySystem(syscall.Conn) func(p []byte) (int, error) {
	return func([]byte) (int, error) { return 0, nil }
}

// endListening does nothing, because child processes do not inherit the listener on this system.
func endListening(net.Listener) {}

// openFiles returns the process's limit on open files, which is unlimited on this system.
func openFiles() int64 { return math.MaxInt64 }

// WithPerm returns nil: on this system, permissions are set on the socket file after it is created.
func WithPerm(fs.FileMode) func(network, address string, c syscall.RawConn) error { return nil }
