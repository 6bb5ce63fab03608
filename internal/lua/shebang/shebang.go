// Package shebang parses the first line of a Redis function library, which declares the library's name. It is
// separate from package lua so that code that only stores libraries does not depend on the interpreter.
package shebang

import (
	"errors"
	"strings"

	"github.com/residedb/reside/internal/base/splitargs"
)

// Library returns the library name declared in the first line of source, as in "#!lua name=mylib". Its error texts
// are those of redis-server.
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
		name = value
		given = true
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

// ErrName is returned when a library or function name is invalid.
var ErrName = errors.New("ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long")

// ValidName reports whether name is a valid library or function name: one or more ASCII letters, digits and
// underscores.
func ValidName(name string) bool {
	for _, c := range []byte(name) {
		letter := 'a' <= c|0x20 && c|0x20 <= 'z'
		digit := '0' <= c && c <= '9'
		if !letter && !digit && c != '_' {
			return false
		}
	}
	return name != ""
}
