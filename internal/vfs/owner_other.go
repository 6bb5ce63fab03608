//go:build !unix

package vfs

// copyPermissions does nothing: a new file has the permissions of its directory.
func copyPermissions(file, replaced string) {}
