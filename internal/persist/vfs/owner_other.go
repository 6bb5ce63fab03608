//go:build !unix

package vfs

import "os"

// These functions do nothing on this platform, where a new file inherits the permissions of its directory.

func copyPermissions(dir dirHandle, file, replaced string) {}
func inheritAccess(dirHandle, *os.File)                    {}
func inheritDirAccess(string)                              {}

// RestrictSocket does nothing on this platform.
func RestrictSocket(string) error { return nil }
