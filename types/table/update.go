package table

import (
	"bytes"
	"context"
	"encoding"
	"errors"
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table/internal/storage"
)

var errNotFound = errorf(store.ErrNoSuchKey, "no record has this key")

// errConflict is returned by a step that finds that a record has changed since it was read.
var errConflict = errors.New("table: internal signal: the record has changed")

// beginUpdate reads the record with the key at p into c.copies.
func (c *call) beginUpdate(ctx context.Context, p unsafe.Pointer) error {
	if err := c.setKey(p); err != nil {
		return err
	}
	return c.run(ctx, 0, func() error {
		old := c.tx.Record(c.key)
		if !c.tx.Live(&old) {
			return errNotFound
		}
		c.copies = append(c.copies[:0], old.Value...)
		return nil
	})
}

// keepUnknownFields adds to c.value the fields of the record in c.copies that the type t lacks. Both have the default
// encoding.
func (c *call) keepUnknownFields(t reflect.Type) error {
	if t.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) {
		return nil
	}
	merged, err := msgpack.KeepUnknownFields(c.value, c.copies, t)
	if err != nil {
		return encodeError(t, err)
	}
	c.value = merged
	return nil
}

// commitUpdate stores c.value, provided that the record is still the one in c.copies. Otherwise it reads the record
// into c.copies again, and reports that the caller must repeat its change.
func (c *call) commitUpdate(ctx context.Context, conflicts *storage.Backoff) (again bool, err error) {
	if err := c.extractAll(c.value, &c.values); err != nil {
		return false, err
	}
	var current []byte
	err = c.write(ctx, func() error {
		old := c.tx.Record(c.key)
		if !c.tx.Live(&old) {
			return errNotFound
		}
		if !bytes.Equal(old.Value, c.copies) {
			current = bytes.Clone(old.Value)
			return errConflict
		}
		return c.put(c.key, &old, &storage.Record{Deadline: old.Deadline, Value: c.value}, &c.values)
	})
	if err != errConflict {
		return false, err
	}

	// In a transaction there is no other writer, so each run of the function would cause the same conflict.
	if c.inTx() {
		return false, errorf(store.ErrChanged, "the function has changed its own record through the table")
	}
	c.copies = current
	err = conflicts.Wait(ctx)
	return err == nil, err
}
