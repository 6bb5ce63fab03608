package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// PopMin removes and returns the member with the lowest score. ok is false if the set is empty. O(log n).
//
// Redis: ZPOPMIN
func (z ZSet[T]) PopMin(ctx context.Context) (m Scored[T], ok bool, err error) {
	return first(z.PopMinN(ctx, 1))
}

// PopMax removes and returns the member with the highest score. ok is false if the set is empty. O(log n).
//
// Redis: ZPOPMAX
func (z ZSet[T]) PopMax(ctx context.Context) (m Scored[T], ok bool, err error) {
	return first(z.PopMaxN(ctx, 1))
}

// PopMinN removes and returns up to n members, lowest score first. It returns ErrCount if n is negative. O(log n)
// per member.
//
// Redis: ZPOPMIN with a count
func (z ZSet[T]) PopMinN(ctx context.Context, n int64) ([]Scored[T], error) {
	return z.pop(ctx, command.ZPopMin, n)
}

// PopMaxN removes and returns up to n members, highest score first. It returns ErrCount if n is negative. O(log n)
// per member.
//
// Redis: ZPOPMAX with a count
func (z ZSet[T]) PopMaxN(ctx context.Context, n int64) ([]Scored[T], error) {
	return z.pop(ctx, command.ZPopMax, n)
}

func (z ZSet[T]) pop(ctx context.Context, row *command.Def[command.PopArgs, command.Scores], n int64) ([]Scored[T], error) {
	if n <= 0 {
		return nil, countError(ctx, n)
	}
	var got scoredDecoder[T]
	a := command.PopArgs{Key: z.key(), HasCount: true, Count: n}
	err := command.Do(ctx, z.tgt, row, z.key(), a, func(s command.Scores) error { return got.take(z.c(), s) })
	return got.members(z.c(), err)
}

// WaitPopMin is like PopMin, but blocks until the set has a member. Waiting callers are served in order of arrival.
// It returns the context's error if ctx is done, and ErrClosed if the store is closed. Inside a transaction it does
// not block, but returns ErrEmpty. O(log n).
//
// Redis: BZPOPMIN
func (z ZSet[T]) WaitPopMin(ctx context.Context) (Scored[T], error) {
	return z.waitPop(ctx, command.BZPopMin)
}

// WaitPopMax is like PopMax, but blocks as WaitPopMin does. O(log n).
//
// Redis: BZPOPMAX
func (z ZSet[T]) WaitPopMax(ctx context.Context) (Scored[T], error) {
	return z.waitPop(ctx, command.BZPopMax)
}

func (z ZSet[T]) waitPop(ctx context.Context, row *command.Def[command.BPopArgs, command.ZPopped]) (Scored[T], error) {
	var got scoredDecoder[T]
	a := command.BPopArgs{Keys: []engine.Key{z.key()}}
	err := command.DoWait(ctx, z.tgt, row, a, func(p command.ZPopped) error { return got.take(z.c(), command.Scores{Entries: p.Entries}) })
	m, _, err := first(got.members(z.c(), err))
	return m, err
}

// A ScoreEnd is one of the two ends of a sorted set.
type ScoreEnd uint8

// The ends of a sorted set.
const (
	Lowest  ScoreEnd = iota // the end with the lowest scores
	Highest                 // the end with the highest scores
)

// PopFirstScored removes up to n members from the given end of the first non-empty sorted set. It returns the index
// of that set in sets, or -1 if all are empty, and the members in the order of removal. The call runs in the store
// or transaction of the first handle. It returns ErrCount if n is not positive, and ErrNoKeys if sets is empty.
// O(k) for k sets, plus O(log n) per member.
//
// Redis: ZMPOP
func PopFirstScored[T any](ctx context.Context, end ScoreEnd, n int64, sets ...ZSet[T]) (which int, popped []Scored[T], err error) {
	return popScored(end, n, sets, func(at *command.Target, a command.MPopArgs, take func(command.ZPopped) error) error {
		return command.DoKeys(ctx, at, command.ZMPop, a.Keys, a, take)
	})
}

// WaitPopFirstScored is like PopFirstScored, but blocks until one of the sets has a member, as WaitPopMin does.
//
// Redis: BZMPOP; BZPOPMIN, BZPOPMAX with several keys
func WaitPopFirstScored[T any](ctx context.Context, end ScoreEnd, n int64, sets ...ZSet[T]) (which int, popped []Scored[T], err error) {
	return popScored(end, n, sets, func(at *command.Target, a command.MPopArgs, take func(command.ZPopped) error) error {
		return command.DoWait(ctx, at, command.BZMPop, a, take)
	})
}

func popScored[T any](end ScoreEnd, n int64, sets []ZSet[T], run func(*command.Target, command.MPopArgs, func(command.ZPopped) error) error) (which int, popped []Scored[T], err error) {
	switch {
	case n <= 0:
		return -1, nil, store.ErrCount
	case len(sets) == 0:
		return -1, nil, store.ErrNoKeys
	}
	a := command.MPopArgs{Keys: make([]engine.Key, len(sets)), Where: uint8(end) + 1, HasCount: true, Count: n}
	for i, z := range sets {
		a.Keys[i] = z.key()
	}
	which = -1
	var got scoredDecoder[T]
	err = run(sets[0].tgt, a, func(p command.ZPopped) error {
		if len(p.Entries) == 0 {
			return nil
		}
		which = p.KeyIndex
		return got.take(sets[which].c(), command.Scores{Entries: p.Entries})
	})
	if failed(err) || which < 0 {
		return -1, nil, err
	}
	popped, err = got.members(sets[which].c(), err)
	return which, popped, err
}
