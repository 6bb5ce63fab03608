//go:build race

package transport

import "syscall"

// syscall.Read and syscall.Write tell the race detector that a write to a socket happens before the read at the
// other end.
var readInto, writeFrom = syscall.Read, syscall.Write
