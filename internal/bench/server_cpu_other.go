//go:build !linux

package bench

import "time"

// cpuTime returns 0, because the CPU time of another process is not available on this system.
func (s server) cpuTime() time.Duration { return 0 }
