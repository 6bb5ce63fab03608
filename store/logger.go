package store

import (
	"cmp"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate"
)

// defaultSlowTransaction is the default of Options.SlowTransaction in a store with a Logger.
const defaultSlowTransaction = 100 * time.Millisecond

// publicErrors are the errors whose texts contain no user data, and so may be logged.
var publicErrors = []error{
	ErrClosed, ErrDisk, ErrNotDurable, ErrNoBackend, ErrSaving, ErrTooSlow, ErrNoMemory, ErrWrongType, ErrKeyNotReplicated, ErrPartialReplica,
	engine.ErrSnapshotFailed, engine.ErrSnapshotInProgress, engine.ErrDB, engine.ErrMalformed, engine.ErrFeatureLevel,
	ErrNotSynced, ErrReplica, engine.ErrFrozen, engine.ErrNoReplicas, engine.ErrBehind, effect.ErrMalformed, vfs.ErrReplaced, vfs.ErrLocked,
	arg.ErrSyntax, arg.ErrNotInt, arg.ErrNotFloat, command.ErrNoSuchKey, command.ErrBusyKey, command.ErrPayload, command.ErrBadPayload,
	aof.ErrUnknown, rdb.ErrUnsupported, rdb.ErrPayload, rdbfile.ErrNoLibrary, rdb.ErrTooOld, rdb.ErrInvalid,
	persist.ErrLocked, persist.ErrCorrupt, persist.ErrGap, persist.ErrHistory, persist.ErrTooLong, persist.ErrVersion,
	replicate.ErrGap, replicate.ErrNotFollower, replicate.ErrSuperseded, replicate.ErrTooSlow,
	ErrInTx, ErrTooLong, ErrChanged, ErrRemote, engine.ErrUnknown, engine.ErrNotLeader, engine.ErrLeased, persist.ErrNoSnapshot,
	ErrReadOnly, ErrInconsistent, sharding.ErrUnavailable,
}

func init() { asynclog.Register(publicErrors...) }

// log returns the asynchronous log that writes to o.Logger, or to slog.Default if there is no Logger.
func (o *Options) log() *asynclog.Log {
	slow := defaultSlowTransaction
	if o.Logger == nil {
		slow = -1
	}
	l := asynclog.New(o.Logger, cmp.Or(o.SlowTransaction, slow))
	if l != nil {
		l.Scripts = o.LogScripts
	}
	return l
}
