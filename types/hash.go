package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Hash is a handle for a key that maps fields of type F to values of type V. Each field can have its own TTL. The
// key is deleted when its last field is removed.
type Hash[F, V any] struct{ handle }

// NewHash returns a handle for the given key in db, which is a store or a transaction.
func NewHash[F, V any](db store.DB, key string) Hash[F, V] {
	return Hash[F, V]{openHash(db, key, describe[F](), describe[V]())}
}

func openHash(db store.DB, key string, fields, values descriptor) handle {
	h := open(db, key, fields.asMember())
	h.raw.bits |= uint64(values) << valueCodecShift
	return h
}

// NewHashCodec is like NewHash, but uses custom codecs; nil selects the built-in one. Fields are compared by their
// encodings, so the field codec must be deterministic.
func NewHashCodec[F, V any](db store.DB, key string, f Codec[F], v Codec[V]) Hash[F, V] {
	return Hash[F, V]{openHash(db, key, describeCodec(f), describeCodec(v)).raw.withCodecs(&customCodecs{f, v})}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (h Hash[F, V]) In(tx store.DB) Hash[F, V] { return Hash[F, V]{h.raw.in(tx)} }

// Set sets the value of a field and reports whether the field is new. It removes the field's TTL. O(1).
//
// Redis: HSET
func (h Hash[F, V]) Set(ctx context.Context, field F, v V) (added bool, err error) {
	if added, handled, err := hsetFast(ctx, &h.raw, refTo(&field), refTo(&v)); handled {
		return added, err
	}
	n, err := hset(ctx, &h.raw, encodePairs(&h.raw, Pair[F, V]{field, v}))
	return n > 0, err
}

// SetMany sets the values of several fields and returns the number of new fields. It removes the fields' TTLs.
// O(n).
//
// Redis: HSET, HMSET
func (h Hash[F, V]) SetMany(ctx context.Context, pairs ...Pair[F, V]) (added int64, err error) {
	return hset(ctx, &h.raw, encodePairs(&h.raw, pairs...))
}

func hset(ctx context.Context, h *rawHandle, pairs *operands) (int64, error) {
	return withMembers(ctx, h, engine.Hash, adds|inPairs, pairs, func(at *command.Target) (int64, int, error) {
		a := command.HSetArgs{Key: h.keyFor(pairs), Pairs: pairs.parts}
		added, err := command.Value(ctx, at, command.HSet, h.key(), a)
		return added, 0, err
	})
}

// SetIfAbsent sets a field only if it does not exist, and reports whether it did so. O(1).
//
// Redis: HSETNX
func (h Hash[F, V]) SetIfAbsent(ctx context.Context, field F, v V) (written bool, err error) {
	return hsetnx(ctx, &h.raw, encodePairs(&h.raw, Pair[F, V]{field, v}))
}

func hsetnx(ctx context.Context, h *rawHandle, pair *operands) (bool, error) {
	return withMembers(ctx, h, engine.Hash, adds|inPairs, pair, func(at *command.Target) (bool, int, error) {
		a := command.FieldValueArgs{Key: h.keyFor(pair), Field: pair.parts[0], Value: pair.parts[1]}
		written, err := command.Value(ctx, at, command.HSetNX, h.key(), a)
		return written, 0, err
	})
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
	return hsetex(ctx, &h.raw, o, encodePairs(&h.raw, pairs...))
}

func hsetex(ctx context.Context, h *rawHandle, o HSetOptions, pairs *operands) (bool, error) {
	return withMembers(ctx, h, engine.Hash, adds|inPairs, pairs, func(at *command.Target) (bool, int, error) {
		if o.If > IfPresent {
			return false, 0, errUndefined("Condition")
		}
		a := command.HSetExArgs{Key: h.keyFor(pairs), Cond: uint8(o.If), TTL: o.Expiry.ttl, Pairs: pairs.parts}
		written, err := command.Value(ctx, at, command.HSetEx, h.key(), a)
		return written, 0, err
	})
}

// Remove removes fields and returns the number that existed. O(n).
//
// Redis: HDEL
func (h Hash[F, V]) Remove(ctx context.Context, fields ...F) (removed int64, err error) {
	if len(fields) == 1 {
		if removed, handled, err := removeFast(ctx, &h.raw, engine.Hash, refTo(&fields[0])); handled {
			return removed, err
		}
	}
	return hdel(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...))
}

func hdel(ctx context.Context, h *rawHandle, fields *operands) (int64, error) {
	return withMembers(ctx, h, engine.Hash, removes, fields, func(at *command.Target) (int64, int, error) {
		a := command.FieldsArgs{Key: h.keyFor(fields), Fields: fields.parts}
		removed, err := command.Value(ctx, at, command.HDel, h.key(), a)
		return removed, len(fields.parts) - int(removed), err
	})
}
