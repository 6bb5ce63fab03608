//go:build darwin || dragonfly || freebsd

package vfs

import "syscall"

// blockSize returns the unit of the block counts in s.
func blockSize(s *syscall.Statfs_t) float64 { return float64(s.Bsize) }
