package scripterr

import "strings"

// An Error is an error that a script raised or returned, or that it received from a command. It is the internal form
// of the Error of package store/script, which cannot be imported without linking the server.
type Error struct {
	Code  string // the first word of the error reply
	Text  string // the rest of the reply
	Cause error  // the underlying error, such as that of the failed command, or nil
}

// New returns an Error for the text of a Redis error reply. cause may be nil.
func New(text string, cause error) *Error {
	code, rest, _ := strings.Cut(text, " ")
	return &Error{Code: code, Text: rest, Cause: cause}
}

// Error returns a message that contains the code and the text.
func (e *Error) Error() string { return "reside: script: " + e.Code + " " + e.Text }

// Unwrap returns e.Cause.
func (e *Error) Unwrap() error { return e.Cause }

// As lets errors.As convert e to the Error of package store/script.
func (e *Error) As(target any) bool { return AsPublic != nil && AsPublic(e, target) }

// AsPublic implements [Error.As]. Importing package store/script sets it. A program that does not import that package
// cannot ask for its error type.
var AsPublic func(e *Error, target any) bool
