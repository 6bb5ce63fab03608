package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
)

// Pop removes and returns a uniformly random member. ok is false if the set is empty. A member that cannot be
// decoded is still removed, and Pop returns ErrDecode. O(1).
//
// Redis: SPOP
func (s Set[T]) Pop(ctx context.Context) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](&s.raw)}
	return decode[T](&d, popOne(ctx, &s.raw, command.SPop, &d))
}

// PopN is like Pop for up to n members. It returns ErrCount if n is negative. O(n).
//
// Redis: SPOP with a count
func (s Set[T]) PopN(ctx context.Context, n int64) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&s.raw))
	return d.finish(popMany(ctx, &s.raw, command.SPop, n, d.take))
}

// Random returns a uniformly random member. ok is false if the set is empty. O(1).
//
// Redis: SRANDMEMBER
func (s Set[T]) Random(ctx context.Context) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](&s.raw)}
	return decode[T](&d, srandmemberOne(ctx, &s.raw, &d))
}

func srandmemberOne(ctx context.Context, h *rawHandle, d *decoder) error {
	return command.Do(ctx, h.tgt, command.SRandMember, h.key(), command.SampleArgs{Key: h.key()}, d.takeFirst)
}

// Sample returns n distinct random members, or all members if there are fewer, in unspecified order. It returns
// ErrCount if n is negative. O(n).
//
// Redis: SRANDMEMBER with a positive count
func (s Set[T]) Sample(ctx context.Context, n int64) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&s.raw))
	return d.finish(srandmember(ctx, &s.raw, n, distinct, d.take))
}

// SampleRepeating returns n uniformly random members, chosen with replacement. It returns ErrCount if n is negative
// or above 16,777,216. O(n).
//
// Redis: SRANDMEMBER with a negative count
func (s Set[T]) SampleRepeating(ctx context.Context, n int64) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&s.raw))
	return d.finish(srandmember(ctx, &s.raw, n, repeating, d.take))
}

func srandmember(ctx context.Context, h *rawHandle, n int64, s sampling, take func([][]byte) error) error {
	a, ok, err := s.args(ctx, h, n)
	if !ok {
		return err
	}
	return command.Do(ctx, h.tgt, command.SRandMember, h.key(), a, take)
}
