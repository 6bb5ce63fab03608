package store

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Tx is a running transaction. Handles join it with their In method, and it has
// the operations on keys that a Store has. It ends with the function it was
// handed to; a Tx kept longer is refused with ErrTxDone. One goroutine uses it.
type Tx struct{ keyspace }

// TxFunc is what runs as a transaction. It uses tx, or handles that joined it,
// and hands its own ctx on.
type TxFunc func(ctx context.Context, tx *Tx) error

// Update runs fn as one transaction: nobody sees it half done, and when fn returns
// an error or panics everything it did is undone; so it is if ctx ends before fn returns,
// or the store is closed, which does not wait for fn. Handles work inside it
// through tx. Keys that are known beforehand should be named, then they are
// locked at once; others are locked when they are touched, for which
// everything may have to be undone and fn run again: it should have no effect
// outside the transaction.
//
// With the inner ctx, a nested Update, a handle that did not join the transaction, and every
// other call of the store that takes a context fails with ErrInTx. (With a context from
// outside it waits for the transaction, until that context ends.)
// Blocking calls do not block inside: they fail with ErrEmpty.
//
// On a store of package remote no key is locked: fn runs again if another client
// changes a key that it has read.
//
// Redis: MULTI, EXEC, DISCARD
func (s *Store) Update(ctx context.Context, fn TxFunc, keys ...string) error {
	return s.transact(ctx, fn, keys, runner.Plan{})
}

// View is Update for a function that only reads: a write inside it fails with
// ErrReadOnly.
func (s *Store) View(ctx context.Context, fn TxFunc, keys ...string) error {
	return s.transact(ctx, fn, keys, runner.Plan{ReadOnly: true})
}

// transact runs fn by a plan, to which it adds the keys.
func (s *Store) transact(ctx context.Context, fn TxFunc, names []string, p runner.Plan) error {
	if s.tgt.Far != nil {
		return s.transactRemotely(ctx, fn, names, p.ReadOnly)
	}
	if log := s.eng.Log(); log.Timing() {
		defer log.Start().Stop(p.Kind())
	}
	var local [8]engine.Key
	p.Keys = local[:0]
	for _, n := range names {
		p.Keys = append(p.Keys, s.key(n))
	}
	if p.Watch != nil {
		p.Keys = append(p.Keys, p.Watch.Keys()...)
	}
	return runner.Update(ctx, s.eng, p, func(ctx context.Context, in *runner.Session) error {
		return fn(ctx, &Tx{keyspace{&command.Target{Engine: s.eng, Tx: in, DB: s.tgt.DB}}})
	})
}

// transactRemotely is transact for a store of package remote.
func (s *Store) transactRemotely(ctx context.Context, fn TxFunc, names []string, readOnly bool) error {
	return runner.Enclose(ctx, s.tgt.Engine, func(inner context.Context) error {
		return s.tgt.Far.Transact(ctx, s.remoteTx(inner, fn, names, readOnly))
	})
}

func (s *Store) remoteTx(ctx context.Context, fn TxFunc, names []string, readOnly bool) command.FarTx {
	return command.FarTx{DB: s.tgt.DB, Keys: s.keys(names), ReadOnly: readOnly, Func: func(at *command.Target) error {
		return fn(ctx, &Tx{keyspace{at}})
	}}
}

// Select returns the same transaction seen through another database. It panics if
// there is no such database.
//
// Redis: SELECT
func (tx *Tx) Select(db int) *TxView {
	mustExist(tx.tgt.Engine, db)
	return &TxView{keyspace{tx.tgt.Of(db)}}
}

// TxView is a transaction seen through another database. It ends with the
// transaction.
type TxView struct{ keyspace }
