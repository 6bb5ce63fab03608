package command

import (
	"context"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Target is where a typed handle works: a database of an engine, or of a transaction on it.
type Target struct {
	Engine *engine.Engine
	Tx     *runner.Session // nil outside a transaction
	DB     int
	// Remote is nil unless the keys are on another server. The engine has copies of some then, or in a
	// transaction of those that it uses.
	Remote Remote
}

// WithDB is the same place in another database.
func (t *Target) WithDB(db int) *Target { return &Target{t.Engine, t.Tx, db, t.Remote} }

// Needs is what the runner has to know of commands with the flags.
func (f Flags) Needs() (n runner.Needs) {
	for _, x := range [...]struct {
		flag Flags
		need runner.Needs
	}{{Write, runner.Writes}, {DenyOOM, runner.Grows}, {WholeStore, runner.AllKeys}} {
		if f.Has(x.flag) {
			n |= x.need
		}
	}
	return n
}

// needs is what the runner has to know of a command that a handle calls.
func (i *Info) needs() runner.Needs {
	if i.sharedRead() {
		return i.Flags.Needs() | runner.SharedRead
	}
	return i.Flags.Needs()
}

// sharedRead tells whether goroutines that call the command are worth letting in
// together: where many look at one collection they would wait for one another. A string
// is read so fast that the lock which allows it would cost more than it gains.
func (i *Info) sharedRead() bool {
	return i.Flags.Has(ReadOnly) && (i.Group == "hash" || i.Group == "list" || i.Group == "set" || i.Group == "sorted_set" || i.Group == "geo")
}

// Do runs the row's op on one key and hands the result to take, which must copy
// what it keeps. It takes the lock unless t is inside a transaction.
func Do[A, R any](ctx context.Context, t *Target, r *Def[A, R], key engine.Key, a A, take func(R) error) error {
	if len(key.B) > engine.MaxString {
		return engine.ErrTooLong
	}
	work := func(tx *engine.Tx) error {
		changes := r.untyped.beforeOp(tx)
		res, err := r.op(tx, a)
		r.untyped.afterOp(tx, changes, err)
		if err == nil {
			err = take(res)
		}
		return err
	}
	if t.Remote != nil {
		return doRemote(ctx, t, r, []engine.Key{key}, a, take, work)
	}
	return t.runKey(ctx, r.untyped.needs, &key, work)
}

// runKey runs work on the target's engine, or in its transaction.
func (t *Target) runKey(ctx context.Context, needs runner.Needs, key *engine.Key, work func(*engine.Tx) error) error {
	if t.Tx != nil {
		return withKey(t.Tx.Run(ctx, needs, work), key)
	}
	if err := runner.Admit(ctx, t.Engine, needs); err != nil {
		return err
	}
	m, err := runner.RunKey(ctx, t.Engine, needs, *key, work)
	return withKey(runner.AwaitCommit(ctx, t.Engine, m, err), key)
}

// runOp runs the op and hands its result on.
func runOp[A, R any](tx *engine.Tx, r *Def[A, R], a A, take func(R) error) error {
	changes := r.untyped.beforeOp(tx)
	res, err := r.op(tx, a)
	r.untyped.afterOp(tx, changes, err)
	if err == nil {
		err = take(res)
	}
	return err
}

// DoKeys is Do for any number of keys.
func DoKeys[A, R any](ctx context.Context, t *Target, r *Def[A, R], keys []engine.Key, a A, take func(R) error) error {
	if err := checkKeyLengths(keys); err != nil {
		return err
	}
	work := func(tx *engine.Tx) error { return runOp(tx, r, a, take) }
	if t.Remote != nil {
		return doRemote(ctx, t, r, keys, a, take, work)
	}
	return t.runKeys(ctx, r.untyped.needs, keys, work)
}

// runKeys is runKey for any number of keys.
func (t *Target) runKeys(ctx context.Context, needs runner.Needs, keys []engine.Key, work func(*engine.Tx) error) error {
	if t.Tx != nil {
		return WithKeys(t.Tx.Run(ctx, needs, work), keys...)
	}
	if err := runner.Admit(ctx, t.Engine, needs); err != nil {
		return err
	}
	m, err := runner.Run(ctx, t.Engine, needs, keys, work)
	return WithKeys(runner.AwaitCommit(ctx, t.Engine, m, err), keys...)
}

// checkKeyLengths refuses keys that are too long. Those of clients were looked at when they came.
func checkKeyLengths(keys []engine.Key) error {
	for i := range keys {
		if len(keys[i].B) > engine.MaxString {
			return engine.ErrTooLong
		}
	}
	return nil
}

// Value is Do for results that borrow nothing from the engine.
func Value[A, R any](ctx context.Context, t *Target, r *Def[A, R], key engine.Key, a A) (v R, err error) {
	err = Do(ctx, t, r, key, a, func(res R) error {
		v = res
		return nil
	})
	return v, err
}

// ValueKeys is DoKeys for results that borrow nothing from the engine.
func ValueKeys[A, R any](ctx context.Context, t *Target, r *Def[A, R], keys []engine.Key, a A) (v R, err error) {
	err = DoKeys(ctx, t, r, keys, a, func(res R) error {
		v = res
		return nil
	})
	return v, err
}
