package vfs

import (
	"io/fs"
	"runtime"
	"strings"
)

// IsName reports whether name is a valid file name, without a directory part, on this system.
func IsName(name string) bool {
	if runtime.GOOS == "windows" && strings.ContainsAny(name, `\:`) {
		return false
	}
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(name, "/\x00")
}

func checkName(op, name string) error {
	if !IsName(name) {
		return pathError(op, name, fs.ErrInvalid)
	}
	return nil
}

// pathError wraps err in an *fs.PathError, as package os does.
func pathError(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: name, Err: err}
}
