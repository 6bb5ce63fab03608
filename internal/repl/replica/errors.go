package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// Errors of links; package psync explains them.
var (
	ErrRefused  = asynclog.Errorf("psync: the server refuses")
	ErrCircle   = asynclog.Errorf("psync: the server is a replica of this store: they are in a circle")
	ErrProtocol = asynclog.Errorf("psync: the server does not speak Redis's protocol")
)

// CommandError names a command of the server's that the store cannot follow.
type CommandError struct {
	Name   string
	Key    string // of the part, which the command would fill from outside
	Offset int64
	Err    error
}

// Error says which command it was, and nothing of its values.
func (e *CommandError) Error() string {
	if e.Err == engine.ErrKeyNotReplicated {
		return fmt.Sprintf("psync: the command %s at offset %d fills %q from outside the part", e.Name, e.Offset, e.Key)
	}
	return fmt.Sprintf("psync: the command %s at offset %d cannot be followed: %v", e.Name, e.Offset, e.Err)
}

// Unwrap is the reason.
func (e *CommandError) Unwrap() error { return e.Err }

// serverError is an error that a server has answered.
type serverError string

func (e serverError) Error() string { return "psync: the server says " + string(e) }

// isFinal reports whether neither a new connection nor a full sync would help.
func isFinal(err error) bool {
	causes := []error{engine.ErrClosed, engine.ErrDB, persist.ErrTooLong, durable.ErrNoBackend, rdb.ErrUnsupported, persist.ErrVersion}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
