// Package shebang reads the first line of a library of functions, by which it is known. Whoever
// keeps libraries needs that, and not the language that they are written in.
package shebang

import (
	"errors"
	"strings"

	"github.com/residedb/reside/internal/base/splitargs"
)

// Library finds the name of a library in its first line, as "#!lua name=mylib". The errors' texts are
// those of redis-server.
func Library(source []byte) (name string, err error) {
	line, _, ok := strings.Cut(string(source), "\n")
	words, balanced := splitargs.Words(line)
	switch {
	case !strings.HasPrefix(line, "#!"):
		return "", errors.New("ERR Missing library metadata")
	case !ok || !balanced || len(words) == 0:
		return "", errors.New("ERR Invalid library metadata")
	}
	given := false
	for _, w := range words[1:] {
		key, value, ok := strings.Cut(w, "=")
		if !ok || !strings.EqualFold(key, "name") {
			return "", errors.New("ERR Invalid metadata value given: " + w)
		}
		if given {
			return "", errors.New("ERR Invalid metadata value, name argument was given multiple times")
		}
		name, given = value, true
	}
	switch engine := words[0][2:]; {
	case !given:
		return "", errors.New("ERR Library name was not given")
	case !ValidName(name):
		return "", ErrName
	case !strings.EqualFold(engine, "lua"):
		return "", errors.New("ERR Engine '" + engine + "' not found")
	}
	return name, nil
}

// ErrName is the error of a name that a library, or a function, cannot have.
var ErrName = errors.New("ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long")

// ValidName reports whether a library, or a function, can have the name.
func ValidName(name string) bool {
	for _, c := range []byte(name) {
		if c != '_' && (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') {
			return false
		}
	}
	return name != ""
}
