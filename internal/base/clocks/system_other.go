//go:build !linux || !amd64

package clocks

import "time"

// systemMillis returns the time of day in Unix milliseconds.
func systemMillis() int64 { return time.Now().UnixMilli() }
