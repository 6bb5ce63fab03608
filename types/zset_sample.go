package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
)

// Random returns a uniformly random member. ok is false if the set is empty. O(1).
//
// Redis: ZRANDMEMBER
func (z ZSet[T]) Random(ctx context.Context) (m Scored[T], ok bool, err error) {
	return first(z.sample(ctx, 1))
}

// Sample returns n distinct random members, or all members if there are fewer, in unspecified order. It returns
// ErrCount if n is negative. O(n).
//
// Redis: ZRANDMEMBER with a positive count
func (z ZSet[T]) Sample(ctx context.Context, n int64) ([]Scored[T], error) {
	if n <= 0 {
		return nil, countError(ctx, n)
	}
	return z.sample(ctx, n)
}

// SampleRepeating returns n uniformly random members, chosen with replacement. It returns ErrCount if n is negative
// or above 16,777,216. O(n).
//
// Redis: ZRANDMEMBER with a negative count
func (z ZSet[T]) SampleRepeating(ctx context.Context, n int64) ([]Scored[T], error) {
	if n <= 0 || n > command.MaxPicks {
		return nil, countError(ctx, n)
	}
	return z.sample(ctx, -n)
}

func (z ZSet[T]) sample(ctx context.Context, count int64) ([]Scored[T], error) {
	a := command.SampleArgs{Key: z.key(), HasCount: true, Count: count, With: true}
	var r scoredDecoder[T]
	err := command.Do(ctx, z.tgt, command.ZRandMember, z.key(), a, func(s command.Scores) error { return r.take(z.c(), s) })
	return r.members(z.c(), err)
}
