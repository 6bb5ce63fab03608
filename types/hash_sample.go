package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
)

// Random returns a uniformly random field and its value. ok is false if the hash is empty. O(1).
//
// Redis: HRANDFIELD
func (h Hash[F, V]) Random(ctx context.Context) (p Pair[F, V], ok bool, err error) {
	return first(h.sample(ctx, 1))
}

// Sample returns n distinct random fields and their values, or all fields if there are fewer, in unspecified order.
// It returns ErrCount if n is negative. O(n).
//
// Redis: HRANDFIELD with a positive count
func (h Hash[F, V]) Sample(ctx context.Context, n int64) ([]Pair[F, V], error) {
	if n <= 0 {
		return nil, countError(ctx, n)
	}
	return h.sample(ctx, n)
}

// SampleRepeating returns n uniformly random fields and their values, chosen with replacement. It returns ErrCount
// if n is negative or above 16,777,216. O(n).
//
// Redis: HRANDFIELD with a negative count
func (h Hash[F, V]) SampleRepeating(ctx context.Context, n int64) ([]Pair[F, V], error) {
	if n <= 0 || n > command.MaxPicks {
		return nil, countError(ctx, n)
	}
	return h.sample(ctx, -n)
}

func (h Hash[F, V]) sample(ctx context.Context, count int64) ([]Pair[F, V], error) {
	a := command.SampleArgs{Key: h.key(), HasCount: true, Count: count, With: true}
	var r pairDecoder[F, V]
	err := command.Do(ctx, h.tgt, command.HRandField, h.key(), a, func(parts [][]byte) error { return r.take(&h, parts) })
	return r.finish(&h, err)
}
