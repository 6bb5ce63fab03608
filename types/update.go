package types

import (
	"bytes"
	"context"
	"fmt"
	"reflect"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/store"
)

// Update atomically changes the value, and keeps the key's TTL. It calls change with a copy of the value, and stores
// the copy unless change returns an error, which Update then returns as it is. If the key does not exist, Update returns
// [store.ErrNoSuchKey]. A remote store reads from the primary, and writes with a Lua script. O(1).
//
// change runs without a lock, and may use the store. If another writer has changed the value meanwhile, it runs again
// on the new one, so it should have no other effects. Calls of Update that conflict take turns. After 30 seconds of
// conflicts, Update returns [store.ErrChanged]. change must not write the value itself, because that is a conflict too;
// in a transaction, Update then returns ErrChanged at once.
//
// With MessagePack or JSON, Update keeps the stored fields that T lacks, such as those of a later release of the
// program, also in nested structs. An element of a slice keeps them only if it is unchanged, and no equal element was
// changed or removed. Update erases a field that T omits with the tag "-". In JSON, a value that is not edited keeps its
// bytes, such as the digits of a large integer in an interface, unless it is in an edited element that has moved or
// whose slice has shrunk.
//
// Redis: GET, SET with IFEQ and KEEPTTL
func (s String[T]) Update(ctx context.Context, change func(v *T) error) error {
	return runUpdate(ctx, &update{handle: s.raw, codec: codecOf[T](&s.raw)}, change)
}

// Update atomically changes the value of a field, as [String.Update] changes that of a key. It keeps the TTLs of the
// field and the key, and returns [store.ErrNoSuchKey] if the field does not exist. Outside a transaction, writes of
// other fields are no conflicts. O(1).
//
// Redis: HGET, HSETEX with KEEPTTL
func (h Hash[F, V]) Update(ctx context.Context, field F, change func(v *V) error) error {
	name := encode(lookupCodecOf[F](&h.raw), field)
	return runUpdate(ctx, &update{handle: h.raw, codec: valueCodecOf[V](&h.raw), inHash: true, field: name}, change)
}

// An update is the state of a call that reads, changes and writes a string, a field of a hash or a Struct.
type update struct {
	handle rawHandle
	codec  codec // of the value
	inHash bool
	field  operand

	old       *operands // its buf holds the stored bytes that the last read has returned
	conflicts command.Backoff
	hasLost   bool // a write has found other bytes than old
	wrote     bool // a write has changed the stored bytes

	// At most one of these is in use.
	remoteTurns *command.ItemTurns
	localTurns  localTurns
}

// runUpdate calls change between a read and a write, which succeeds only if the stored bytes are still the same.
func runUpdate[T any](ctx context.Context, u *update, change func(*T) error) error {
	defer u.end(ctx)
	if err := u.begin(change != nil); err != nil {
		return err
	}
	for {
		// The decoder has its own copy, because change can modify a value that shares memory with it.
		d := decoder{codec: u.codec}
		v, _, err := decode[T](&d, u.read(ctx, &d))
		if err != nil {
			return err
		}
		if err := change(&v); err != nil {
			return err
		}
		written, err := u.write(ctx, encode(u.codec, v), reflect.TypeFor[T](), recode[T])
		if written || err != nil {
			return err
		}
	}
}

// A recoder is an instance of recode.
type recoder func(codec, []byte) ([]byte, error)

// recode decodes stored and encodes the value again.
func recode[T any](c codec, stored []byte) ([]byte, error) {
	v, err := decodeValue[T](c, stored)
	if err != nil {
		return nil, err
	}
	return appendValue(c, nil, v)
}

func (u *update) begin(hasFunc bool) error {
	u.old = newOperands()
	if !hasFunc {
		return fmt.Errorf("%w: the function of Update is nil", store.ErrOptions)
	}
	u.remoteTurns = u.handle.tgt.ItemTurns(u.item)
	return u.field.err()
}

// item returns the data on which u conflicts with other calls.
func (u *update) item() command.Item {
	item := command.KeyItem(u.handle.key())
	if u.inHash {
		item.Low = string(u.field.data)
		item.High = item.Low + "\x00"
	}
	return item
}

func (u *update) end(ctx context.Context) {
	u.localTurns.end()
	u.remoteTurns.End(ctx, u.wrote)
	u.field.free()
	u.old.freeSingle()
}

