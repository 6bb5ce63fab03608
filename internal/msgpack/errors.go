package msgpack

import (
	"errors"
	"fmt"
	"reflect"
)

// Error describes why a value cannot be encoded or decoded. Its message names types and fields but never contains a
// value. An error from a marshaling method might, so it is available only through Unwrap.
type Error struct {
	path  string // dot-separated field names
	msg   string
	cause error
}

// Error returns the message, prefixed with the field path if there is one.
func (e *Error) Error() string {
	if e.path == "" {
		return e.msg
	}
	return e.path + ": " + e.msg
}

// Unwrap returns the underlying error, such as that of a marshaling method, or nil.
func (e *Error) Unwrap() error { return e.cause }

// Explain returns an *Error with the message msg that wraps cause. The text of cause is omitted, because it may
// contain a stored value.
func Explain(msg string, cause error) error { return &Error{msg: msg, cause: cause} }

// Reason returns a colon and the message of the *Error in err, or "" if there is none. The texts of other errors may
// contain a stored value.
func Reason(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return ": " + e.Error()
	}
	return ""
}

// maxPath is the approximate maximum length of an error's field path.
const maxPath = 100

// PrefixPath prepends field to the field path of err if err is an *Error, and returns err.
func PrefixPath(field string, err error) error {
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

func typeError(t reflect.Type, msg string) error { return &Error{msg: t.String() + " " + msg} }

// mismatch returns the error for an encoded value with header h that cannot be decoded into type t.
func mismatch(t reflect.Type, h head) error {
	return &Error{msg: fmt.Sprintf("expected MessagePack for %s, found %s", t, h.kind)}
}

// methodError wraps cause, the result of a marshaling method of t. It returns nil if cause is nil.
func methodError(t reflect.Type, cause error) error {
	if cause == nil {
		return nil
	}
	return &Error{msg: "marshaling method of " + t.String() + " failed", cause: cause}
}

// Recover converts a panic into an error and stores it in *err. Defer it around calls to user-defined methods.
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
	return &Error{msg: "marshaling method panicked", cause: cause}
}
