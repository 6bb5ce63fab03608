package types

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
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
	return h.expire(ctx, command.HPExpire, command.MillisOf(d), when, fields)
}

// ExpireFieldsAt sets the expiration time of the fields to t, rounded up to a millisecond, and returns the outcome
// for each. A time in the past deletes the fields. ExpireFieldsAt returns ErrExpiry if t is before 1970 or too
// large to store. O(n).
//
// Redis: HEXPIREAT, HPEXPIREAT
func (h Hash[F, V]) ExpireFieldsAt(ctx context.Context, t time.Time, when store.When, fields ...F) ([]FieldResult, error) {
	return h.expire(ctx, command.HPExpireAt, command.MillisAt(t), when, fields)
}

func (h Hash[F, V]) expire(ctx context.Context, row *command.Def[command.HExpireArgs, []int64], ms int64, when store.When, fields []F) ([]FieldResult, error) {
	return mapFieldReplies(ctx, h.f(), fields, fieldResult, func(parts [][]byte) ([]int64, error) {
		a := command.HExpireArgs{Key: h.key(), Time: ms, When: command.When(when), Fields: parts}
		return command.Value(ctx, h.tgt, row, h.key(), a)
	})
}

// PersistFields removes the TTLs of the fields and returns the outcome for each. O(n).
//
// Redis: HPERSIST
func (h Hash[F, V]) PersistFields(ctx context.Context, fields ...F) ([]FieldResult, error) {
	return queryFields(ctx, h, command.HPersist, fields, fieldResult)
}

// FieldTTL returns the remaining time to live of a field. ok is false if the field does not exist or has no TTL;
// use Has to distinguish the two. O(1).
//
// Redis: HPTTL
func (h Hash[F, V]) FieldTTL(ctx context.Context, field F) (d time.Duration, ok bool, err error) {
	m, _, err := first(h.FieldTTLs(ctx, field))
	return m.V, m.OK, err
}

// FieldTTLs atomically returns the remaining times to live of the fields, in whole milliseconds and in argument
// order. A field that does not exist or has no TTL is not OK. O(n).
//
// Redis: HTTL, HPTTL
func (h Hash[F, V]) FieldTTLs(ctx context.Context, fields ...F) ([]Maybe[time.Duration], error) {
	return queryFields(ctx, h, command.HPTTL, fields, func(code int64) Maybe[time.Duration] {
		if code < 0 {
			return Maybe[time.Duration]{}
		}
		return Maybe[time.Duration]{command.DurationOf(code), true}
	})
}

// FieldExpireTimes returns the expiration times of the fields, in whole milliseconds and in argument order. A field
// that does not exist or has no TTL is not OK. O(n).
//
// Redis: HEXPIRETIME, HPEXPIRETIME
func (h Hash[F, V]) FieldExpireTimes(ctx context.Context, fields ...F) ([]Maybe[time.Time], error) {
	return queryFields(ctx, h, command.HPExpireTime, fields, func(code int64) Maybe[time.Time] {
		if code < 0 {
			return Maybe[time.Time]{}
		}
		return Maybe[time.Time]{time.UnixMilli(code), true}
	})
}

// queryFields runs a hash command that replies with one integer per field, and converts each integer with convert.
func queryFields[F, V, R any](ctx context.Context, h Hash[F, V], row *command.Def[command.HFieldsArgs, []int64], fields []F, convert func(int64) R) ([]R, error) {
	return mapFieldReplies(ctx, h.f(), fields, convert, func(parts [][]byte) ([]int64, error) {
		return command.Value(ctx, h.tgt, row, h.key(), command.HFieldsArgs{Key: h.key(), Fields: parts})
	})
}

// mapFieldReplies encodes the hash fields and passes them to the callback run, which returns one integer reply per
// field. It returns the result of applying convert to each integer.
func mapFieldReplies[F, R any](ctx context.Context, c *codec[F], fields []F, convert func(int64) R, run func(parts [][]byte) ([]int64, error)) (results []R, err error) {
	if len(fields) == 0 {
		return nil, ctx.Err()
	}
	err = c.encodeAll(fields, func(parts [][]byte) error {
		codes, err := run(parts)
		for _, n := range codes {
			results = append(results, convert(n))
		}
		return err
	})
	return results, err
}
