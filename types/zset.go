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

func (z *ZSet[T]) c() *codec[T] { return codecAt(&z.handle, 0, new(codec[T])) }

// NewZSet returns a handle for the given key in db, which is a store or a transaction.
func NewZSet[T any](db store.DB, key string) ZSet[T] {
	return ZSet[T]{open(db, key, codecBits[T]())}
}

// NewZSetCodec is like NewZSet, but uses a custom codec. Members are compared by their encodings, so the codec must
// be deterministic.
func NewZSetCodec[T any](db store.DB, key string, c Codec[T]) ZSet[T] {
	return ZSet[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (z ZSet[T]) In(tx store.DB) ZSet[T] { return ZSet[T]{z.in(tx)} }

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
	call := z.tgt.Engine.StartFastWrite()
	if added, m, handled := z.addFast(ctx, member, score); handled {
		return added, z.finishWrite(ctx, call, m)
	}
	n, err := z.AddMany(ctx, Scored[T]{member, score})
	return n > 0, err
}

// AddMany adds members or updates their scores, and returns the number of new members. If a score is NaN, it
// changes nothing and returns ErrNaN. O(log n) per member.
//
// Redis: ZADD
func (z ZSet[T]) AddMany(ctx context.Context, members ...Scored[T]) (added int64, err error) {
	added, _, err = z.add(ctx, AddOptions{}, false, members)
	return added, err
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

func (o AddOptions) args(a command.ZAddArgs) (command.ZAddArgs, error) {
	a.NX, a.XX = o.If == IfAbsent, o.If == IfPresent
	a.GT, a.LT = o.Only == Higher, o.Only == Lower
	if a.NX && (a.GT || a.LT) {
		return a, store.ErrOptions
	}
	return a, nil
}

// AddWith is like AddMany, but with conditions. It returns the numbers of members that were added and whose scores
// changed. It returns ErrOptions if the conditions conflict. O(log n) per member.
//
// Redis: ZADD with NX, XX, GT, LT, CH
func (z ZSet[T]) AddWith(ctx context.Context, o AddOptions, members ...Scored[T]) (added, changed int64, err error) {
	return z.add(ctx, o, true, members)
}

// add implements AddMany and AddWith. If count is true, it also determines the number of members whose score
// changed. That is optional because it takes extra commands on a remote store.
func (z ZSet[T]) add(ctx context.Context, o AddOptions, count bool, members []Scored[T]) (added, changed int64, err error) {
	a, err := o.args(command.ZAddArgs{Key: z.key(), Changed: count})
	switch {
	case err != nil:
		return 0, 0, err
	case len(members) == 0:
		return 0, 0, ctx.Err()
	}
	err = z.c().encodeScored(members, func(list []command.Scored) error {
		a.Members = list
		r, err := command.Value(ctx, z.tgt, command.ZAdd, z.key(), a)
		added, changed = r.Added, r.Updated
		return err
	})
	return added, changed, err
}

// Incr increases the score of a member by the given amount and returns the new score. A missing member is added,
// starting from 0. Incr returns ErrNaN if the result would be NaN. O(log n).
//
// Redis: ZINCRBY
func (z ZSet[T]) Incr(ctx context.Context, member T, by float64) (score float64, err error) {
	if math.IsNaN(by) {
		return 0, store.ErrNaN
	}
	call := z.tgt.Engine.StartFastWrite()
	if score, m, handled := z.incrFast(ctx, member, by); handled {
		return score, z.finishWrite(ctx, call, m)
	}
	err = z.c().encode(member, func(b []byte) error {
		score, err = command.Value(ctx, z.tgt, command.ZIncrBy, z.key(), command.ZIncrByArgs{Key: z.key(), Member: b, By: by})
		return err
	})
	return score, err
}

// IncrWith is like Incr, but with conditions. If they do not hold, it does nothing and ok is false. It returns
// ErrOptions if they conflict. O(log n).
//
// Redis: ZADD INCR with NX, XX, GT, LT
func (z ZSet[T]) IncrWith(ctx context.Context, member T, by float64, o AddOptions) (score float64, ok bool, err error) {
	a, err := o.args(command.ZAddArgs{Key: z.key(), Incr: true})
	if err != nil {
		return 0, false, err
	}
	err = z.c().encodeScored([]Scored[T]{{member, by}}, func(list []command.Scored) error {
		a.Members = list
		r, err := command.Value(ctx, z.tgt, command.ZAdd, z.key(), a)
		score, ok = r.Score, r.Done
		return err
	})
	return score, ok, err
}

// Remove removes members and returns the number that existed. O(log n) per member.
//
// Redis: ZREM
func (z ZSet[T]) Remove(ctx context.Context, members ...T) (removed int64, err error) {
	if len(members) == 0 {
		return 0, ctx.Err()
	}
	call := z.tgt.Engine.StartFastWrite()
	if removed, m, ok := removeFast(ctx, &z.handle, engine.ZSet, members); ok {
		return removed, z.finishWrite(ctx, call, m)
	}
	err = z.c().encodeAll(members, func(parts [][]byte) error {
		removed, err = command.Value(ctx, z.tgt, command.ZRem, z.key(), command.MembersArgs{Key: z.key(), Members: parts})
		return err
	})
	return removed, err
}
