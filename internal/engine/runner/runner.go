// Package runner is the single entry point for running work on an engine. Typed handles, network clients, user
// transactions and replay all use it.
//
//	Admit ▸ Run: begin ▸ work ▸ commit ▸ AwaitCommit
//	               ▴      │
//	               └──────┘ another lock, or free memory, is needed
//
// [Admit] decides whether the work may start. [Run] calls the work in a transaction, and restarts it as often as
// necessary. [AwaitCommit] waits until the data that the work wrote or read may be exposed; a caller that returns
// several results together can wait once for all of them. A [Call] offers the steps of Run as methods. [Update] runs
// user code as a transaction.
package runner

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
)

// Needs is a set of flags that describe the requirements of a piece of work.
type Needs uint8

// The requirements of work.
const (
	Writes      Needs = 1 << iota // may change data
	Grows                         // may increase memory use, and is rejected if no memory is available
	AllKeys                       // needs all stripes, not only those of its keys
	Undo                          // may fail after a change, and so needs an undo log
	SharedRead                    // only reads, so other readers may share the key's lock
	DeletesKeys                   // only deletes whole keys
	ReadOnly                      // is one command that only reads, and so does not wait for a View
	NoWrites                      // is several commands that all only read, and so does not wait for a View
)

// Has reports whether n includes any flag in x.
func (n Needs) Has(x Needs) bool { return n&x != 0 }

// Work is a function that runs in a transaction. If it returns engine.ErrRestart, its changes are undone and it is
// called again.
type Work func(tx *engine.Tx) error

// ErrParked is returned by work that has ended its transaction itself by calling [engine.Tx.Park].
var ErrParked = errors.New("runner: internal signal: the command has ended its transaction to wait for a key")

// Admit waits until an operation with the requirements n may start. It returns an error if ctx is done, the engine
// is closed, has lost data that a replica has or awaits its first sync, the caller is already in a transaction, or
// memory is exhausted. For a write, it also fails if the engine is a replica or persistence has failed. The caller must
// not hold a transaction.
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
		} else if err := e.Evict(); err != nil && Overcommit(ctx, e, err) != nil {
			return err
		}
	}

	if n.Has(Writes) {
		if err := e.Admit(ctx); err != nil && !n.ExemptFrom(err) {
			return Overcommit(ctx, e, err)
		}
	}

	// This check is the last, because the server ignores its error: a Redis replica serves whatever data it has.
	return e.CheckSynced()
}

// ExemptFrom reports whether a write with the requirements n may run although the engine has rejected writes with err.
func (n Needs) ExemptFrom(err error) bool {
	var full *engine.FullError
	return errors.As(err, &full) && !n.Has(Grows) && (full.Logging || n.Has(DeletesKeys))
}

// Check returns an error if ctx is done or the engine is closed, and engine.ErrCannotJoin if the caller is in a
// transaction. It replaces Admit for engine-wide operations that need no memory.
func Check(ctx context.Context, e *engine.Engine) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := e.CheckBegin(ctx)
	if err == engine.ErrInTx {
		return engine.ErrCannotJoin
	}
	return err
}

// CheckRead is like Check for an operation that reads all data. It also fails if the engine awaits its first sync.
func CheckRead(ctx context.Context, e *engine.Engine) error {
	if err := Check(ctx, e); err != nil {
		return err
	}
	return e.CheckSynced()
}

// Locked calls f while all stripes are locked; see [engine.Engine.LockAll]. f must not use any key. Locked fails as
// Check does.
func Locked(ctx context.Context, e *engine.Engine, f func(tx *engine.Tx)) error {
	if err := Check(ctx, e); err != nil {
		return err
	}
	tx := e.LockAll()
	defer tx.End()
	f(tx)
	return nil
}

