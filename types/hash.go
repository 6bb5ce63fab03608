package types

import (
	"context"
	"math"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Hash is a handle for a key that maps fields of type F to values of type V. Each field can have its own TTL. The
// key is deleted when its last field is removed.
type Hash[F, V any] struct{ handle }

func (h *Hash[F, V]) f() *codec[F] { return codecAt(&h.handle, 0, new(codec[F])) }
func (h *Hash[F, V]) v() *codec[V] { return codecAt(&h.handle, 1, new(codec[V])) }

// NewHash returns a handle for the given key in db, which is a store or a transaction.
func NewHash[F, V any](db store.DB, key string) Hash[F, V] {
	return Hash[F, V]{open(db, key, codecBits[F]()|codecBits[V]()<<8)}
}

// NewHashCodec is like NewHash, but uses custom codecs; nil selects the built-in one. Fields are compared by their
// encodings, so the field codec must be deterministic.
func NewHashCodec[F, V any](db store.DB, key string, f Codec[F], v Codec[V]) Hash[F, V] {
	forms, own := [2]uint64{codecBits[F](), codecBits[V]()}, new(codecs)
	if f != nil {
		forms[0], own[0] = uint64(formatCustom), f
	}
	if v != nil {
		forms[1], own[1] = uint64(formatCustom), v
	}
	return Hash[F, V]{open(db, key, forms[0]|forms[1]<<8).withCodecs(own)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (h Hash[F, V]) In(tx store.DB) Hash[F, V] { return Hash[F, V]{h.in(tx)} }

// Set sets the value of a field and reports whether the field is new. It removes the field's TTL. O(1).
//
// Redis: HSET
func (h Hash[F, V]) Set(ctx context.Context, field F, v V) (added bool, err error) {
	call := h.tgt.Engine.StartFastWrite()
	if added, m, handled := h.setFast(ctx, field, v); handled {
		return added, h.finishWrite(ctx, call, m)
	}
	err = encodePair(h.f(), field, h.v(), v, func(parts [][]byte) error {
		n, err := command.Value(ctx, h.tgt, command.HSet, h.key(), command.HSetArgs{Key: h.key(), Pairs: parts})
		added = n > 0
		return err
	})
	return added, err
}

// SetMany sets the values of several fields and returns the number of new fields. It removes the fields' TTLs.
// O(n).
//
// Redis: HSET, HMSET
func (h Hash[F, V]) SetMany(ctx context.Context, pairs ...Pair[F, V]) (added int64, err error) {
	if len(pairs) == 0 {
		return 0, ctx.Err()
	}
	err = encodePairs(h.f(), h.v(), pairs, func(parts [][]byte) error {
		added, err = command.Value(ctx, h.tgt, command.HSet, h.key(), command.HSetArgs{Key: h.key(), Pairs: parts})
		return err
	})
	return added, err
}

// SetIfAbsent sets a field only if it does not exist, and reports whether it did so. O(1).
//
// Redis: HSETNX
func (h Hash[F, V]) SetIfAbsent(ctx context.Context, field F, v V) (written bool, err error) {
	err = encodePair(h.f(), field, h.v(), v, func(parts [][]byte) error {
		a := command.FieldValueArgs{Key: h.key(), Field: parts[0], Value: parts[1]}
		written, err = command.Value(ctx, h.tgt, command.HSetNX, h.key(), a)
		return err
	})
	return written, err
}

// HSetOptions configure Hash.SetWith. The zero value gives the behavior of SetMany.
type HSetOptions struct {
	Expiry Expiry    // the expiration of each field; the default is none
	If     Condition // requires that none, or all, of the fields exist; the default is Always
}

// SetWith sets fields with an expiration and under a condition. It writes all fields or none, and reports whether
// it wrote them. An expiration time in the past deletes the fields. SetWith returns ErrExpiry for an invalid TTL.
// O(n).
//
// Redis: HSETEX
func (h Hash[F, V]) SetWith(ctx context.Context, o HSetOptions, pairs ...Pair[F, V]) (written bool, err error) {
	if len(pairs) == 0 {
		return false, ctx.Err()
	}
	err = encodePairs(h.f(), h.v(), pairs, func(parts [][]byte) error {
		a := command.HSetExArgs{Key: h.key(), Cond: uint8(o.If), TTL: o.Expiry.ttl, Pairs: parts}
		written, err = command.Value(ctx, h.tgt, command.HSetEx, h.key(), a)
		return err
	})
	return written, err
}

// Remove removes fields and returns the number that existed. O(n).
//
// Redis: HDEL
func (h Hash[F, V]) Remove(ctx context.Context, fields ...F) (removed int64, err error) {
	if len(fields) == 0 {
		return 0, ctx.Err()
	}
	call := h.tgt.Engine.StartFastWrite()
	if removed, m, ok := removeFast(ctx, &h.handle, engine.Hash, fields); ok {
		return removed, h.finishWrite(ctx, call, m)
	}
	err = h.f().encodeAll(fields, func(parts [][]byte) error {
		removed, err = command.Value(ctx, h.tgt, command.HDel, h.key(), command.FieldsArgs{Key: h.key(), Fields: parts})
		return err
	})
	return removed, err
}

// Add adds n, which may be negative, to the integer in a field and returns the result. A missing field counts as 0.
// Add returns ErrNotInteger if the field's value is not an integer, and ErrOverflow if the result does not fit in
// an int64. O(1).
//
// Redis: HINCRBY
func (h Hash[F, V]) Add(ctx context.Context, field F, n int64) (sum int64, err error) {
	call := h.tgt.Engine.StartFastWrite()
	if sum, m, handled := h.addFast(ctx, field, n); handled {
		return sum, h.finishWrite(ctx, call, m)
	}
	err = h.f().encode(field, func(b []byte) error {
		sum, err = command.Value(ctx, h.tgt, command.HIncrBy, h.key(), command.HIncrByArgs{Key: h.key(), Field: b, By: n})
		return err
	})
	return sum, err
}

// AddFloat adds x to the number in a field and returns the result. A missing field counts as 0. AddFloat returns
// ErrNotFloat if the field's value is not a number, and ErrInfinite if the result would be infinite or NaN. O(1).
//
// Redis: HINCRBYFLOAT
func (h Hash[F, V]) AddFloat(ctx context.Context, field F, x float64) (sum float64, err error) {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return 0, store.ErrInfinite
	}
	var r decoder[float64]
	floats := codecOf[float64](h.Key())
	err = encodePair(h.f(), field, &floats, x, func(parts [][]byte) error {
		a := command.FieldValueArgs{Key: h.key(), Field: parts[0], Value: parts[1]}
		return command.Do(ctx, h.tgt, command.HIncrByFloat, h.key(), a, func(b []byte) error { return r.take(&floats, b) })
	})
	sum, _, err = r.finish(&floats, err)
	return sum, err
}
