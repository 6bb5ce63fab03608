package store

import (
	"cmp"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate"
)

// defaultSlowTransaction is Options.SlowTransaction without other wishes.
const defaultSlowTransaction = 100 * time.Millisecond

// publicErrors are those whose own text a logger may hear.
var publicErrors = []error{
	ErrClosed, ErrDisk, ErrNotDurable, ErrNoBackend, ErrSaving, ErrTooSlow, ErrNoMemory, ErrWrongType, ErrKeyNotReplicated, ErrPartialReplica,
	engine.ErrUnsaved, engine.ErrDB, engine.ErrMalformed, rdb.ErrUnsupported,
	persist.ErrCorrupt, persist.ErrGap, persist.ErrHistory, persist.ErrTooLong, persist.ErrVersion,
	replicate.ErrGap, replicate.ErrNotFollower, replicate.ErrSuperseded, replicate.ErrTooSlow,
}

// log is the way to the Logger, nil for none.
func (o *Options) log() *asynclog.Log {
	if o.Logger == nil {
		return nil
	}
	l := asynclog.New(o.Logger, cmp.Or(o.SlowTransaction, defaultSlowTransaction), publicErrors...)
	l.Scripts = o.LogScripts
	return l
}
