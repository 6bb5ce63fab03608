package command

import (
	"context"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// This file lets a handle use the engine's record of the type that has encoded a collection's elements. The record only
// saves work, so the functions leave errors to the commands that follow them. They do nothing for a remote store.

// IsChecked reports whether the key is missing, or its collection needs no check for key.ElemType; see
// [engine.Entry.IsChecked]. O(1).
func IsChecked(ctx context.Context, t *Target, key *engine.Key, kind engine.Kind) (is bool) {
	if t.Remote != nil {
		return false
	}
	if t.Tx == nil {
		if guard, _, ok := t.Engine.Acquire(ctx, key, kind, 0); ok {
			is = guard.IsChecked(key.ElemType)
			guard.Cancel()
			return is
		}
	}
	withEntry(ctx, t, key, func(e *engine.Entry) { is = e == nil || (e.Kind() == kind && e.IsChecked(key.ElemType)) })
	return is
}

// Check calls check, which reads the collection at key without holding a lock. If that reports true, and the collection
// has not changed meanwhile, Check records it as checked for key.ElemType.
func Check(ctx context.Context, t *Target, key *engine.Key, kind engine.Kind, check func() (passed bool)) {
	var number uint32
	withEntry(ctx, t, key, func(e *engine.Entry) {
		if e != nil && e.Kind() == kind {
			number = e.BeginCheck()
		}
	})
	if !check() || number == 0 {
		return
	}
	withEntry(ctx, t, key, func(e *engine.Entry) {
		if e != nil && e.Kind() == kind {
			e.EndCheck(number, key.ElemType)
		}
	})
}

// withEntry calls f with the entry of key, or nil, under the exclusive lock of its stripe.
func withEntry(ctx context.Context, t *Target, key *engine.Key, f func(*engine.Entry)) {
	if t.Remote != nil {
		return
	}
	_ = t.runKey(ctx, runner.ReadOnly, key, func(tx *engine.Tx) error {
		e, err := tx.LookupNoEffects(*key)
		if err == nil {
			f(e)
		}
		return err
	})
}
