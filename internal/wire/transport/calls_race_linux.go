//go:build race

package transport

import "syscall"

// The race detector learns from these that what one side of a socket has written was done before the
// other reads it.
var readInto, writeFrom = syscall.Read, syscall.Write
