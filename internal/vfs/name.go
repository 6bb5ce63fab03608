package vfs

import (
	"io/fs"
	"runtime"
	"strings"
)

// IsName reports whether a text can name one file of a directory on this system.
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

// checkNames is checkName for the two of a rename.
func checkNames(op, from, to string) error {
	if err := checkName(op, from); err != nil {
		return err
	}
	return checkName(op, to)
}

// pathError is the error as package os would return it.
func pathError(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: name, Err: err}
}
