//go:build !windows

package vfs

// retry calls op once. Only on Windows can another program's open file make an operation fail.
func retry(op func() error) error { return op() }
