package command

import (
	"context"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// This file lets a handle use the engine's record of the type that has encoded a collection's elements. The record only
// saves work, so the functions leave errors to the commands that follow them.

// IsChecked reports whether the key, which must be local, is missing or checked for the type typ; see
// [engine.Elems]. O(1).
func IsChecked(ctx context.Context, t *Target, key engine.Key, kind engine.Kind, typ engine.ElemType) bool {
	key.Elems = &engine.Elems{Type: typ}
	if t.Tx == nil {
		if guard, _, ok := t.Engine.Acquire(ctx, &key, kind, 0); ok {
			guard.Cancel()
			return key.Elems.IsChecked
		}
	}
	withEntry(ctx, t, &key, func(*engine.Tx, *engine.Entry) {})
	return key.Elems.IsChecked
}

// Check calls check, which reads a sample or all elements of the collection at key without holding a lock. If they
// pass, and the collection has not changed meanwhile, Check records that for the type typ.
func Check(
	ctx context.Context, t *Target, key *engine.Key, kind engine.Kind, typ engine.ElemType, check func() (passed, all bool),
) {
	var number uint32
	withEntry(ctx, t, key, func(tx *engine.Tx, e *engine.Entry) {
		if e != nil && e.Kind() == kind {
			number = tx.Unpack(*key).BeginCheck()
		}
	})
	passed, all := check()
	if !passed || number == 0 {
		return
	}
	withEntry(ctx, t, key, func(_ *engine.Tx, e *engine.Entry) {
		if e != nil && e.Kind() == kind {
			e.EndCheck(number, typ, all)
		}
	})
}

// withEntry calls f with the entry of key, or nil, under the exclusive lock of its stripe. It does nothing for a
// remote store.
func withEntry(ctx context.Context, t *Target, key *engine.Key, f func(*engine.Tx, *engine.Entry)) {
	if t.Remote != nil {
		return
	}
	_ = t.runKey(ctx, runner.ReadOnly, key, func(tx *engine.Tx) error {
		e, err := tx.LookupNoEffects(*key)
		if err == nil {
			f(tx, e)
		}
		return err
	})
}
