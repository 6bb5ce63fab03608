package table

import (
	"bytes"
	"context"
	"errors"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

var errNotFound = errorf(store.ErrNoSuchKey, "no record has this key")

// errConflict is returned by a step that finds that a record has changed since it was read.
var errConflict = errors.New("table: internal signal: the record has changed")

// An update is the state of a call that reads, changes and writes one record.
type update struct {
	mayInsert bool
	key       []byte
	conflicts command.Backoff
	turns     *command.ItemTurns // may be nil
	wrote     bool               // the call has changed the record; set only with turns
}

func (u *update) endTurns(ctx context.Context) { u.turns.End(ctx, u.wrote) }

func (u *update) op() string {
	if u.mayInsert {
		return "upsert"
	}
	return "update"
}

// A version is a record as an update has read it.
type version struct {
	value  []byte // valid until the call next reads the record
	exists bool
}

// is reports whether v is the state of a record with the given value, which matters only if the record exists.
func (v version) is(value []byte, exists bool) bool {
	if !exists {
		return !v.exists
	}
	return v.exists && bytes.Equal(v.value, value)
}

// updateRecord implements Update and Upsert. It returns the error of change as it is.
//
// change is user code, so it runs between two steps. The second writes only if the record is still the one that the
// first has read.
func updateRecord[K, V any](ctx context.Context, t *Table[K, V], key K, u update, change func(*V, bool) error) error {
	c := t.handle.begin()
	defer u.endTurns(ctx)
	old, err := c.beginUpdate(ctx, &u, unsafe.Pointer(&key))
	if err != nil {
		return c.finish(u.op(), err)
	}
	for {
		var record V
		var skipped bool
		if old.exists {
			if record, err = decode(t.codec, old.value, &skipped); err != nil {
				return c.finish(u.op(), c.recordError(u.key, err))
			}
		}
		if err := change(&record, old.exists); err != nil {
			c.end()
			return err
		}
		if c.value, err = encode(t.codec, c.value[:0], record); err != nil {
			return c.finish(u.op(), err)
		}

		value := c.keepUnknownFields(c.value, old, skipped)
		current, err := c.commitUpdate(ctx, &u, old, value)
		if err != errConflict {
			return c.finish(u.op(), err)
		}
		if old, err = c.awaitRetry(ctx, &u, current); err != nil {
			return c.finish(u.op(), err)
		}
	}
}

// beginUpdate makes u an update of the record with the key at p, and returns that record.
func (c *call) beginUpdate(ctx context.Context, u *update, p unsafe.Pointer) (version, error) {
	key, err := c.encodeKey(p)
	if err != nil {
		return version{}, err
	}
	u.key = key
	u.turns = c.openTx().RecordTurns(key)
	u.turns.Await(ctx)
	return c.readForUpdate(ctx, key, u.mayInsert)
}

// readForUpdate returns the record with the given key. It fails if there is none, unless mayInsert is set.
func (c *call) readForUpdate(ctx context.Context, key []byte, mayInsert bool) (v version, err error) {
	_, err = c.transact(ctx, 0, checkIntact, func(tx *storage.Tx, _ *schema) error {
		r := tx.Record(key)
		exists := tx.Live(&r)
		if !exists && !mayInsert {
			return errNotFound
		}
		c.copies = append(c.copies[:0], r.Value...)
		v = version{value: c.copies, exists: exists}
		return nil
	})
	return v, err
}

// keepUnknownFields returns the encoded record value, with the fields of old that the record type lacks. skipped is the
// result of decoding old.
func (t *table) keepUnknownFields(value []byte, old version, skipped bool) []byte {
	mayHaveUnknown := skipped || !t.types.layout.IsMsgpack()
	if !old.exists || !mayHaveUnknown {
		return value
	}
	return t.types.current().KeepUnedited(value, old.value, t.recode)
}

// commitUpdate stores value, provided that the record is still old. Otherwise it returns the current record, and
// errConflict.
func (c *call) commitUpdate(ctx context.Context, u *update, old version, value []byte) (current version, err error) {
	values := &c.values
	if err := c.extractAll(value, values); err != nil {
		return version{}, err
	}
	_, err = c.write(ctx, func(tx *storage.Tx, s *schema) error {
		stored := tx.Record(u.key)
		exists := tx.Live(&stored)
		if !exists && !u.mayInsert {
			return errNotFound
		}
		if !old.is(stored.Value, exists) {
			current = version{value: bytes.Clone(stored.Value), exists: exists}
			return errConflict
		}
		changed := storage.Record{Value: value}
		if exists {
			changed.Deadline = stored.Deadline
		}
		return c.put(tx, s, u.key, &stored, &changed, values)
	})
	u.wrote = u.turns != nil && !failed(err) && !old.is(value, true)
	return current, err
}

// awaitRetry waits until an update that has met a conflict may run again, and returns the record on which it must do
// so. current is the record as of the conflict.
func (c *call) awaitRetry(ctx context.Context, u *update, current version) (version, error) {
	// In a transaction there is no other writer, so each run of the function would cause the same conflict.
	if c.inTx() {
		return version{}, errorf(store.ErrChanged, "the function has changed its own record through the table")
	}
	u.turns.Conflict(ctx)
	if err := u.conflicts.Wait(ctx); err != nil {
		return version{}, err
	}
	if u.turns.Await(ctx) { // the previous holders have changed the record again
		return c.readForUpdate(ctx, u.key, u.mayInsert)
	}
	return current, nil
}
