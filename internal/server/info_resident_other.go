//go:build !linux

package server

import "runtime"

// residentMemory is how many bytes the process has from the system, as far as Go knows.
func residentMemory(m *runtime.MemStats) int64 { return int64(m.Sys - m.HeapReleased) }
