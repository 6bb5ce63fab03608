//go:build !linux && !darwin && !dragonfly && !freebsd && !netbsd && !openbsd && !windows

package server

// machineMemory is not known here.
func machineMemory() int64 { return 0 }
