package asynclog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
)

// Public is an error that can describe itself without a key, a value or a password. Errors that it wraps are
// checked separately.
type Public interface {
	error
	Public() string
}

// Errorf returns an error whose full text is safe to log.
func Errorf(format string, args ...any) error { return &plain{fmt.Sprintf(format, args...)} }

type plain struct{ text string }

func (e *plain) Error() string  { return e.text }
func (e *plain) Public() string { return e.text }

var standard = []error{
	context.Canceled, context.DeadlineExceeded, os.ErrDeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe, io.ErrShortWrite,
	fs.ErrClosed, fs.ErrExist, fs.ErrNotExist, fs.ErrPermission,
}

// Cause returns the text of err in a form that is safe to log. An error may quote keys, data from a server, or any
// text from the program's storage backends and followers. Cause therefore includes the text of an error in err's
// chain only if it is known to be safe. Other errors are shown by their type.
func (l *Log) Cause(err error) string {
	if l == nil {
		return ""
	}
	return strings.Join(slices.Compact(l.parts(nil, err)), ": ")
}

func (l *Log) parts(list []string, err error) []string {
	switch e := err.(type) { //nolint:errorlint // each part of the chain by itself
	case nil:
		return list
	case syscall.Errno:
		return append(list, e.Error())
	case Public:
		return l.parts(append(list, e.Public()), errors.Unwrap(e))
	case *fs.PathError:
		return l.parts(append(list, e.Op), e.Err)
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			list = l.parts(list, inner)
		}
		return list
	}
	if inner := errors.Unwrap(err); inner != nil {
		return l.parts(list, inner)
	}
	for _, known := range slices.Concat(l.known, standard) {
		if errors.Is(err, known) {
			return append(list, known.Error())
		}
	}
	return append(list, fmt.Sprintf("%T (text withheld)", err))
}
