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
	var r decoder[T]
	err = command.Do(ctx, s.tgt, command.SPop, s.key(), command.PopArgs{Key: s.key()}, func(ms [][]byte) error { return r.takeFirst(s.c(), ms) })
	return r.finish(s.c(), err)
}

// PopN is like Pop for up to n members. It returns ErrCount if n is negative. O(n).
//
// Redis: SPOP with a count
func (s Set[T]) PopN(ctx context.Context, n int64) ([]T, error) {
	if n <= 0 {
		return nil, countError(ctx, n)
	}
	var r listDecoder[T]
	a := command.PopArgs{Key: s.key(), HasCount: true, Count: n}
	err := command.Do(ctx, s.tgt, command.SPop, s.key(), a, func(ms [][]byte) error { return r.take(s.c(), ms) })
	return r.values(s.c(), err)
}

// Random returns a uniformly random member. ok is false if the set is empty. O(1).
//
// Redis: SRANDMEMBER
func (s Set[T]) Random(ctx context.Context) (v T, ok bool, err error) {
	var r decoder[T]
	err = command.Do(ctx, s.tgt, command.SRandMember, s.key(), command.SampleArgs{Key: s.key()}, func(ms [][]byte) error { return r.takeFirst(s.c(), ms) })
	return r.finish(s.c(), err)
}

// Sample returns n distinct random members, or all members if there are fewer, in unspecified order. It returns
// ErrCount if n is negative. O(n).
//
// Redis: SRANDMEMBER with a positive count
func (s Set[T]) Sample(ctx context.Context, n int64) ([]T, error) {
	if n <= 0 {
		return nil, countError(ctx, n)
	}
	return s.sample(ctx, n)
}

// SampleRepeating returns n uniformly random members, chosen with replacement. It returns ErrCount if n is negative
// or above 16,777,216. O(n).
//
// Redis: SRANDMEMBER with a negative count
func (s Set[T]) SampleRepeating(ctx context.Context, n int64) ([]T, error) {
	if n <= 0 || n > command.MaxPicks {
		return nil, countError(ctx, n)
	}
	return s.sample(ctx, -n)
}

func (s Set[T]) sample(ctx context.Context, count int64) ([]T, error) {
	var r listDecoder[T]
	a := command.SampleArgs{Key: s.key(), HasCount: true, Count: count}
	err := command.Do(ctx, s.tgt, command.SRandMember, s.key(), a, func(ms [][]byte) error { return r.take(s.c(), ms) })
	return r.values(s.c(), err)
}
