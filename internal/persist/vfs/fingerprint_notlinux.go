//go:build !linux

package vfs

import "os"

// bootName returns a text that differs between machines.
func bootName() ([]byte, error) {
	name, err := os.Hostname()
	return []byte(name), err
}

// birthTime returns 0, because other systems preserve the creation time in a copy, or change it in a rename.
func birthTime(*os.File) uint64 { return 0 }
