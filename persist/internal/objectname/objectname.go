// Package objectname checks the names that a persist.Bucket accepts.
package objectname

import (
	"fmt"
	"io/fs"
	"strings"
)

// Check returns an error that matches fs.ErrInvalid unless name is a folder, a slash and a base name.
func Check(name string) error {
	folder, base, _ := strings.Cut(name, "/")
	if !IsPart(folder) || !IsPart(base) {
		return fmt.Errorf("%w: an object's name must be like log/17, with only a-z, 0-9 and hyphens", fs.ErrInvalid)
	}
	return nil
}

// CheckPrefix returns an error that matches fs.ErrInvalid unless prefix is a folder and a slash.
func CheckPrefix(prefix string) error {
	folder, hasSlash := strings.CutSuffix(prefix, "/")
	if !hasSlash || !IsPart(folder) {
		return fmt.Errorf("%w: a prefix must be like log/, with only a-z, 0-9 and hyphens", fs.ErrInvalid)
	}
	return nil
}

// IsPart reports whether s is a valid folder or base name.
func IsPart(s string) bool {
	return s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}
