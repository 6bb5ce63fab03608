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
	return command.Value(ctx, z.tgt, command.ZCard, z.key(), command.KeyArgs{Key: z.key()})
}

// Score returns the score of a member. ok is false if the member does not exist. O(1).
//
// Redis: ZSCORE
func (z ZSet[T]) Score(ctx context.Context, member T) (score float64, ok bool, err error) {
	var number [20]byte
	if b, ok := fastBytes(&z.handle, z.format(), member, &number); ok {
		if r, m, ok := command.ScoreFast(ctx, z.tgt.Engine, z.keyAt(new(engine.Key)), 0, b); ok {
			return r.F, r.OK, z.finishRead(ctx, m.Position)
		}
	}
	err = z.c().encode(member, func(b []byte) error {
		r, err := command.Value(ctx, z.tgt, command.ZScore, z.key(), command.MemberArgs{Key: z.key(), Member: b})
		score, ok = r.F, r.OK
		return err
	})
	return score, ok, err
}

// Scores atomically returns the scores of the members, in argument order. O(1) per member.
//
// Redis: ZMSCORE
func (z ZSet[T]) Scores(ctx context.Context, members ...T) (scores []Maybe[float64], err error) {
	if len(members) == 0 {
		return nil, ctx.Err()
	}
	err = z.c().encodeAll(members, func(parts [][]byte) error {
		a := command.MembersArgs{Key: z.key(), Members: parts}
		return command.Do(ctx, z.tgt, command.ZMScore, z.key(), a, func(r []reply.MaybeDouble) error {
			scores = make([]Maybe[float64], len(r))
			for i, s := range r {
				scores[i] = Maybe[float64]{s.F, s.OK}
			}
			return nil
		})
	})
	return scores, err
}

// Rank returns the index of a member in ascending order of score, starting at 0. ok is false if the member does not
// exist. O(log n).
//
// Redis: ZRANK
func (z ZSet[T]) Rank(ctx context.Context, member T) (rank int64, ok bool, err error) {
	r, err := z.rank(ctx, command.ZRank, member, false)
	return r.Rank, r.OK, err
}

// RevRank returns the index of a member in descending order of score, starting at 0. ok is false if the member does
// not exist. O(log n).
//
// Redis: ZREVRANK
func (z ZSet[T]) RevRank(ctx context.Context, member T) (rank int64, ok bool, err error) {
	r, err := z.rank(ctx, command.ZRevRank, member, false)
	return r.Rank, r.OK, err
}

// RankScore atomically returns the Rank and the Score of a member. O(log n).
//
// Redis: ZRANK WITHSCORE
func (z ZSet[T]) RankScore(ctx context.Context, member T) (rank int64, score float64, ok bool, err error) {
	r, err := z.rank(ctx, command.ZRank, member, true)
	return r.Rank, r.Score, r.OK, err
}

// RevRankScore atomically returns the RevRank and the Score of a member. O(log n).
//
// Redis: ZREVRANK WITHSCORE
func (z ZSet[T]) RevRankScore(ctx context.Context, member T) (rank int64, score float64, ok bool, err error) {
	r, err := z.rank(ctx, command.ZRevRank, member, true)
	return r.Rank, r.Score, r.OK, err
}

func (z ZSet[T]) rank(ctx context.Context, row *command.Def[command.RankArgs, command.Ranked], member T, score bool) (r command.Ranked, err error) {
	err = z.c().encode(member, func(b []byte) error {
		r, err = command.Value(ctx, z.tgt, row, z.key(), command.RankArgs{Key: z.key(), Member: b, WithScore: score})
		return err
	})
	return r, err
}
