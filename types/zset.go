package types

import (
	"context"
	"math"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A ZSet is a handle for a key that holds a sorted set: distinct members of type T, ordered by a floating-point
// score. Members with equal scores are ordered by their encodings. The key is deleted when its last member is
// removed.
type ZSet[T any] struct{ handle }

// NewZSet returns a handle for the given key in db, which is a store or a transaction.
func NewZSet[T any](db store.DB, key string) ZSet[T] {
	return ZSet[T]{open(db, key, describe[T]().asMember())}
}

// NewZSetCodec is like NewZSet, but uses a custom codec. Members are compared by their encodings, so the codec must
// be deterministic.
func NewZSetCodec[T any](db store.DB, key string, c Codec[T]) ZSet[T] {
	return ZSet[T]{openDescribed(db, key, describeCodec(c).asMember(), c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (z ZSet[T]) In(tx store.DB) ZSet[T] { return ZSet[T]{z.raw.in(tx)} }

// A Scored is a member of a sorted set, with its score.
type Scored[T any] struct {
	Member T       // the decoded member
	Score  float64 // must not be NaN
}

// Add adds a member or updates its score, and reports whether the member is new. It returns ErrNaN if score is NaN.
// O(log n).
//
// Redis: ZADD
func (z ZSet[T]) Add(ctx context.Context, member T, score float64) (added bool, err error) {
	if added, handled, err := zaddFast(ctx, &z.raw, refTo(&member), score); handled {
		return added, err
	}
	n, err := z.AddMany(ctx, Scored[T]{member, score})
	return n > 0, err
}

// AddMany adds members or updates their scores, and returns the number of new members. If a score is NaN, it
// changes nothing and returns ErrNaN. O(log n) per member.
//
// Redis: ZADD
func (z ZSet[T]) AddMany(ctx context.Context, members ...Scored[T]) (added int64, err error) {
	// Changed is not set, because counting the changed scores takes extra commands on a remote store.
	r, err := zadd(ctx, &z.raw, &command.ZAddArgs{}, AddOptions{}, encodeScored(codecOf[T](&z.raw), members...))
	return r.Added, err
}

// A ScoreRule restricts the new score of an existing member.
type ScoreRule uint8

// The rules for updating a score. They do not prevent adding new members.
const (
	AnyScore ScoreRule = iota // any new score
	Higher                    // only a greater score (Redis: GT)
	Lower                     // only a lesser score (Redis: LT)
)

// AddOptions configure ZSet.AddWith. The zero value gives the behavior of AddMany.
type AddOptions struct {
	If   Condition // restricts the call to new or to existing members; the default is Always
	Only ScoreRule // restricts updates, and conflicts with IfAbsent; the default is AnyScore
}

// AddWith is like AddMany, but with conditions. It returns the numbers of members that were added and whose scores
// changed. It returns ErrOptions if the conditions conflict. O(log n) per member.
//
// Redis: ZADD with NX, XX, GT, LT, CH
func (z ZSet[T]) AddWith(ctx context.Context, o AddOptions, members ...Scored[T]) (added, changed int64, err error) {
	r, err := zadd(ctx, &z.raw, &command.ZAddArgs{Changed: true}, o, encodeScored(codecOf[T](&z.raw), members...))
	return r.Added, r.Updated, err
}

// zadd completes a with the key, the options and the members, and runs ZADD.
func zadd(
	ctx context.Context, h *rawHandle, a *command.ZAddArgs, o AddOptions, members *operands,
) (command.ZAddResult, error) {
	a.NX, a.XX = o.If == IfAbsent, o.If == IfPresent
	a.GT, a.LT = o.Only == Higher, o.Only == Lower
	if a.NX && (a.GT || a.LT) {
		members.err = store.ErrOptions
	}
	return withMembers(ctx, h, engine.ZSet, adds, members, func(at *command.Target) (command.ZAddResult, int, error) {
		a.Key = h.keyFor(members)
		a.Members = members.scored
		r, err := command.Value(ctx, at, command.ZAdd, h.key(), *a)
		return r, 0, err
	})
}

// Incr increases the score of a member by the given amount and returns the new score. A missing member is added,
// starting from 0. Incr returns ErrNaN if the result would be NaN. O(log n).
//
// Redis: ZINCRBY
func (z ZSet[T]) Incr(ctx context.Context, member T, by float64) (score float64, err error) {
	if score, handled, err := zincrbyFast(ctx, &z.raw, refTo(&member), by); handled {
		return score, err
	}
	return zincrby(ctx, &z.raw, encode(codecOf[T](&z.raw), member), by)
}

func zincrby(ctx context.Context, h *rawHandle, member operand, by float64) (float64, error) {
	if math.IsNaN(by) {
		member.free()
		return 0, store.ErrNaN
	}
	return withMember(ctx, h, engine.ZSet, adds, member, func(at *command.Target) (float64, int, error) {
		a := command.ZIncrByArgs{Key: h.keyFor(member.pooled), Member: member.name(), By: by}
		score, err := command.Value(ctx, at, command.ZIncrBy, h.key(), a)
		return score, 0, err
	})
}

// IncrWith is like Incr, but with conditions. If they do not hold, it does nothing and ok is false. It returns
// ErrOptions if they conflict. O(log n).
//
// Redis: ZADD INCR with NX, XX, GT, LT
func (z ZSet[T]) IncrWith(ctx context.Context, member T, by float64, o AddOptions) (score float64, ok bool, err error) {
	r, err := zadd(ctx, &z.raw, &command.ZAddArgs{Incr: true}, o, encodeScored(codecOf[T](&z.raw), Scored[T]{member, by}))
	return r.Score, r.Done, err
}

// Remove removes members and returns the number that existed. O(log n) per member.
//
// Redis: ZREM
func (z ZSet[T]) Remove(ctx context.Context, members ...T) (removed int64, err error) {
	if len(members) == 1 {
		if removed, handled, err := removeFast(ctx, &z.raw, engine.ZSet, refTo(&members[0])); handled {
			return removed, err
		}
	}
	return removeMembers(ctx, &z.raw, command.ZRem, engine.ZSet, encodeAll(lookupCodecOf[T](&z.raw), members...))
}
