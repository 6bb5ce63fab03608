package vfs

import "syscall"

// blockSize returns the unit of the block counts in s. Bsize may be larger, as on virtiofs.
func blockSize(s *syscall.Statfs_t) float64 { return float64(s.Frsize) }
