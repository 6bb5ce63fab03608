package types

import (
	"context"
	"math"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A ZRange selects a range of a sorted set and the order in which it is read. ByRank, ByScore and ByMember create
// one:
//
//	types.ByRank(0, 9).Reverse()                // the ten highest
//	types.ByScore(types.Incl(1), types.Excl(5)) // 1 <= score < 5
//	types.ByScore(types.Incl(1), types.MaxScore()).Limit(20, 10)
//	types.ByMember(types.InclMember("a"), types.ExclMember("c"))
type ZRange interface {
	fill(a *command.ZRangeArgs) error
}

// fill writes the range r into the command arguments a. It switches on the concrete types instead of calling
// through the interface, so that neither r nor a escapes to the heap.
func fill(r ZRange, a *command.ZRangeArgs) error {
	switch r := r.(type) {
	case RankRange:
		return r.fill(a)
	case BoundRange:
		return r.fill(a)
	case LimitedRange:
		return r.fill(a)
	}
	panic("types: a ZRange must be created by ByRank, ByScore or ByMember")
}

// A ZInterval is a ZRange without a limit, which ZSet.RemoveRange accepts.
type ZInterval interface {
	ZRange
	removeCommand() *command.Def[command.ZRangeArgs, int64]
}

// A RankRange is a ZRange of ranks. ByRank creates one.
type RankRange struct {
	first, last int64
	reverse     bool
}

// ByRank selects the members with ranks from first to last, inclusive. Rank 0 has the lowest score. Negative ranks
// count from the end: -1 is the last member.
func ByRank(first, last int64) RankRange { return RankRange{first: first, last: last} }

// Reverse returns the range with the opposite direction. In a reversed range, ranks count from the highest score,
// and members are read in descending order.
func (r RankRange) Reverse() RankRange {
	r.reverse = !r.reverse
	return r
}

func (r RankRange) fill(a *command.ZRangeArgs) error {
	a.Rev = r.reverse
	a.SetRanks(r.first, r.last)
	return nil
}

func (r RankRange) removeCommand() *command.Def[command.ZRangeArgs, int64] {
	return command.ZRemRangeByRank
}

// A BoundRange is a ZRange between two bounds. ByScore and ByMember create one.
type BoundRange struct {
	by      command.RangeBy
	score   [2]command.ScoreBound
	member  [2]MemberBound
	reverse bool
}

// A Bound is the lower or upper limit of a range of scores.
type Bound struct{ bound command.ScoreBound }

// Incl returns an inclusive bound. The score may be infinite.
func Incl(score float64) Bound { return Bound{command.ScoreBound{F: score}} }

// Excl returns an exclusive bound.
func Excl(score float64) Bound { return Bound{command.ScoreBound{F: score, Open: true}} }

// MinScore returns the lower bound that includes every score.
func MinScore() Bound { return Incl(math.Inf(-1)) }

// MaxScore returns the upper bound that includes every score.
func MaxScore() Bound { return Incl(math.Inf(1)) }

// ByScore selects the members with scores between lo and hi. lo is the lower bound even if the range is reversed. A
// call with a NaN bound returns ErrNaN.
func ByScore(lo, hi Bound) BoundRange {
	return BoundRange{by: command.ByScore, score: [2]command.ScoreBound{lo.bound, hi.bound}}
}

// A MemberBound is the lower or upper limit of a lexicographic range. It is compared with the encodings of the
// members, and need not be a member itself.
type MemberBound struct {
	bound string
	open  bool
	inf   int
}

// InclMember returns an inclusive lexicographic bound.
func InclMember(member string) MemberBound { return MemberBound{bound: member} }

// ExclMember returns an exclusive lexicographic bound.
func ExclMember(member string) MemberBound { return MemberBound{bound: member, open: true} }

// MinMember returns the lower bound that includes every member.
func MinMember() MemberBound { return MemberBound{inf: -1} }

// MaxMember returns the upper bound that includes every member.
func MaxMember() MemberBound { return MemberBound{inf: 1} }

func (b MemberBound) lex() command.LexBound {
	return command.LexBound{B: []byte(b.bound), Open: b.open, Inf: b.inf}
}

// ByMember selects the members whose encodings are lexicographically between lo and hi. All members of the set must
// have the same score; otherwise the result is unspecified. lo is the lower bound even if the range is reversed.
func ByMember(lo, hi MemberBound) BoundRange {
	return BoundRange{by: command.ByLex, member: [2]MemberBound{lo, hi}}
}

// Reverse returns the range with the opposite direction. A reversed range is read in descending order.
func (r BoundRange) Reverse() BoundRange {
	r.reverse = !r.reverse
	return r
}

// Limit skips the first offset members of the range and selects the next count, or all the rest if count is
// negative. A negative offset selects nothing. Skipping costs nothing per member.
func (r BoundRange) Limit(offset, count int64) LimitedRange {
	return LimitedRange{r, offset, count}
}

func (r BoundRange) fill(a *command.ZRangeArgs) error {
	a.Rev = r.reverse
	if r.by == command.ByLex {
		a.SetLex(r.member[0].lex(), r.member[1].lex())
		return nil
	}
	if math.IsNaN(r.score[0].F) || math.IsNaN(r.score[1].F) {
		return store.ErrNaN
	}
	a.SetScores(r.score[0], r.score[1])
	return nil
}

func (r BoundRange) removeCommand() *command.Def[command.ZRangeArgs, int64] {
	if r.by == command.ByLex {
		return command.ZRemRangeByLex
	}
	return command.ZRemRangeByScore
}

// A LimitedRange is a BoundRange with an offset and a count. BoundRange.Limit creates one.
type LimitedRange struct {
	in            BoundRange
	offset, count int64
}

func (r LimitedRange) fill(a *command.ZRangeArgs) error {
	a.HasLimit = true
	a.Offset = r.offset
	a.Count = r.count
	return r.in.fill(a)
}

// Range returns the members of a range, in the range's order. O(log n), plus O(1) per member returned.
//
// Redis: ZRANGE, ZREVRANGE, ZRANGEBYSCORE, ZREVRANGEBYSCORE, ZRANGEBYLEX, ZREVRANGEBYLEX
func (z ZSet[T]) Range(ctx context.Context, r ZRange) ([]Scored[T], error) {
	a := command.ZRangeArgs{Key: z.raw.key(), WithScores: true}
	if err := fill(r, &a); err != nil {
		return nil, err
	}
	if list, handled, err := zrangeFast[T](ctx, &z.raw, &a); handled {
		return list, err
	}
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(zrange(ctx, &z.raw, &a, d.take))
}

func zrange(ctx context.Context, h *rawHandle, a *command.ZRangeArgs, take func(command.Scores) error) error {
	return command.Do(ctx, h.tgt, command.ZRange, h.key(), *a, take)
}

// Count returns the number of members within a range created by ByScore or ByMember. O(log n).
//
// Redis: ZCOUNT, ZLEXCOUNT
func (z ZSet[T]) Count(ctx context.Context, r BoundRange) (int64, error) {
	return zcount(ctx, &z.raw, r)
}

func zcount(ctx context.Context, h *rawHandle, r BoundRange) (int64, error) {
	a := command.ZRangeArgs{Key: h.key()}
	if err := fill(r, &a); err != nil {
		return 0, err
	}
	def := command.ZCount
	if r.by == command.ByLex {
		def = command.ZLexCount
	}
	return command.Value(ctx, h.tgt, def, h.key(), a)
}

// RemoveRange removes the members of a range and returns their number. O(log n) per member.
//
// Redis: ZREMRANGEBYRANK, ZREMRANGEBYSCORE, ZREMRANGEBYLEX
func (z ZSet[T]) RemoveRange(ctx context.Context, r ZInterval) (int64, error) {
	return zremrange(ctx, &z.raw, r)
}

func zremrange(ctx context.Context, h *rawHandle, r ZInterval) (int64, error) {
	a := command.ZRangeArgs{Key: h.key()}
	if err := fill(r, &a); err != nil {
		return 0, err
	}
	return command.Value(ctx, h.tgt, r.removeCommand(), h.key(), a)
}

// StoreRange stores a range of src at the receiver's key, overwriting any value there, and returns the number of
// members. If the range is empty, the key is deleted. O(log n), plus O(log m) for each of the m members stored.
//
// Redis: ZRANGESTORE
func (z ZSet[T]) StoreRange(ctx context.Context, src ZSet[T], r ZRange) (int64, error) {
	return zrangestore(ctx, &z.raw, &src.raw, r)
}

func zrangestore(ctx context.Context, h *rawHandle, src *rawHandle, r ZRange) (int64, error) {
	a := command.ZRangeArgs{Dst: h.key(), Key: src.key()}
	if err := fill(r, &a); err != nil {
		return 0, err
	}
	return command.ValueKeys(ctx, h.tgt.With(src.tgt), command.ZRangeStore, []engine.Key{h.key(), src.key()}, a)
}
