//go:build darwin || dragonfly || freebsd || windows

package vfs

// onNetwork reports whether dir is known to be on a network file system.
func onNetwork(string) bool { return false }
