package table

import (
	"bytes"
	"context"
	"slices"
	"weak"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file lets the debug page change a record through the table's types and indexes.

// register lists t among the open tables of its store, without keeping it alive.
func (t *table) register(prefix string) {
	ref := weak.Make(t)
	t.home.Handles.Tables.Add(handles.TableName{DB: t.home.DB, Prefix: prefix, Name: t.name}, func() handles.Table {
		if t := ref.Value(); t != nil {
			return replacer{t}
		}
		return nil
	})
}

// A replacer implements [handles.Table].
type replacer struct{ table *table }

var errRecordChanged = errorf(store.ErrChanged, "the record has changed")

// Schema implements [handles.Table].
func (r replacer) Schema() []byte { return r.table.afterWrite(&r.table.initial.Schema).Encode() }

// Replace implements [handles.Table].
func (r replacer) Replace(ctx context.Context, key, old, value []byte, deadline int64) error {
	c := handle{r.table, r.table.home, nil}.begin()
	defer c.end()
	readUnchanged := func(tx *storage.Tx) (storage.Record, error) {
		stored := tx.Record(key)
		exists := tx.Live(&stored)
		if exists != (old != nil) || (exists && !bytes.Equal(stored.Value, old)) {
			return stored, errRecordChanged
		}
		return stored, nil
	}

	if value == nil {
		_, err := c.transact(ctx, storage.Writes, checkIntact, func(tx *storage.Tx, s *schema) error {
			stored, err := readUnchanged(tx)
			if err == nil && stored.Exists() {
				tx.Delete(key, &stored)
				outdateCopy(tx, s)
			}
			return err
		})
		return err
	}

	if err := c.extractAll(value, &c.values); err != nil {
		return err
	}
	_, err := c.write(ctx, func(tx *storage.Tx, s *schema) error {
		stored, err := readUnchanged(tx)
		if err != nil {
			return err
		}
		changed := storage.Record{Deadline: deadline, Value: value}
		if old != nil {
			changed.Deadline = stored.Deadline
		}
		return c.put(tx, s, key, &stored, &changed, &c.values)
	})
	return err
}

// Normalize implements [handles.Table].
func (r replacer) Normalize(key, old, value []byte) ([]byte, error) {
	t := r.table
	if err := t.checkEdit(old, value); err != nil {
		return nil, errorf(types.ErrDecode, "%v", err)
	}
	if err := t.checkRecord(key, value); err != nil {
		return nil, err
	}
	normal, err := t.recode(value)
	if err != nil {
		return nil, err
	}

	// An unknown field is misspelled, unless another release has stored it. A large type is only partly described.
	var allowed []string
	if old != nil && t.checkRecord(key, old) == nil {
		allowed = t.types.current().Unknown(old)
	}
	for _, path := range t.types.current().Unknown(value) {
		if !slices.Contains(allowed, path) {
			return nil, errorf(types.ErrDecode, "the record type has no field %s", path)
		}
	}
	// Unlike nil, an empty result is a record.
	return append([]byte{}, t.types.current().KeepUnedited(normal, value, t.recode)...), nil
}

// checkEdit applies the checks of the reside command to value, a new version of old. The decoder alone would pad or cut
// an array, and set a missing field to zero. The stored description may lack the latest fields, so it uses its own.
func (t *table) checkEdit(old, value []byte) error {
	checker := (*layout.Description)(nil).Add(t.types.current(), nil).Checker()
	if err := checker.Check(old, value, nil); err != nil {
		return err
	}
	return checker.CheckOmitted(old, value)
}

// Zero implements [handles.Table].
func (r replacer) Zero() []byte {
	empty := []byte("{}")
	if r.table.types.layout.IsMsgpack() {
		empty = msgpack.AppendHeader(nil, 0, true)
	}
	zero, err := r.table.recode(empty)
	if err != nil {
		return nil
	}
	return zero
}
