//go:build !unix

package vfs

// copyPermissions does nothing on this platform, where a new file inherits the permissions of its directory.
func copyPermissions(file, replaced string) {}
