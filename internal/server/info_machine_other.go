//go:build !linux && !darwin && !dragonfly && !freebsd && !netbsd && !openbsd && !windows

package server

// machineMemory returns 0, because the size of physical memory is unknown on this system.
func machineMemory() int64 { return 0 }
