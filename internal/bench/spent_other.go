//go:build !linux

package bench

import "time"

// spent is not told of other processes by every system.
func (s server) cpuTime() time.Duration { return 0 }
