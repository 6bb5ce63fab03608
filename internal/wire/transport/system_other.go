//go:build !unix

package transport

import (
	"math"
	"net"
	"syscall"
)

// trySystem leaves everything to the goroutine that sends.
func trySystem(syscall.Conn) func(p []byte) (int, error) {
	return func([]byte) (int, error) { return 0, nil }
}

// endListening does nothing: no other program has the listener.
func endListening(net.Listener) {}

// openFiles is how many files the system lets the process have open at a time.
func openFiles() int64 { return math.MaxInt64 }
