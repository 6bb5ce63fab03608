package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
)

// Random returns a uniformly random member. ok is false if the set is empty. O(1).
//
// Redis: ZRANDMEMBER
func (z ZSet[T]) Random(ctx context.Context) (m Scored[T], ok bool, err error) {
	return first(z.Sample(ctx, 1))
}

// Sample returns n distinct random members, or all members if there are fewer, in unspecified order. It returns
// ErrCount if n is negative. O(n).
//
// Redis: ZRANDMEMBER with a positive count
func (z ZSet[T]) Sample(ctx context.Context, n int64) ([]Scored[T], error) {
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(zrandmember(ctx, &z.raw, n, distinct, d.take))
}

// SampleRepeating returns n uniformly random members, chosen with replacement. It returns ErrCount if n is negative
// or above 16,777,216. O(n).
//
// Redis: ZRANDMEMBER with a negative count
func (z ZSet[T]) SampleRepeating(ctx context.Context, n int64) ([]Scored[T], error) {
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(zrandmember(ctx, &z.raw, n, repeating, d.take))
}

func zrandmember(ctx context.Context, h *rawHandle, n int64, s sampling, take func(command.Scores) error) error {
	a, ok, err := s.args(ctx, h, n)
	if !ok {
		return err
	}
	a.With = true
	return command.Do(ctx, h.tgt, command.ZRandMember, h.key(), a, take)
}
