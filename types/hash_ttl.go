package types

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A FieldResult is the outcome of changing the TTL of a hash field.
type FieldResult uint8

// The outcomes for a field.
const (
	FieldMissing   FieldResult = iota // the field does not exist
	FieldUnchanged                    // the condition did not hold, or there was no TTL to remove
	FieldChanged                      // the TTL was set or removed
	FieldRemoved                      // the expiration time had passed, so the field was deleted
)

// fieldResult converts the per-field reply code of HEXPIRE or HPERSIST to a FieldResult.
func fieldResult(code int64) FieldResult {
	switch code {
	case command.FieldMissing:
		return FieldMissing
	case command.FieldSet:
		return FieldChanged
	case command.FieldDeleted:
		return FieldRemoved
	}
	return FieldUnchanged
}

// ExpireFields sets the TTL of the fields to d, rounded up to a millisecond, and returns the outcome for each. A d
// of 0 deletes the fields. ExpireFields returns ErrExpiry if d is negative or too large. O(n).
//
// Redis: HEXPIRE, HPEXPIRE
func (h Hash[F, V]) ExpireFields(ctx context.Context, d time.Duration, when store.When, fields ...F) ([]FieldResult, error) {
	return hexpire(ctx, &h.raw, command.HPExpire, command.MillisOf(d), when, encodeAll(lookupCodecOf[F](&h.raw), fields...))
}

// ExpireFieldsAt sets the expiration time of the fields to t, rounded up to a millisecond, and returns the outcome
// for each. A time in the past deletes the fields. ExpireFieldsAt returns ErrExpiry if t is before 1970 or too
// large to store. O(n).
//
// Redis: HEXPIREAT, HPEXPIREAT
func (h Hash[F, V]) ExpireFieldsAt(ctx context.Context, t time.Time, when store.When, fields ...F) ([]FieldResult, error) {
	return hexpire(ctx, &h.raw, command.HPExpireAt, command.MillisAt(t), when, encodeAll(lookupCodecOf[F](&h.raw), fields...))
}

func hexpire(
	ctx context.Context, h *rawHandle, def *command.Def[command.HExpireArgs, []int64],
	ms int64, when store.When, fields *operands,
) ([]FieldResult, error) {
	return withMembers(ctx, h, engine.Hash, writes, fields, func(at *command.Target) ([]FieldResult, int, error) {
		if when > store.IfSooner {
			return nil, 0, errUndefined("When")
		}
		a := command.HExpireArgs{Key: h.keyFor(fields), Time: ms, When: command.When(when), Fields: fields.parts}
		codes, err := command.Value(ctx, at, def, h.key(), a)
		return convertAll(codes, fieldResult), countMissing(codes), err
	})
}

// PersistFields removes the TTLs of the fields and returns the outcome for each. O(n).
//
// Redis: HPERSIST
func (h Hash[F, V]) PersistFields(ctx context.Context, fields ...F) ([]FieldResult, error) {
	return hpersist(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...))
}

func hpersist(ctx context.Context, h *rawHandle, fields *operands) ([]FieldResult, error) {
	codes, err := queryFields(ctx, h, command.HPersist, writes, fields)
	return convertAll(codes, fieldResult), err
}

// FieldTTL returns the remaining time to live of a field, which is at least a millisecond. ok is false if the field
// does not exist or has no TTL; use Has to distinguish the two. O(1).
//
// Redis: HPTTL
func (h Hash[F, V]) FieldTTL(ctx context.Context, field F) (d time.Duration, ok bool, err error) {
	m, _, err := first(h.FieldTTLs(ctx, field))
	return m.V, m.OK, err
}

// FieldTTLs atomically returns the remaining times to live of the fields, in argument order. Each is in whole
// milliseconds, and at least one. A field that does not exist or has no TTL is not OK. O(n).
//
// Redis: HTTL, HPTTL
func (h Hash[F, V]) FieldTTLs(ctx context.Context, fields ...F) ([]Maybe[time.Duration], error) {
	return hpttl(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...))
}

func hpttl(ctx context.Context, h *rawHandle, fields *operands) ([]Maybe[time.Duration], error) {
	codes, err := queryFields(ctx, h, command.HPTTL, reads, fields)
	ttls := convertAll(codes, func(code int64) Maybe[time.Duration] {
		if code < 0 {
			return Maybe[time.Duration]{}
		}
		return Maybe[time.Duration]{command.RemainingTTL(code), true}
	})
	return ttls, err
}

// FieldExpireTimes returns the expiration times of the fields, in whole milliseconds and in argument order. A field
// that does not exist or has no TTL is not OK. O(n).
//
// Redis: HEXPIRETIME, HPEXPIRETIME
func (h Hash[F, V]) FieldExpireTimes(ctx context.Context, fields ...F) ([]Maybe[time.Time], error) {
	return hpexpiretime(ctx, &h.raw, encodeAll(lookupCodecOf[F](&h.raw), fields...))
}

func hpexpiretime(ctx context.Context, h *rawHandle, fields *operands) ([]Maybe[time.Time], error) {
	codes, err := queryFields(ctx, h, command.HPExpireTime, reads, fields)
	times := convertAll(codes, func(code int64) Maybe[time.Time] {
		if code < 0 {
			return Maybe[time.Time]{}
		}
		return Maybe[time.Time]{time.UnixMilli(code), true}
	})
	return times, err
}

// queryFields runs a hash command that replies with one integer per field.
func queryFields(
	ctx context.Context, h *rawHandle, def *command.Def[command.HFieldsArgs, []int64], use memberUse, fields *operands,
) ([]int64, error) {
	return withMembers(ctx, h, engine.Hash, use, fields, func(at *command.Target) ([]int64, int, error) {
		a := command.HFieldsArgs{Key: h.keyFor(fields), Fields: fields.parts}
		codes, err := command.Value(ctx, at, def, h.key(), a)
		return codes, countMissing(codes), err
	})
}

// countMissing returns the number of missing fields in a reply that has one integer per field.
func countMissing(codes []int64) (n int) {
	for _, code := range codes {
		if code == command.FieldMissing {
			n++
		}
	}
	return n
}
