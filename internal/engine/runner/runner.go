// Package runner is the one way by which something is run on an engine, for typed handles,
// clients, transactions of users, and replay.
//
//	Admit ▸ Run: begin ▸ work ▸ commit ▸ Settle
//	               ▴      │
//	               └──────┘ one more lock, or room, is needed
//
// Admit says whether it may start at all. Run gives the work a transaction as often as it
// needs one. Settle waits until what was done and seen may be shown; whoever shows several
// results together settles them together. Update runs code of a user's.
package runner

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
)

// Needs is what work needs in order to be run.
type Needs uint8

// What work may need.
const (
	Writes     Needs = 1 << iota // it may change something
	Grows                        // it may add to the memory in use, and is refused when that is used up
	AllKeys                      // the whole store, and not only its keys
	Undo                         // it may fail after a change, which is undone then
	SharedRead                   // others may read the key at the same time, as it only reads
)

// Has reports whether something of x is needed.
func (n Needs) Has(x Needs) bool { return n&x != 0 }

// Work is what is run. It is called again, after all that it did was undone, while it
// returns engine.ErrRestart.
type Work func(tx *engine.Tx) error

// ErrParked is returned by work that has ended its transaction itself, by engine.Tx.Park.
var ErrParked = errors.New("runner: the transaction has ended, and its caller waits")

// Admit waits until work may start, or says why it may not: ctx has ended, the engine is
// closed or behind a replica, the caller is in a transaction already, the memory is used up, or, for a
// write, the engine is a replica or its disk fails. The caller holds no transaction.
func Admit(ctx context.Context, e *engine.Engine, n Needs) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := e.CheckBegin(ctx); err != nil {
		return err
	}
	if err := e.Behind(); err != nil {
		return err
	}
	if e.Config().MaxMemory != 0 {
		if !n.Has(Grows) {
			e.TryEvict()
		} else if err := e.Evict(); err != nil {
			return err
		}
	}
	if n.Has(Writes) {
		return e.Admit(ctx)
	}
	return nil
}

// Check is Admit for what is about the engine as a whole, and needs no room.
func Check(ctx context.Context, e *engine.Engine) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return e.CheckBegin(ctx)
}

// RunKey runs work on one key, and returns what is to be settled.
func RunKey(ctx context.Context, e *engine.Engine, n Needs, key engine.Key, work Work) (engine.CommitPoint, error) {
	var tx *engine.Tx
	var err error
	if n.Has(SharedRead) {
		tx, err = e.ReadKeyCtx(ctx, key)
	} else {
		tx, err = e.BeginKeyCtx(ctx, key)
	}
	if err != nil {
		return engine.CommitPoint{}, err
	}
	if tx, err = ensureMemory(ctx, tx, n); err != nil {
		return engine.CommitPoint{}, err
	}
	return run(ctx, tx, work)
}

// Run is RunKey on any number of keys.
func Run(ctx context.Context, e *engine.Engine, n Needs, keys []engine.Key, work Work) (engine.CommitPoint, error) {
	if n.Has(Undo) && e.Log().Timing() { // EXEC, a script, or the like
		defer e.Log().Start().Stop("commands")
	}
	tx, err := e.BeginCtx(ctx, keys, n.Has(AllKeys), n.Has(Undo))
	if err != nil {
		return engine.CommitPoint{}, err
	}
	if tx, err = ensureMemory(ctx, tx, n); err != nil {
		return engine.CommitPoint{}, err
	}
	return run(ctx, tx, work)
}

// ensureMemory makes sure that others have not used the room which Admit has made.
func ensureMemory(ctx context.Context, tx *engine.Tx, n Needs) (*engine.Tx, error) {
	if !n.Has(Grows) || !tx.OverLimit() {
		return tx, nil
	}
	return tx.AwaitMemory(ctx)
}

// run runs work until it has all its keys, and commits. If work panics, run aborts the transaction and lets the
// panic continue.
func run(ctx context.Context, tx *engine.Tx, work Work) (m engine.CommitPoint, err error) {
	defer func() {
		if tx != nil {
			tx.Abort()
		}
	}()
	for err = work(tx); err == engine.ErrRestart; err = work(tx) {
		old := tx
		tx = nil
		if tx, err = old.RestartCtx(ctx); err != nil {
			return m, err
		}
	}
	if err != ErrParked {
		m = tx.Commit()
	}
	tx = nil
	return m, err
}

// AwaitCommit waits until what stands at a mark may be shown. An error of the work itself comes
// before one of that.
func AwaitCommit(ctx context.Context, e *engine.Engine, m engine.CommitPoint, err error) error {
	if m.Position == 0 && !m.FlushAll {
		return err
	}
	if failed := e.AwaitCommit(ctx, m); err == nil {
		err = failed
	}
	return err
}
