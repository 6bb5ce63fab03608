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
	defer field.free()
	if err := field.err(); err != nil {
		return err
	}
	if h.tgt.Tx == nil && !h.descriptor().hasFastBytes() { // otherwise Get has tried the fast path
		key := h.keyAt(new(engine.Key))
		key.Elems = h.elemsOf(field.pooled)
		if handled, err := hgetFast(ctx, h, key, field.data, d); handled {
			return h.checkMiss(ctx, engine.Hash, field.pooled, !d.found, err)
		}
	}
	err := command.Do(ctx, h.tgt, command.HGet, h.key(), command.FieldArgs{Key: h.keyFor(field.pooled), Field: field.data}, d.take)
	return h.checkMiss(ctx, engine.Hash, field.pooled, !d.found, err)
}

// GetMany atomically returns the values of the fields, in argument order. O(n).
//
// Redis: HMGET
func (h Hash[F, V]) GetMany(ctx context.Context, fields ...F) ([]Maybe[V], error) {
	d := newMaybeDecoder[V](valueCodecOf[V](&h.raw))
	return d.finish(hmget(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...), d.take))
}

func hmget(ctx context.Context, h *rawHandle, fields *operands, take func([][]byte) error) error {
	defer fields.free()
	if ok, err := fields.ready(ctx); !ok {
		return err
	}
	missed := false
	a := command.FieldsArgs{Key: h.keyFor(fields), Fields: fields.parts}
	err := command.Do(ctx, h.tgt, command.HMGet, h.key(), a, func(values [][]byte) error {
		missed = fields.member != nil && slices.ContainsFunc(values, func(b []byte) bool { return b == nil })
		return take(values)
	})
	return h.checkMiss(ctx, engine.Hash, fields, missed, err)
}

// GetRemove is like GetMany, but also removes the fields. O(n).
//
// Redis: HGETDEL
func (h Hash[F, V]) GetRemove(ctx context.Context, fields ...F) ([]Maybe[V], error) {
	d := newMaybeDecoder[V](valueCodecOf[V](&h.raw))
	return d.finish(hgetdel(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...), d.take))
}

func hgetdel(ctx context.Context, h *rawHandle, fields *operands, take func([][]byte) error) error {
	defer fields.free()
	if ok, err := fields.ready(ctx); !ok {
		return err
	}
	a := command.HFieldsArgs{Key: h.keyFor(fields), Fields: fields.parts}

	// An error after the command would lose the values, so the fields are checked as if they were added.
	return h.addMembers(ctx, engine.Hash, fields, fields.parts, 1, func() error {
		return command.Do(ctx, h.tgt, command.HGetDel, h.key(), a, take)
	})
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
	defer fields.free()
	if ok, err := fields.ready(ctx); !ok {
		return err
	}
	a := command.HGetExArgs{Key: h.keyFor(fields), TTL: e.forGetEx(), Fields: fields.parts}
	return h.addMembers(ctx, engine.Hash, fields, fields.parts, 1, func() error { // as in hgetdel
		return command.Do(ctx, h.tgt, command.HGetEx, h.key(), a, take)
	})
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
	defer field.free()
	if err := field.err(); err != nil {
		return 0, err
	}
	n, err := command.Value(ctx, h.tgt, command.HStrLen, h.key(), command.FieldArgs{Key: h.keyFor(field.pooled), Field: field.data})
	return n, h.checkMiss(ctx, engine.Hash, field.pooled, n == 0, err)
}

// Has reports whether a field exists. O(1).
//
// Redis: HEXISTS
func (h Hash[F, V]) Has(ctx context.Context, field F) (ok bool, err error) {
	return hexists(ctx, &h.raw, encode(lookupCodecOf[F](&h.raw), field))
}

func hexists(ctx context.Context, h *rawHandle, field operand) (bool, error) {
	defer field.free()
	if err := field.err(); err != nil {
		return false, err
	}
	found, err := command.Value(ctx, h.tgt, command.HExists, h.key(), command.FieldArgs{Key: h.keyFor(field.pooled), Field: field.data})
	return found, h.checkMiss(ctx, engine.Hash, field.pooled, !found, err)
}
