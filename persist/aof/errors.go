package aof

import (
	"errors"
	"fmt"
)

// ErrUnknown is wrapped by a *CommandError when the command is not supported.
var ErrUnknown = errors.New("aof: unknown command")

// CommandError describes a command in the AOF that could not be run. Its message omits the command's arguments, so
// it is safe to log even if the data is confidential.
type CommandError struct {
	Place
	Name string // upper-case command name, including any subcommand
	Err  error  // the cause, for errors.Is; its message may contain arguments
}

// Error returns a message with the command name, file and offset, and the cause if that reveals no argument.
func (e *CommandError) Error() string {
	what := "failed"
	var cause interface{ SafeText() string }
	if errors.Is(e.Err, ErrUnknown) {
		what = "is not supported"
	} else if errors.As(e.Err, &cause) && cause.SafeText() != "" {
		what += ": " + cause.SafeText()
	}
	return fmt.Sprintf("aof: the command %s at offset %d of %s %s", e.Name, e.Offset, e.File, what)
}

// Unwrap returns the underlying error.
func (e *CommandError) Unwrap() error { return e.Err }

// Skipped summarizes the skipped occurrences of one command, regardless of arguments.
type Skipped struct {
	Name  string // upper-case name, or "?" if it does not look like that of a command
	Times int64  // number of occurrences
	First Place  // location of the first occurrence
}