// RunKey runs work in a transaction on one key, and returns the commit point to pass to AwaitCommit.
func RunKey(ctx context.Context, e *engine.Engine, n Needs, key engine.Key, work Work) (engine.CommitPoint, error) {
	var tx *engine.Tx
	var err error
	keys := []engine.Key{{B: key.B, Hash: key.Hash, DB: key.DB}} // copying key as a whole stalls store forwarding
	switch {
	case n.Has(SharedRead):
		tx, err = e.ReadKeyCtx(ctx, key)
	case n.Has(ReadOnly):
		tx, err = e.BeginCtx(ctx, engine.Plan{Keys: keys, ReadOnly: true})
	default:
		tx, err = e.BeginKeyCtx(ctx, key)
	}
	if err != nil {
		return engine.CommitPoint{}, err
	}

	if tx, err = ensureMemory(ctx, tx, n, keys); err != nil {
		return engine.CommitPoint{}, err
	}
	return run(ctx, tx, keys, work)
}

// Run runs work in a transaction on the given keys, and returns the commit point to pass to AwaitCommit.
func Run(ctx context.Context, e *engine.Engine, n Needs, keys []engine.Key, work Work) (engine.CommitPoint, error) {
	if n.Has(Undo) && e.Log().Timing() { // EXEC, a script, or the like
		defer e.Log().Start().Stop("commands")
	}

	if n.Has(AllKeys) {
		e.BeginWholeStore()
		defer e.EndWholeStore()
	}

	tx, err := begin(ctx, e, n, keys)
	if err != nil {
		return engine.CommitPoint{}, err
	}
	return run(ctx, tx, keys, work)
}

// begin returns a transaction on keys in which work with the requirements n can run.
func begin(ctx context.Context, e *engine.Engine, n Needs, keys []engine.Key) (tx *engine.Tx, err error) {
	switch {
	case n&(ReadOnly|Writes|Undo) == ReadOnly:
		tx, err = e.BeginCtx(ctx, engine.Plan{Keys: keys, AllKeys: n.Has(AllKeys), ReadOnly: true})
	case n.Has(NoWrites):
		tx, err = e.BeginCtx(ctx, engine.Plan{Keys: keys, AllKeys: n.Has(AllKeys), Undo: true, ReadOnly: true})
	default:
		tx, err = e.BeginCtx(ctx, engine.Plan{Keys: keys, AllKeys: n.Has(AllKeys), Undo: n.Has(Undo)})
	}
	if err != nil {
		return nil, err
	}
	return ensureMemory(ctx, tx, n, keys)
}

// ensureMemory returns a transaction in which work with the requirements n can run within MaxMemory. Normally that
// is tx. But if the work adds data, and other writers have used up the memory that Admit freed, it ends tx, evicts
// again, and returns a new transaction on the same keys.
func ensureMemory(ctx context.Context, tx *engine.Tx, n Needs, keys []engine.Key) (*engine.Tx, error) {
	if !n.Has(Grows) || !tx.OverLimit() || mayExceedLimit(ctx, tx.Engine()) {
		return tx, nil
	}
	return tx.AwaitMemory(ctx, keys...)
}

// run calls work, restarting until the transaction holds all the keys that it needs, and commits. If work panics,
// run aborts the transaction and lets the panic continue.
func run(ctx context.Context, tx *engine.Tx, keys []engine.Key, work Work) (point engine.CommitPoint, err error) {
	defer func() {
		if tx != nil {
			tx.Abort()
		}
	}()

	for {
		err = work(tx)
		if err != engine.ErrRestart {
			break
		}

		old := tx
		tx = nil
		if tx, err = old.RestartCtx(ctx, keys...); err != nil {
			return point, err
		}
	}

	if err != ErrParked {
		point = tx.Commit()
	}
	tx = nil
	return point, err
}

// AwaitCommit waits until the commit at point is durable enough for its results to be exposed. err is the error of the
// transaction itself. AwaitCommit returns it only if the wait succeeds, because it may reveal uncommitted data, or
// together with engine.ErrNotDurable.
func AwaitCommit(ctx context.Context, e *engine.Engine, point engine.CommitPoint, err error) error {
	if point.Position == 0 && !point.FlushAll {
		return err
	}
	if failed := e.AwaitCommit(ctx, point); failed != nil {
		return awaitError(failed, err)
	}
	return err
}

// awaitError returns the error of a transaction that has returned err, and whose wait has then failed.
func awaitError(failed, err error) error {
	// On its own, a NotDurableError would declare the result of the failed transaction valid.
	if err != nil && errors.Is(failed, engine.ErrNotDurable) {
		return errors.Join(err, failed)
	}
	return failed
}
