//go:build !unix && !windows

package vfs

import "os"

// fileNumbers returns zeros, so that copies are not detected.
func fileNumbers(*os.File) (inode, device uint64, err error) { return 0, 0, nil }
