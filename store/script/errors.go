package script

import "github.com/residedb/reside/internal/bridge/scripterr"

// An Error is an error that a script raised or returned, for example with redis.error_reply, or that it received
// from a command.
type Error struct {
	Code  string // the first word: "ERR", "WRONGTYPE", or a code chosen by the script
	Text  string // the rest of the message; a raised error includes the script's SHA1 and line
	cause error
}

// Error returns a message that contains the code and the text.
func (e *Error) Error() string { return (&scripterr.Error{Code: e.Code, Text: e.Text}).Error() }

// Unwrap returns the underlying error, such as that of the failed command, or nil.
func (e *Error) Unwrap() error { return e.cause }

// publicError converts e to an Error.
func publicError(e *scripterr.Error) *Error {
	return &Error{Code: e.Code, Text: e.Text, cause: e.Cause}
}

// The errors of the lock, the limiter and the queue match *Error too, although their packages do not import this one.
func init() {
	scripterr.AsPublic = func(e *scripterr.Error, target any) bool {
		p, ok := target.(**Error)
		if ok {
			*p = publicError(e)
		}
		return ok
	}
}
