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

// Describe returns an error that has the text of err and wraps it, but whose [Cause] is public, which must be safe to
// log.
func Describe(err error, public string) error { return &DescribedError{err, public} }

// DescribedError is the result of [Describe].
type DescribedError struct {
	error
	public string
}

// Unwrap returns the error that was described.
func (e *DescribedError) Unwrap() error { return e.error }

// known holds the errors whose texts are safe to log.
var known = []error{
	context.Canceled, context.DeadlineExceeded, os.ErrDeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe, io.ErrShortWrite,
	fs.ErrClosed, fs.ErrExist, fs.ErrNotExist, fs.ErrPermission, fs.ErrInvalid, errors.ErrUnsupported,
}

// Register declares that the texts of errs are safe to log. It must be called only by init functions.
func Register(errs ...error) { known = append(known, errs...) }

// Withheld follows the type of an error, or the code of a reply, whose text is omitted.
const Withheld = "(text withheld)"

// Cause returns the text of err in a form that is safe to log, and to show on the debug page. An error may quote keys,
// data from a server, or any text from the program's storage backends and followers. Cause therefore includes the text
// of an error in err's chain only if it is known to be safe. Other errors are shown by their type.
func Cause(err error) string { return strings.Join(slices.Compact(parts(nil, err)), ": ") }

func parts(list []string, err error) []string {
	switch e := err.(type) { //nolint:errorlint // each part of the chain by itself
	case nil:
		return list
	case syscall.Errno:
		return append(list, e.Error())
	case *DescribedError:
		return append(list, e.public)
	case Public:
		return parts(append(list, e.Public()), errors.Unwrap(e))
	case *fs.PathError:
		return parts(append(list, e.Op), e.Err)
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			list = parts(list, inner)
		}
		return list
	}
	if slices.Contains(known, err) { // it says more than the error that it wraps
		return append(list, err.Error())
	}
	if inner := errors.Unwrap(err); inner != nil {
		return parts(list, inner)
	}
	for _, safe := range known {
		if errors.Is(err, safe) {
			return append(list, safe.Error())
		}
	}
	return append(list, fmt.Sprintf("%T %s", err, Withheld))
}
