package script

import (
	"errors"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
)

// An Error is an error that a script raised or returned, for example with redis.error_reply, or that it received
// from a command.
type Error struct {
	Code  string // the first word: "ERR", "WRONGTYPE", or a code chosen by the script
	Text  string // the rest of the message; a raised error includes the script's SHA1 and line
	cause error
}

// Error returns a message that contains the code and the text.
func (e *Error) Error() string { return "reside: script: " + e.Code + " " + e.Text }

// Unwrap returns the underlying error, such as that of the failed command, or nil.
func (e *Error) Unwrap() error { return e.cause }

// newError returns an Error for the text of a Redis error reply, split into code and message.
func newError(text string) *Error {
	code, rest, _ := strings.Cut(text, " ")
	return &Error{Code: code, Text: rest}
}

// wrapError converts an error from a script run to an *Error. If the script failed because a command failed, the
// result wraps that command's Go error, which c has recorded. An error that is neither an *Error nor a Redis error
// reply is returned unchanged.
func wrapError(err error, c *scripting.Caller) error {
	var e *Error
	var replyErr arg.Error
	if !errors.As(err, &e) {
		if !errors.As(err, &replyErr) {
			return err
		}
		e = newError(command.ErrorText(err))
		e.cause = replyErr.Kind
	}
	if cause := c.Cause(e.Code + " " + e.Text); cause != nil {
		e.cause = cause
	}
	return e
}
