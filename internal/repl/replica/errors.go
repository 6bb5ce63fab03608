package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// Link errors. They are documented in package psync.
var (
	ErrRefused  = asynclog.Errorf("psync: access denied by the server (check the username, password and ACL)")
	ErrCircle   = asynclog.Errorf("psync: replication cycle: the server is a replica of this store")
	ErrProtocol = asynclog.Errorf("psync: server violated the Redis replication protocol")
)

// A CommandError describes a command from the primary that the store cannot apply. The fields are documented at
// psync.CommandError, to which that package converts it.
type CommandError struct {
	Name   string
	Key    string
	Offset int64
	Err    error
}

// Error returns the command's name, its offset and the cause. It never includes values.
func (e *CommandError) Error() string {
	if e.Err == engine.ErrKeyNotReplicated {
		return fmt.Sprintf("psync: cannot apply command %s at offset %d: key %q depends on keys that this partial copy does not replicate",
			e.Name, e.Offset, e.Key)
	}
	return fmt.Sprintf("psync: cannot apply command %s at offset %d: %v", e.Name, e.Offset, e.Err)
}

// Unwrap returns e.Err.
func (e *CommandError) Unwrap() error { return e.Err }

// serverError is an error reply from a server.
type serverError string

func (e serverError) Error() string { return "psync: error reply from the server: " + string(e) }

// isFinal reports whether err is permanent, so that neither reconnecting nor a full sync would help.
func isFinal(err error) bool {
	causes := []error{
		engine.ErrClosed,
		engine.ErrDB,
		persist.ErrTooLong,
		durable.ErrNoBackend,
		rdb.ErrUnsupported,
		persist.ErrVersion,
	}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
