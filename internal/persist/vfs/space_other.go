//go:build !(darwin || dragonfly || freebsd || linux || windows)

package vfs

// freeSpace reports that the free space is unknown on this platform.
func freeSpace(string) (bytes int64, ok bool) { return 0, false }
