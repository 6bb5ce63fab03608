package vfs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Remedies holds the advice of [CheckDirPath] for a user who wanted something other than a directory. Each field is an
// instruction, and may be empty.
type Remedies struct {
	Memory string // how to keep the data only in memory
	Server string // how to use a server
}

// CheckDirPath returns an error if path cannot become a directory, or if it does not exist and is almost certainly a
// mistake, such as a URL or SQLite's ":memory:". It accepts every existing directory, and creates nothing.
//
// The error matches fs.ErrInvalid. It names the path, unless that is a URL, which may contain a password.
func CheckDirPath(path string, remedies Remedies) error {
	// OS cleans the path too, so the result may exist although a parent in the original does not.
	clean := filepath.Clean(path)
	if isDir(clean) {
		return nil
	}
	if cause, remedy := mistakeIn(path, remedies); cause != "" {
		const create = "create the directory first if that name is intended"
		if remedy != "" {
			remedy += ", or "
		}
		return &dirPathError{text: cause + "; " + remedy + create}
	}
	return checkNearestFile(clean)
}

// mistakeIn describes the mistake in the path of a missing directory. The cause is "" if there is none.
func mistakeIn(path string, remedies Remedies) (cause, remedy string) {
	first, _, _ := strings.Cut(filepath.ToSlash(path), "/")
	scheme, rest, hasColon := strings.Cut(path, ":")
	isFileURL := hasColon && strings.EqualFold(scheme, "file")
	inMemory := strings.HasPrefix(filepath.Base(path), ":memory:") ||
		(isFileURL && (strings.HasPrefix(rest, ":memory:") || strings.Contains(rest, "mode=memory")))

	// One slash suffices, because filepath.Join removes the second.
	isURL := isScheme(scheme) && strings.HasPrefix(rest, "/")

	switch {
	case strings.TrimSpace(path) == "":
		return fmt.Sprintf("the directory name is blank (%q)", path), `use "." for the working directory`
	case inMemory:
		return `the directory does not exist, and ":memory:" and "mode=memory" have no special meaning`, remedies.Memory
	case isFileURL:
		return "the directory name is a file: URL", "use a plain path"
	case isURL && (strings.HasPrefix(scheme, "redis") || strings.HasPrefix(scheme, "valkey")):
		return "the directory name is a URL of a server", remedies.Server
	case isURL:
		return "the directory name is a URL with the scheme " + scheme, "use a local path"
	case first == path && strings.HasSuffix(path, ":6379"):
		return "the directory name is the address of a server", remedies.Server
	case isDir(first): // a program may have been using a directory named "~" all along
		return "", ""
	case first == "~":
		cause = fmt.Sprintf(`%q begins with "~", which only a shell expands`, path)
		return cause, "use the full path (os.UserHomeDir in Go)"
	case isVariable(first):
		return fmt.Sprintf("%q begins with an environment variable that was not expanded", path), "use its value"
	}
	return "", ""
}

const (
	upperCase = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	lowerCase = "abcdefghijklmnopqrstuvwxyz"
	digits    = "0123456789"
)

// isScheme reports whether s can be the scheme of a URL. A single letter is a drive of Windows instead.
func isScheme(s string) bool {
	return len(s) > 1 && strings.Trim(s, upperCase+lowerCase+digits+"+-") == ""
}

// isVariable reports whether s has the form $NAME, ${NAME}, $(NAME) or %NAME%.
func isVariable(s string) bool {
	for _, form := range [][2]string{{"$", ""}, {"${", "}"}, {"$(", ")"}, {"%", "%"}} {
		name, hasPrefix := strings.CutPrefix(s, form[0])
		name, hasSuffix := strings.CutSuffix(name, form[1])
		isName := strings.ContainsAny(name, upperCase) && strings.Trim(name, upperCase+digits+"_") == ""
		if hasPrefix && hasSuffix && isName {
			return true
		}
	}
	return false
}

// checkNearestFile returns an error if the longest part of the clean path that exists is not a directory. It leaves
// other problems, such as missing permissions, to the call that creates the directory.
func checkNearestFile(path string) error {
	nearest := path
	for {
		if _, err := os.Lstat(nearest); err == nil {
			break
		}
		parent := filepath.Dir(nearest)
		if parent == nearest {
			return nil
		}
		nearest = parent
	}

	var text string
	info, err := os.Stat(nearest)
	switch {
	case isMissing(err):
		text = fmt.Sprintf("%q is a broken symbolic link; create or mount its target", nearest)
	case err == nil && !info.IsDir():
		text = fmt.Sprintf("%q is not a directory; choose another path, or move that file away", nearest)
	default:
		return nil
	}
	if nearest != path {
		text = fmt.Sprintf("cannot create %q: %s", path, text)
	}
	return &dirPathError{text: text, occupied: true}
}

// A dirPathError is an error of CheckDirPath.
type dirPathError struct {
	text     string
	occupied bool // a file is in the way
}

func (e *dirPathError) Error() string { return e.text }

// Unwrap returns fs.ErrInvalid and, if a file is in the way, the error of mkdir.
func (e *dirPathError) Unwrap() []error {
	if e.occupied {
		return []error{fs.ErrInvalid, syscall.EEXIST}
	}
	return []error{fs.ErrInvalid}
}
