package durable

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// errNotEmpty: there are keys already.
var errNotEmpty = errors.New("durable: the engine is not empty")

// Merge adds the keys of a snapshot to those that an engine has, when all of it was read
// and found whole: see engine.Merge. An engine in memory only that has no keys gets all of
// them in one moment.
func Merge(ctx context.Context, e *engine.Engine, m *Manager, in persist.SnapshotReader, keep bool, done func(keys int)) (left int64, err error) {
	other, err := LoadTemp(ctx, e, in, nil)
	if err != nil {
		return 0, err
	}
	return MergeTemp(ctx, e, m, other, keep, done)
}

// MergeTemp is Merge of a content that an engine made by LoadTemp or Sibling has. That
// one is closed, on error too.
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

// requireEmpty lets an engine without keys be filled.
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
