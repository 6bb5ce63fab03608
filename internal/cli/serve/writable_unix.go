//go:build unix

package serve

import (
	"io/fs"
	"syscall"
)

// checkWritable returns an error if the process may not write to an existing file or directory.
func checkWritable(path string) error {
	const write = 2 // W_OK
	if err := syscall.Access(path, write); err != nil {
		return &fs.PathError{Op: "write to", Path: path, Err: err}
	}
	return nil
}
