package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
)

// Random returns a uniformly random field and its value. ok is false if the hash is empty. O(1), but O(n) while
// nearly all fields have expired and have not been deleted yet.
//
// Redis: HRANDFIELD
func (h Hash[F, V]) Random(ctx context.Context) (p Pair[F, V], ok bool, err error) {
	return first(h.Sample(ctx, 1))
}

// Sample returns n distinct random fields and their values, or all fields if there are fewer, in unspecified order.
// It returns ErrCount if n is negative. O(n), with the same exception as Random.
//
// Redis: HRANDFIELD with a positive count
func (h Hash[F, V]) Sample(ctx context.Context, n int64) ([]Pair[F, V], error) {
	d := newPairDecoder[F, V](codecOf[F](&h.raw), valueCodecOf[V](&h.raw))
	return d.finish(hrandfield(ctx, &h.raw, n, distinct, d.take))
}

// SampleRepeating returns n uniformly random fields and their values, chosen with replacement. It returns ErrCount
// if n is negative or above 16,777,216. O(n).
//
// Redis: HRANDFIELD with a negative count
func (h Hash[F, V]) SampleRepeating(ctx context.Context, n int64) ([]Pair[F, V], error) {
	d := newPairDecoder[F, V](codecOf[F](&h.raw), valueCodecOf[V](&h.raw))
	return d.finish(hrandfield(ctx, &h.raw, n, repeating, d.take))
}

func hrandfield(ctx context.Context, h *rawHandle, n int64, s sampling, take func([][]byte) error) error {
	a, ok, err := s.args(ctx, h, n)
	if !ok {
		return err
	}
	a.With = true
	return command.Do(ctx, h.tgt, command.HRandField, h.key(), a, take)
}
