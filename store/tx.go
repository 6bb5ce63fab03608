package store

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A Tx is a transaction in progress. It has the same key operations as a Store, and a handle joins it with its In
// method. A Tx is valid until the function that received it returns; later calls fail with ErrTxDone. It is not
// safe for concurrent use.
//
// The calls of a handle that has joined a transaction of another store or database fail with ErrOtherStore. Only queues
// and topics can join a transaction on any database. To choose the database, pass the result of [Tx.Select] to In.
type Tx struct{ keyspace }

// A TxFunc is the body of a transaction. It must access the store through tx or through handles that have joined
// tx, and pass its ctx argument to those calls.
type TxFunc func(ctx context.Context, tx *Tx) error

// entry returns the address of f's code, by which the log identifies a slow transaction. Unlike package reflect, it
// does not make f escape to the heap.
func (f TxFunc) entry() uintptr {
	if f == nil {
		return 0
	}
	return **(**uintptr)(unsafe.Pointer(&f))
}

// Update runs fn as an atomic, isolated transaction. Its changes are rolled back if fn returns an error or panics,
// if ctx is done before fn returns, or if the store is closed; Close does not wait for fn. An error that matches
// the context's error therefore means that nothing has changed. With [ErrNotDurable], the changes have been applied.
//
// List the keys that are known in advance, so that they are reserved at the start. Other keys are reserved on first
// access, which may require rolling back and running fn again. fn should therefore have no side effects outside the
// transaction. If it uses only the listed keys, it runs once.
//
// Calls that need a reserved key wait until the transaction ends, as do calls on the whole store, such as Keys, Flush
// and Save. Calls on other keys proceed.
//
// A TTL counts from the call that sets it. Keys and fields that the transaction has seen or set do not expire before it
// ends. Each write is checked against Options.MaxMemory, and may fail with ErrNoMemory.
//
// With the context that fn receives, a nested Update, a handle that has not joined the transaction, and any other
// method of the store that takes a context fail with ErrInTx. With a context from outside, such a call on a
// reserved key waits until that context is done. Once Update has returned, fn's context behaves like ctx. Blocking
// calls do not block inside a transaction: they fail with ErrEmpty.
//
// On a store opened by package remote no key is reserved. Instead, fn runs again if another client changes a key that
// it has read.
//
// Redis: MULTI, EXEC, DISCARD
func (s *Store) Update(ctx context.Context, fn TxFunc, keys ...string) error {
	p := runner.Options{Func: fn.entry()}
	if t := s.target().Handles.Tracer(); t != nil {
		return s.traceTx(ctx, t, "Update", fn, func(ctx context.Context, fn TxFunc) error {
			return s.transact(ctx, fn, keys, p)
		})
	}
	return s.transact(ctx, fn, keys, p)
}

// View is like Update for a read-only transaction. A write inside it fails with ErrReadOnly. It shares its keys
// with reads, snapshots and other Views, and delays only calls that may write and, on a follower,
// replication.
func (s *Store) View(ctx context.Context, fn TxFunc, keys ...string) error {
	p := runner.Options{ReadOnly: true, Func: fn.entry()}
	if t := s.target().Handles.Tracer(); t != nil {
		return s.traceTx(ctx, t, "View", fn, func(ctx context.Context, fn TxFunc) error {
			return s.transact(ctx, fn, keys, p)
		})
	}
	return s.transact(ctx, fn, keys, p)
}

// transact runs fn as a transaction with the options p. At the start it reserves the keys in names and the keys of
// p.Watch, if that is set.
func (s *Store) transact(ctx context.Context, fn TxFunc, names []string, p runner.Options) error {
	if s.target().Remote != nil {
		return s.transactRemotely(ctx, fn, names, p.ReadOnly)
	}
	if log := s.eng.Log(); log.Timing() {
		defer log.Start().Stop(p.Kind())
	}
	keys := make([]engine.Key, 0, 4)
	for _, n := range names {
		keys = append(keys, s.key(n))
	}
	if p.Watch != nil {
		keys = append(keys, p.Watch.Keys()...)
	}
	if call := s.eng.StartCall(); call.Active() {
		defer call.StopKeys(keys)
	}
	all := new(struct { // one allocation for a transaction that runs once
		runner.Transaction
		first txRun
	})
	return all.Update(ctx, s.eng, keys, p, func(ctx context.Context, in *runner.Session) error {
		run := &all.first
		if !all.IsFirst(in) {
			run = new(txRun)
		}
		run.tgt.Engine = s.eng
		run.tgt.Handles = s.target().Handles
		run.tgt.Tx = in
		run.tgt.DB = s.target().DB
		run.tx.keyspace = keyspaceOf(&run.tgt)
		return fn(ctx, &run.tx)
	})
}

// txRun holds the Tx for one run of a transaction's function.
type txRun struct {
	tx  Tx
	tgt command.Target
}

// transactRemotely implements transact for a store opened by package remote.
func (s *Store) transactRemotely(ctx context.Context, fn TxFunc, names []string, readOnly bool) error {
	return runner.WithTxContext(ctx, s.target().Engine, func(inner context.Context) error {
		return s.target().Remote.Transact(ctx, s.remoteTx(inner, fn, names, readOnly))
	})
}

func (s *Store) remoteTx(ctx context.Context, fn TxFunc, names []string, readOnly bool) command.RemoteTx {
	return command.RemoteTx{DB: s.target().DB, Keys: s.keys(names), ReadOnly: readOnly, Func: func(at *command.Target) error {
		at.Owner = s.target()
		return fn(ctx, &Tx{keyspaceOf(at)})
	}}
}

// Select returns a view of the same transaction in which database db is selected. It panics if db is out of range.
//
// Redis: SELECT
func (tx *Tx) Select(db int) *TxView {
	mustExist(tx.target().Engine, db)
	return &TxView{keyspaceOf(tx.target().WithDB(db))}
}

// A TxView is a view of a transaction with another database selected. It is valid as long as the transaction.
type TxView struct{ keyspace }