// read waits until u may run, and copies the stored value to u.old and to d.
func (u *update) read(ctx context.Context, d *decoder) error {
	if err := u.await(ctx); err != nil {
		return err
	}

	h := &u.handle
	take := func(b []byte) error {
		u.old.buf = append(u.old.buf[:0], b...)
		return d.take(b)
	}
	var err error
	if u.inHash {
		u.field.resetName()
		_, err = runMembers(ctx, h, engine.Hash, writes, u.field.pooled, func(at *command.Target) (any, int, error) {
			a := command.FieldArgs{Key: h.keyFor(u.field.pooled), Field: u.field.name()}
			err := command.Do(ctx, at, command.HGetForUpdate, h.key(), a, take)
			return nil, countIf(!d.found), err
		})
	} else {
		err = command.Do(ctx, h.tgt, command.GetForUpdate, h.key(), command.KeyArgs{Key: h.key()}, take)
	}

	if err != nil {
		return err
	}
	return u.checkRead(d.found)
}

// checkRead returns an error unless the function may run on the value that has been read, if found is true.
func (u *update) checkRead(found bool) error {
	h := &u.handle
	switch {
	case !found && u.inHash:
		return noFieldError{truncateKey(h.name())}
	case !found:
		return command.WithKeys(store.ErrNoSuchKey, h.key())
	case u.hasLost && h.tgt.Tx != nil: // there is no other writer, so each run would cause the same conflict
		const format = "%w: the function of Update has written its own value in key %q"
		return fmt.Errorf(format, store.ErrChanged, truncateKey(h.name()))
	}
	return nil
}

// A noFieldError is a store.ErrNoSuchKey whose text does not claim that the whole hash is missing.
type noFieldError struct{ key string }

func (e noFieldError) Error() string {
	return fmt.Sprintf("reside: key %q: field does not exist", e.key)
}
func (e noFieldError) Unwrap() error { return store.ErrNoSuchKey }

// await pauses after a conflict, and waits for a turn if the value is contended.
func (u *update) await(ctx context.Context) error {
	tgt := u.handle.tgt
	if tgt.Tx != nil {
		return nil
	}
	if u.hasLost {
		u.localTurns.release()
		u.remoteTurns.Conflict(ctx)
		if err := u.conflicts.Wait(ctx); err != nil {
			return fmt.Errorf("reside: key %q: update: %w", truncateKey(u.handle.name()), err)
		}
	}
	if tgt.Remote != nil {
		u.remoteTurns.Await(ctx)
		return nil
	}
	return u.localTurns.await(ctx, turnKey{tgt.Engine, tgt.DB, u.handle.name(), unsafeString(u.field.data)}, u.hasLost)
}

// write stores value, an encoded t, if the stored bytes are still those that u has read, and reports whether it did.
func (u *update) write(ctx context.Context, value operand, t reflect.Type, recode recoder) (written bool, err error) {
	defer value.free()
	if err := value.err(); err != nil {
		return false, err
	}
	if l := u.codec.layout(t); l != nil {
		value.data = l.KeepUnedited(value.data, u.old.buf, func(b []byte) ([]byte, error) { return recode(u.codec, b) })
		if err := value.err(); err != nil { // the unknown fields have made it too long
			return false, err
		}
	}

	written, err = u.swap(ctx, value.data)
	u.hasLost = !written
	u.wrote = written && !bytes.Equal(value.data, u.old.buf)
	return written, err
}

// layout returns the layout of the values, which have the type t, or nil if their format has no named fields.
func (c codec) layout(t reflect.Type) *layout.Layout {
	switch c.format() {
	case marshal.Msgpack:
		return layout.For(t, nil)
	case marshal.Custom:
		return layout.For(t, reflect.TypeOf(*c.custom))
	}
	return nil
}

// swap replaces u.old with value, and reports whether it did.
func (u *update) swap(ctx context.Context, value []byte) (bool, error) {
	h := &u.handle
	if u.inHash {
		field := command.FieldValueArgs{Key: h.keyFor(u.field.pooled), Field: u.field.name(), Value: value}
		a := command.HSetIfEqualArgs{FieldValueArgs: field, Match: u.old.buf}
		return command.Value(ctx, h.tgt, command.HSetIfEqual, h.key(), a)
	}

	a := command.SetArgs{Key: h.key(), Value: value, Cond: command.IfEqual, Match: u.old.buf, TTL: KeepTTL().ttl}
	if h.tgt.Tx == nil && h.tgt.Remote == nil {
		call := h.tgt.Engine.StartFastWrite()
		if written, m, ok := command.SetIfFast(ctx, h.tgt.Engine, &a, 0); ok {
			return written, h.finishWrite(ctx, call, m)
		}
	}
	r, err := command.Value(ctx, h.tgt, command.Set, h.key(), a)
	return r.Written, err
}
