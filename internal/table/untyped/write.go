package untyped

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tuple"
)

// maxRecordLen is the size of the largest encoded record, as in package table.
const maxRecordLen = engine.MaxString / 2

// CheckSize returns an error if r is too large for a table.
func CheckSize(r Record) error {
	if len(r.Key) > storage.MaxKeyLen {
		return fmt.Errorf("the key is longer than %d bytes", storage.MaxKeyLen)
	}
	if len(r.Value) > maxRecordLen {
		return errors.New("the record is longer than 256 MiB")
	}
	return nil
}

// Check returns an error if the schema shows that the programs which use t cannot read r, or would ignore a part of it.
// See [layout.Checker.Check] for old, which may not exist, and for isKnown.
func (t *Table) Check(old, r Record, isKnown func(token string) bool) error {
	if !tuple.IsKey(t.Schema.Key, r.Key) {
		return fmt.Errorf("the key is not one of (%s)", KeyType(t.Schema))
	}
	return t.checker.Check(old.Value, r.Value, isKnown)
}

// CheckOmitted returns an error if r lacks a field of old, which may not exist.
func (t *Table) CheckOmitted(old, r Record) error { return t.checker.CheckOmitted(old.Value, r.Value) }

// CheckUnchanged returns an error if r comes from an export, and the stored record old exists and differs from the
// exported one. Writing r would then revert a change.
func (t *Table) CheckUnchanged(old, r Record) error {
	if r.Checksum == "" || !old.Exists() || checksum(t.AppendRecord(nil, old)) == r.Checksum {
		return nil
	}
	return errors.New("the record has changed since the export")
}

// prepareWrite begins a step that changes records. It calls checkWhole, creates a new table, and records the change in
// the mark of a migration.
func (t *Table) prepareWrite(tx *storage.Tx) error {
	if err := t.checkWhole(tx); err != nil {
		return err
	}
	s := t.Schema
	if stored, _ := tx.Header(); stored == nil {
		tx.Mark()
		tx.SetSchema(s.Encode())
	}
	if s.Copy.Started && !s.Copy.Outdated {
		outdated := s.Clone()
		outdated.Copy.Outdated = true
		tx.SetSchema(outdated.Encode())
	}
	return nil
}

// put queues the writes that replace old, which may be missing or expired, by r.
func (t *Table) put(tx *storage.Tx, old, r Record) error {
	if old.Err != nil { // its entries are unknown, and would stay in the indexes
		return old.Err
	}
	stored := storage.Record{Deadline: r.Deadline, Value: r.Value}
	for _, x := range t.Schema.Indexes {
		stored.Entries = stored.Entries.AppendPending(x.Section)
	}
	if old.Exists() {
		tx.Replace(r.Key, &old.Record, &stored)
	} else {
		tx.Insert(r.Key, &stored)
	}
	return nil
}

// Put stores records, whose keys must differ, and raises the counter of generated keys to counter. On a server it may
// take several steps, so an error can leave the first records stored. Each step calls CheckUnchanged.
func (t *Table) Put(ctx context.Context, records []Record, counter int64) error {
	for {
		var n int
		err := t.transact(ctx, storage.Writes|storage.Grows, func(tx *storage.Tx) error {
			if err := t.prepareWrite(tx); err != nil {
				return err
			}
			tx.RaiseCounter(counter)
			n = tx.Fit(len(records))
			for _, r := range records[:n] {
				if err := t.CheckUnchanged(liveRecord(tx, r.Key), r); err != nil {
					return fmt.Errorf("key %s: %w", t.AppendKey(nil, r.Key), err)
				}
				if err := t.put(tx, readRecord(tx, r.Key), r); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil || n == len(records) {
			return err
		}
		records = records[n:]
	}
}

// Update atomically replaces the value of a record by the result of change, and keeps its TTL. change receives a record
// that may not exist. It runs in a step, so it may run several times, and must not retain its argument.
func (t *Table) Update(ctx context.Context, key []byte, change func(old Record) (value []byte, _ error)) error {
	return t.transact(ctx, storage.Writes|storage.Grows, func(tx *storage.Tx) (err error) {
		if err := t.prepareWrite(tx); err != nil {
			return err
		}
		r := liveRecord(tx, key)
		if r.Err != nil {
			return r.Err
		}
		if r.Value, err = change(r); err != nil {
			return err
		}
		return t.put(tx, readRecord(tx, key), r)
	})
}

// ErrNoRecord is returned by Remove for a record that does not exist.
var ErrNoRecord = errors.New("the record does not exist")

// Remove removes the record with the given key, and returns it. It works in a full store.
func (t *Table) Remove(ctx context.Context, key []byte) (removed Record, err error) {
	err = t.transact(ctx, storage.Writes, func(tx *storage.Tx) error {
		if err := t.prepareWrite(tx); err != nil {
			return err
		}
		removed = liveRecord(tx, key).clone()
		if removed.Err != nil {
			return removed.Err
		}
		if !removed.Exists() {
			return ErrNoRecord
		}
		tx.Delete(key, &removed.Record)
		return nil
	})
	return removed, err
}
