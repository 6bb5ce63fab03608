package durable

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// errNotEmpty means that the engine already has keys or function libraries.
var errNotEmpty = errors.New("durable: cannot swap in merged data: the store is not empty")

// Merge reads and verifies a complete snapshot, and then adds its keys to e. See engine.Engine.Merge for keep, done
// and left. If e is empty and not persistent, all keys are added atomically.
func Merge(ctx context.Context, e *engine.Engine, m *Manager, in persist.SnapshotReader, keep bool, done func(keys int)) (left int64, err error) {
	other, err := LoadTemp(ctx, e, in, nil)
	if err != nil {
		return 0, err
	}
	return MergeTemp(ctx, e, m, other, keep, done)
}

// MergeTemp is like Merge, but takes the keys from other, an engine created by LoadTemp or NewTemp. It closes
// other, even on error.
func MergeTemp(ctx context.Context, e *engine.Engine, m *Manager, other *engine.Engine, keep bool, done func(keys int)) (left int64, err error) {
	if m == nil {
		if err = e.SwapDataAt(other, requireEmpty); err != errNotEmpty {
			return 0, err
		}
	}
	left, err = e.Merge(ctx, other, keep, done)
	if err == nil && m != nil && m.LogOn() && m.Policy() == Always {
		err = m.WaitDurable(ctx, e.Position())
	}
	return left, err
}

// requireEmpty is a callback for SwapDataAt that allows the swap only if the engine has no keys and no function
// libraries.
func requireEmpty(tx *engine.Tx) (position int64, err error) {
	for db := range tx.Engine().Databases() {
		if tx.Engine().Len(db) > 0 {
			return 0, errNotEmpty
		}
	}
	if len(tx.Engine().Libraries()) > 0 {
		return 0, errNotEmpty
	}
	return tx.Position() + 1, nil
}
