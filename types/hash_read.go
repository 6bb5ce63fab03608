package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
)

// Get returns the value of a field. ok is false if the field does not exist. O(1).
//
// Redis: HGET
func (h Hash[F, V]) Get(ctx context.Context, field F) (v V, ok bool, err error) {
	var number [20]byte
	f, tried := fastBytes(&h.handle, h.format(), field, &number)
	if tried {
		if v, ok, handled, err := h.getFast(ctx, f); handled {
			return v, ok, err
		}
	}
	return h.get(ctx, field, !tried && h.tgt.Tx == nil)
}

// get encodes field and runs HGET. If fast is set, it tries the fast path first.
func (h *Hash[F, V]) get(ctx context.Context, field F, fast bool) (v V, ok bool, err error) {
	err = h.f().encode(field, func(b []byte) error {
		if fast {
			if v, ok, fast, err = h.getFast(ctx, b); fast {
				return err
			}
		}
		var r decoder[V]
		a := command.FieldArgs{Key: h.key(), Field: b}
		err = command.Do(ctx, h.tgt, command.HGet, h.key(), a, func(b []byte) error { return r.take(h.v(), b) })
		v, ok, err = r.finish(h.v(), err)
		return err
	})
	return v, ok, err
}

// GetMany atomically returns the values of the fields, in argument order. O(n).
//
// Redis: HMGET
func (h Hash[F, V]) GetMany(ctx context.Context, fields ...F) ([]Maybe[V], error) {
	return h.getMany(ctx, fields, func(parts [][]byte, take func([][]byte) error) error {
		return command.Do(ctx, h.tgt, command.HMGet, h.key(), command.FieldsArgs{Key: h.key(), Fields: parts}, take)
	})
}

// GetRemove is like GetMany, but also removes the fields. O(n).
//
// Redis: HGETDEL
func (h Hash[F, V]) GetRemove(ctx context.Context, fields ...F) ([]Maybe[V], error) {
	return h.getMany(ctx, fields, func(parts [][]byte, take func([][]byte) error) error {
		return command.Do(ctx, h.tgt, command.HGetDel, h.key(), command.HFieldsArgs{Key: h.key(), Fields: parts}, take)
	})
}

// GetExpire is like GetMany, but also sets the expiration of the fields. The zero Expiry removes their TTLs, and a
// time in the past deletes them. GetExpire returns ErrExpiry for an invalid TTL. O(n).
//
// Redis: HGETEX
func (h Hash[F, V]) GetExpire(ctx context.Context, e Expiry, fields ...F) ([]Maybe[V], error) {
	return h.getMany(ctx, fields, func(parts [][]byte, take func([][]byte) error) error {
		a := command.HGetExArgs{Key: h.key(), TTL: e.forGetEx(), Fields: parts}
		return command.Do(ctx, h.tgt, command.HGetEx, h.key(), a, take)
	})
}

// getMany implements the methods that return the values of several hash fields. It passes the encoded fields to the
// callback run, which must execute the command and hand the raw values to its own callback, take. getMany returns
// those values decoded.
func (h Hash[F, V]) getMany(ctx context.Context, fields []F, run func(parts [][]byte, take func([][]byte) error) error) ([]Maybe[V], error) {
	if len(fields) == 0 {
		return nil, ctx.Err()
	}
	var r listDecoder[V]
	err := h.f().encodeAll(fields, func(parts [][]byte) error {
		return run(parts, func(values [][]byte) error { return r.take(h.v(), values) })
	})
	return r.maybes(h.v(), err)
}

// Entries returns all fields and their values, in unspecified order. Unlike All, it locks the hash while it copies
// every entry. O(n).
//
// Redis: HGETALL
func (h Hash[F, V]) Entries(ctx context.Context) ([]Pair[F, V], error) {
	var r pairDecoder[F, V]
	err := command.Do(ctx, h.tgt, command.HGetAll, h.key(), command.KeyArgs{Key: h.key()}, func(parts [][]byte) error { return r.take(&h, parts) })
	return r.finish(&h, err)
}

// Fields returns all fields, in unspecified order. O(n).
//
// Redis: HKEYS
func (h Hash[F, V]) Fields(ctx context.Context) ([]F, error) {
	return fieldsOrValues(ctx, h.handle, h.f(), command.HKeys)
}

// Values returns the values of all fields, in unspecified order. O(n).
//
// Redis: HVALS
func (h Hash[F, V]) Values(ctx context.Context) ([]V, error) {
	return fieldsOrValues(ctx, h.handle, h.v(), command.HVals)
}

func fieldsOrValues[T any](ctx context.Context, h handle, c *codec[T], row *command.Def[command.KeyArgs, [][]byte]) ([]T, error) {
	var r listDecoder[T]
	err := command.Do(ctx, h.tgt, row, h.key(), command.KeyArgs{Key: h.key()}, func(parts [][]byte) error { return r.take(c, parts) })
	return r.values(c, err)
}

// Len returns the number of fields. O(1).
//
// Redis: HLEN
func (h Hash[F, V]) Len(ctx context.Context) (int64, error) {
	return command.Value(ctx, h.tgt, command.HLen, h.key(), command.KeyArgs{Key: h.key()})
}

// Size returns the length in bytes of a field's encoded value, or 0 if the field does not exist. O(1).
//
// Redis: HSTRLEN
func (h Hash[F, V]) Size(ctx context.Context, field F) (n int64, err error) {
	err = h.f().encode(field, func(b []byte) error {
		n, err = command.Value(ctx, h.tgt, command.HStrLen, h.key(), command.FieldArgs{Key: h.key(), Field: b})
		return err
	})
	return n, err
}

// Has reports whether a field exists. O(1).
//
// Redis: HEXISTS
func (h Hash[F, V]) Has(ctx context.Context, field F) (ok bool, err error) {
	err = h.f().encode(field, func(b []byte) error {
		ok, err = command.Value(ctx, h.tgt, command.HExists, h.key(), command.FieldArgs{Key: h.key(), Field: b})
		return err
	})
	return ok, err
}
