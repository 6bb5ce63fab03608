package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// Len returns the number of members. O(1).
//
// Redis: ZCARD
func (z ZSet[T]) Len(ctx context.Context) (int64, error) {
	return readLen(ctx, &z.raw, command.ZCard)
}

// Score returns the score of a member. ok is false if the member does not exist. O(1).
//
// Redis: ZSCORE
func (z ZSet[T]) Score(ctx context.Context, member T) (score float64, ok bool, err error) {
	if score, ok, handled, err := zscoreFast(ctx, &z.raw, refTo(&member)); handled {
		return score, ok, err
	}
	return zscore(ctx, &z.raw, encode(lookupCodecOf[T](&z.raw), member))
}

func zscore(ctx context.Context, h *rawHandle, member operand) (score float64, ok bool, err error) {
	r, err := withMember(ctx, h, engine.ZSet, reads, member, func(at *command.Target) (reply.MaybeDouble, int, error) {
		a := command.MemberArgs{Key: h.keyFor(member.pooled), Member: member.name()}
		r, err := command.Value(ctx, at, command.ZScore, h.key(), a)
		return r, countIf(!r.OK), err
	})
	return r.F, r.OK, err
}

// Scores atomically returns the scores of the members, in argument order. O(1) per member.
//
// Redis: ZMSCORE
func (z ZSet[T]) Scores(ctx context.Context, members ...T) (scores []Maybe[float64], err error) {
	return zmscore(ctx, &z.raw, encodeAll(lookupCodecOf[T](&z.raw), members...))
}

func zmscore(ctx context.Context, h *rawHandle, members *operands) ([]Maybe[float64], error) {
	return withMembers(ctx, h, engine.ZSet, reads, members, func(at *command.Target) ([]Maybe[float64], int, error) {
		var scores []Maybe[float64]
		a := command.MembersArgs{Key: h.keyFor(members), Members: members.parts}
		err := command.Do(ctx, at, command.ZMScore, h.key(), a, func(r []reply.MaybeDouble) error {
			scores = convertAll(r, func(s reply.MaybeDouble) Maybe[float64] { return Maybe[float64]{s.F, s.OK} })
			return nil
		})
		return scores, countIf(hasMissing(scores)), err
	})
}

// Rank returns the index of a member in ascending order of score, starting at 0. ok is false if the member does not
// exist. O(log n).
//
// Redis: ZRANK
func (z ZSet[T]) Rank(ctx context.Context, member T) (rank int64, ok bool, err error) {
	r, err := zrank(ctx, &z.raw, command.ZRank, encode(lookupCodecOf[T](&z.raw), member), false)
	return r.Rank, r.OK, err
}

// RevRank returns the index of a member in descending order of score, starting at 0. ok is false if the member does
// not exist. O(log n).
//
// Redis: ZREVRANK
func (z ZSet[T]) RevRank(ctx context.Context, member T) (rank int64, ok bool, err error) {
	r, err := zrank(ctx, &z.raw, command.ZRevRank, encode(lookupCodecOf[T](&z.raw), member), false)
	return r.Rank, r.OK, err
}

// RankScore atomically returns the Rank and the Score of a member. O(log n).
//
// Redis: ZRANK WITHSCORE
func (z ZSet[T]) RankScore(ctx context.Context, member T) (rank int64, score float64, ok bool, err error) {
	r, err := zrank(ctx, &z.raw, command.ZRank, encode(lookupCodecOf[T](&z.raw), member), true)
	return r.Rank, r.Score, r.OK, err
}

// RevRankScore atomically returns the RevRank and the Score of a member. O(log n).
//
// Redis: ZREVRANK WITHSCORE
func (z ZSet[T]) RevRankScore(ctx context.Context, member T) (rank int64, score float64, ok bool, err error) {
	r, err := zrank(ctx, &z.raw, command.ZRevRank, encode(lookupCodecOf[T](&z.raw), member), true)
	return r.Rank, r.Score, r.OK, err
}

func zrank(
	ctx context.Context, h *rawHandle, def *command.Def[command.RankArgs, command.Ranked],
	member operand, withScore bool,
) (command.Ranked, error) {
	return withMember(ctx, h, engine.ZSet, reads, member, func(at *command.Target) (command.Ranked, int, error) {
		a := command.RankArgs{Key: h.keyFor(member.pooled), Member: member.name(), WithScore: withScore}
		r, err := command.Value(ctx, at, def, h.key(), a)
		return r, countIf(!r.OK), err
	})
}
