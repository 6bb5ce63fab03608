package script

import (
	"errors"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
)

// Error is an error that a script has raised or returned, by redis.error_reply for instance, or that a command gave
// it.
type Error struct {
	Code  string // the first word: "ERR", "WRONGTYPE", or one that the script has made up
	Text  string // the rest, with the script's digest and line if it was raised
	cause error
}

// Error is the code and the text.
func (e *Error) Error() string { return "reside: script: " + e.Code + " " + e.Text }

// Unwrap is the error of the command that has failed, nil if it was none.
func (e *Error) Unwrap() error { return e.cause }

// newError makes an error of what a client of Redis would get.
func newError(text string) *Error {
	code, rest, _ := strings.Cut(text, " ")
	return &Error{Code: code, Text: rest}
}

// wrapError is the error of a run.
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
