package untyped

import (
	"bytes"
	"context"
	"errors"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
)

// transact runs step atomically. A step that relies on t.Schema must begin with readSchema, or a function that
// calls it. See package storage for the other rules that it must follow.
func (t *Table) transact(ctx context.Context, mode storage.Mode, step func(*storage.Tx) error) error {
	// In this process, a read need not wait for an Update. On a server, Stale would let it use a replica.
	if mode == 0 && t.target.Remote == nil {
		mode = storage.Stale
	}
	tx := storage.NewTx(t.target, t.storage) // one for each step, because a Tx on a server retains its reads
	defer tx.Release()
	err := tx.Do(ctx, mode, step)
	if errors.Is(err, engine.ErrWrongType) {
		return errOtherData
	}
	return err
}

// checkWhole is like checkIntact, but also fails for an unfinished copy.
func (t *Table) checkWhole(tx *storage.Tx) error {
	if err := t.checkIntact(tx); err != nil {
		return err
	}
	if t.Schema.Migration.InProgress() {
		return ErrMigrating
	}
	return nil
}

// checkIntact is like readSchema, but fails if the sorted set is lost.
func (t *Table) checkIntact(tx *storage.Tx) error {
	orderLost, err := t.readSchema(tx)
	if err != nil {
		return err
	}
	if orderLost {
		return errOrderLost
	}
	return nil
}

// readSchema updates t.Schema, and reports whether the sorted set is missing or incomplete.
func (t *Table) readSchema(tx *storage.Tx) (orderLost bool, _ error) {
	raw, state := tx.State()
	switch state {
	case storage.RecordsLost:
		return false, errRecordsLost
	case storage.OtherData:
		return false, errOtherData
	case storage.Absent:
		if !t.isNew() {
			return false, ErrNoTable
		}
		return false, nil
	default:
		return state == storage.OrderLost, t.setSchema(raw)
	}
}

// isNew reports whether t comes from New, and has not been found in the store since.
func (t *Table) isNew() bool { return t.Schema != nil && t.raw == nil }

// setSchema sets t.Schema to the stored schema raw, which it does not retain.
func (t *Table) setSchema(raw []byte) error {
	if bytes.Equal(raw, t.raw) {
		return nil
	}
	s, err := storage.ParseSchema(raw)
	if err == storage.ErrBadSchema {
		return errBadSchema
	}
	if err != nil {
		return err
	}
	if t.Schema != nil && s.Key != t.Schema.Key {
		return asynclog.Errorf("the table has been replaced by one with other keys")
	}
	t.Schema = s
	t.raw = bytes.Clone(raw)
	return nil
}
