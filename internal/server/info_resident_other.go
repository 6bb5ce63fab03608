//go:build !linux

package server

import "runtime"

// residentMemory estimates the resident set size in bytes from the Go runtime's statistics.
func residentMemory(m *runtime.MemStats) int64 { return int64(m.Sys - m.HeapReleased) }
