package msgpack

import (
	"errors"
	"fmt"
	"reflect"
)

// Error says why a value cannot be written, or bytes cannot be read. It names types
// and fields and shows no value, so what a method said is not in its text: it is what
// the error wraps.
type Error struct {
	path  string // of fields
	why   string
	cause error
}

// Error begins with the field, if there is one.
func (e *Error) Error() string {
	if e.path == "" {
		return e.why
	}
	return e.path + ": " + e.why
}

// Unwrap is what a method of the value's type has returned, if one has.
func (e *Error) Unwrap() error { return e.cause }

// Explain wraps a cause, whose text may show a value, in an Error.
func Explain(why string, cause error) error { return &Error{why: why, cause: cause} }

// maxPath is about how long a path of fields becomes.
const maxPath = 100

// prefixPath puts a field before the path of an error.
func prefixPath(field string, err error) error {
	if err == nil {
		return nil
	}
	var e *Error
	if errors.As(err, &e) && len(e.path) < maxPath {
		if e.path != "" {
			field += "."
		}
		e.path = field + e.path
	}
	return err
}

func typeError(t reflect.Type, why string) error { return &Error{why: t.String() + " " + why} }

// mismatch is for bytes that are something else than a value of the type.
func mismatch(t reflect.Type, h head) error {
	return &Error{why: fmt.Sprintf("%s cannot be read from %s", t, h.kind)}
}

// methodError is for a method that has returned an error.
func methodError(t reflect.Type, cause error) error {
	if cause == nil {
		return nil
	}
	return &Error{why: "a method of " + t.String() + " has failed", cause: cause}
}

// Recover is deferred where a method of the caller's runs, and turns its panic into an
// error.
func Recover(err *error) {
	if p := recover(); p != nil {
		*err = panicked(p)
	}
}

func panicked(p any) error {
	cause, ok := p.(error)
	if !ok {
		cause = fmt.Errorf("%v", p)
	}
	return &Error{why: "a method has panicked", cause: cause}
}
