package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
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
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(zpop(ctx, &z.raw, command.ZPopMin, n, d.take))
}

// PopMaxN removes and returns up to n members, highest score first. It returns ErrCount if n is negative. O(log n)
// per member.
//
// Redis: ZPOPMAX with a count
func (z ZSet[T]) PopMaxN(ctx context.Context, n int64) ([]Scored[T], error) {
	d := newScoredDecoder[T](codecOf[T](&z.raw))
	return d.finish(zpop(ctx, &z.raw, command.ZPopMax, n, d.take))
}

func zpop(
	ctx context.Context, h *rawHandle, def *command.Def[command.PopArgs, command.Scores],
	n int64, take func(command.Scores) error,
) error {
	if n <= 0 {
		return countError(ctx, n)
	}
	return command.Do(ctx, h.tgt, def, h.key(), command.PopArgs{Key: h.key(), HasCount: true, Count: n}, take)
}

// WaitPopMin is like PopMin, but blocks until the set has a member. Waiting callers are served in order of arrival.
// It returns the context's error if ctx is done, and ErrClosed if the store is closed. Inside a transaction it does
// not block, but returns ErrEmpty. O(log n).
//
// Redis: BZPOPMIN
func (z ZSet[T]) WaitPopMin(ctx context.Context) (Scored[T], error) {
	return waitPopScored[T](ctx, &z.raw, command.BZPopMin)
}

// WaitPopMax is like PopMax, but blocks as WaitPopMin does. O(log n).
//
// Redis: BZPOPMAX
func (z ZSet[T]) WaitPopMax(ctx context.Context) (Scored[T], error) {
	return waitPopScored[T](ctx, &z.raw, command.BZPopMax)
}

func waitPopScored[T any](
	ctx context.Context, h *rawHandle, def *command.Def[command.BPopArgs, command.ZPopped],
) (Scored[T], error) {
	d := newScoredDecoder[T](codecOf[T](h))
	err := bzpop(ctx, h, def, func(p command.ZPopped) error { return d.take(command.Scores{Entries: p.Entries}) })
	m, _, err := first(d.finish(err))
	return m, err
}

func bzpop(
	ctx context.Context, h *rawHandle, def *command.Def[command.BPopArgs, command.ZPopped],
	take func(command.ZPopped) error,
) error {
	return command.DoWait(ctx, h.tgt, def, command.BPopArgs{Keys: []engine.Key{h.key()}}, take)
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
	return popFirstScored(ctx, zmpop, end, n, sets)
}

func zmpop(ctx context.Context, at *command.Target, a command.MPopArgs, take func(command.ZPopped) error) error {
	return command.DoKeys(ctx, at, command.ZMPop, a.Keys, a, take)
}

// WaitPopFirstScored is like PopFirstScored, but blocks until one of the sets has a member, as WaitPopMin does.
//
// Redis: BZMPOP; BZPOPMIN, BZPOPMAX with several keys
func WaitPopFirstScored[T any](ctx context.Context, end ScoreEnd, n int64, sets ...ZSet[T]) (which int, popped []Scored[T], err error) {
	return popFirstScored(ctx, bzmpop, end, n, sets)
}

func bzmpop(ctx context.Context, at *command.Target, a command.MPopArgs, take func(command.ZPopped) error) error {
	return command.DoWait(ctx, at, command.BZMPop, a, take)
}

func popFirstScored[T any](
	ctx context.Context, run multiPop[command.ZPopped], end ScoreEnd, n int64, sets []ZSet[T],
) (which int, popped []Scored[T], err error) {
	if err := checkMultiPop(n, len(sets)); err != nil {
		return -1, nil, err
	}
	if end > Highest {
		return -1, nil, errUndefined("ScoreEnd")
	}
	which = -1
	var d scoredDecoder[T]
	a := command.MPopArgs{Keys: make([]engine.Key, len(sets)), Where: uint8(end) + 1, HasCount: true, Count: n}
	at := sets[0].raw.tgt
	for i := range sets {
		a.Keys[i] = sets[i].raw.key()
		at = at.With(sets[i].raw.tgt)
	}
	err = run(ctx, at, a, func(p command.ZPopped) error {
		if len(p.Entries) == 0 {
			return nil
		}
		which = p.KeyIndex
		d.batch.codec = codecOf[T](&sets[which].raw)
		return d.take(command.Scores{Entries: p.Entries})
	})
	if failed(err) {
		return -1, nil, err
	}
	popped, err = d.finish(err)
	return which, popped, err
}
