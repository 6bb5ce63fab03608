//go:build unix

package bench

import (
	"syscall"
	"time"
)

// processorTime returns the user and system CPU time used by the process so far.
func processorTime() time.Duration {
	var u syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
