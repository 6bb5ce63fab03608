package types

import (
	"context"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// Get returns the value of a field. ok is false if the field does not exist. O(1).
//
// Redis: HGET
func (h Hash[F, V]) Get(ctx context.Context, field F) (v V, ok bool, err error) {
	name, fast := h.raw.fastBytes(h.raw.descriptor(), refTo(&field), new(numberBuffer))
	if d := h.raw.valueDescriptor(); fast && d.isPlain() && d.size() == unsafe.Sizeof(v) { // needs no decoder
		var value V
		found, handled, err := hgetPlainFast(ctx, &h.raw, name, unsafe.Pointer(&value))
		if err != nil {
			return v, false, err
		}
		if handled {
			return value, found, nil
		}
		fast = false
	}
	d := decoder{codec: valueCodecOf[V](&h.raw)}
	if fast {
		if handled, err := hgetFast(ctx, &h.raw, h.raw.keyAt(new(engine.Key)), name, &d); handled {
			return decode[V](&d, err)
		}
	}
	return decode[V](&d, hget(ctx, &h.raw, encode(lookupCodecOf[F](&h.raw), field), &d))
}

func hget(ctx context.Context, h *rawHandle, field operand, d *decoder) error {
	_, err := withMember(ctx, h, engine.Hash, reads, field, func(at *command.Target) (any, int, error) {
		key := h.keyFor(field.pooled)
		if at.Tx == nil && !h.descriptor().hasFastBytes() { // otherwise Get has tried the fast path
			if handled, err := hgetFast(ctx, h, &key, field.name(), d); handled {
				return nil, countIf(!d.found), err
			}
		}
		err := command.Do(ctx, at, command.HGet, h.key(), command.FieldArgs{Key: key, Field: field.name()}, d.take)
		return nil, countIf(!d.found), err
	})
	return err
}

// GetMany atomically returns the values of the fields, in argument order. O(n).
//
// Redis: HMGET
func (h Hash[F, V]) GetMany(ctx context.Context, fields ...F) ([]Maybe[V], error) {
	d := newMaybeDecoder[V](valueCodecOf[V](&h.raw))
	return d.finish(hmget(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...), d.take))
}

func hmget(ctx context.Context, h *rawHandle, fields *operands, take func([][]byte) error) error {
	_, err := withMembers(ctx, h, engine.Hash, reads, fields, func(at *command.Target) (any, int, error) {
		missed := false
		a := command.FieldsArgs{Key: h.keyFor(fields), Fields: fields.parts}
		err := command.Do(ctx, at, command.HMGet, h.key(), a, func(values [][]byte) error {
			missed = !h.descriptor().hasOneEncoding() && slices.ContainsFunc(values, func(b []byte) bool { return b == nil })
			return take(values)
		})
		return nil, countIf(missed), err
	})
	return err
}

// GetRemove is like GetMany, but also removes the fields. O(n).
//
// Redis: HGETDEL
func (h Hash[F, V]) GetRemove(ctx context.Context, fields ...F) ([]Maybe[V], error) {
	d := newMaybeDecoder[V](valueCodecOf[V](&h.raw))
	return d.finish(hgetdel(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...), d.take))
}

func hgetdel(ctx context.Context, h *rawHandle, fields *operands, take func([][]byte) error) error {
	_, err := withMembers(ctx, h, engine.Hash, takes|removes, fields, func(at *command.Target) (any, int, error) {
		a := command.HFieldsArgs{Key: h.keyFor(fields), Fields: fields.parts}
		return nil, 0, command.Do(ctx, at, command.HGetDel, h.key(), a, take)
	})
	return err
}

// GetExpire is like GetMany, but also sets the expiration of the fields. The zero Expiry removes their TTLs, and a
// time in the past deletes them. GetExpire returns ErrExpiry for an invalid TTL. O(n).
//
// Redis: HGETEX
func (h Hash[F, V]) GetExpire(ctx context.Context, e Expiry, fields ...F) ([]Maybe[V], error) {
	d := newMaybeDecoder[V](valueCodecOf[V](&h.raw))
	return d.finish(hgetex(ctx, &h.raw, e, encodeAll(lookupCodecOf[F](&h.raw), fields...), d.take))
}

func hgetex(ctx context.Context, h *rawHandle, e Expiry, fields *operands, take func([][]byte) error) error {
	_, err := withMembers(ctx, h, engine.Hash, takes, fields, func(at *command.Target) (any, int, error) {
		a := command.HGetExArgs{Key: h.keyFor(fields), TTL: e.forGetEx(), Fields: fields.parts}
		return nil, 0, command.Do(ctx, at, command.HGetEx, h.key(), a, take)
	})
	return err
}

// Entries returns all fields and their values, in unspecified order. Unlike All, it locks the hash while it copies
// every entry. O(n).
//
// Redis: HGETALL
func (h Hash[F, V]) Entries(ctx context.Context) ([]Pair[F, V], error) {
	d := newPairDecoder[F, V](codecOf[F](&h.raw), valueCodecOf[V](&h.raw))
	return d.finish(readAll(ctx, &h.raw, command.HGetAll, d.take))
}

// Fields returns all fields, in unspecified order. O(n).
//
// Redis: HKEYS
func (h Hash[F, V]) Fields(ctx context.Context) ([]F, error) {
	d := newListDecoder[F](codecOf[F](&h.raw))
	return d.finish(readAll(ctx, &h.raw, command.HKeys, d.take))
}

// Values returns the values of all fields, in unspecified order. O(n).
//
// Redis: HVALS
func (h Hash[F, V]) Values(ctx context.Context) ([]V, error) {
	d := newListDecoder[V](valueCodecOf[V](&h.raw))
	return d.finish(readAll(ctx, &h.raw, command.HVals, d.take))
}

// Len returns the number of fields. O(1), or O(log n) if fields have TTLs.
//
// Redis: HLEN
func (h Hash[F, V]) Len(ctx context.Context) (int64, error) {
	return readLen(ctx, &h.raw, command.HLen)
}

// Size returns the length in bytes of a field's encoded value, or 0 if the field does not exist. O(1).
//
// Redis: HSTRLEN
func (h Hash[F, V]) Size(ctx context.Context, field F) (n int64, err error) {
	return hstrlen(ctx, &h.raw, encode(lookupCodecOf[F](&h.raw), field))
}

func hstrlen(ctx context.Context, h *rawHandle, field operand) (int64, error) {
	return withMember(ctx, h, engine.Hash, reads, field, func(at *command.Target) (int64, int, error) {
		a := command.FieldArgs{Key: h.keyFor(field.pooled), Field: field.name()}
		n, err := command.Value(ctx, at, command.HStrLen, h.key(), a)
		return n, countIf(n == 0), err
	})
}

// Has reports whether a field exists. O(1).
//
// Redis: HEXISTS
func (h Hash[F, V]) Has(ctx context.Context, field F) (ok bool, err error) {
	return hexists(ctx, &h.raw, encode(lookupCodecOf[F](&h.raw), field))
}

func hexists(ctx context.Context, h *rawHandle, field operand) (bool, error) {
	return withMember(ctx, h, engine.Hash, reads, field, func(at *command.Target) (bool, int, error) {
		a := command.FieldArgs{Key: h.keyFor(field.pooled), Field: field.name()}
		found, err := command.Value(ctx, at, command.HExists, h.key(), a)
		return found, countIf(!found), err
	})
}
