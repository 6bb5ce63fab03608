package replay

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// Scripts replays the commands for which IsScript is true.
type Scripts interface {
	// Do runs the command argv in tx, which must have locked all keys.
	Do(ctx context.Context, tx *engine.Tx, argv [][]byte) error
}

// NewScripts returns a Scripts that runs the commands of scripts with the given Runner. It is nil unless the program
// links package eval, and with it the Lua interpreter.
var NewScripts func(*Runner) Scripts

// IsScript reports whether argv is an EVAL, EVALSHA or SCRIPT command.
func IsScript(argv [][]byte) bool {
	return Is(argv[0], "eval") || Is(argv[0], "evalsha") || Is(argv[0], "script")
}

// A ScriptError is an error that a script has raised. The script's earlier writes remain.
type ScriptError struct{ Err error }

// Error returns the script's error message.
func (e ScriptError) Error() string { return e.Err.Error() }

// Unwrap returns the interpreter's error.
func (e ScriptError) Unwrap() error { return e.Err }
