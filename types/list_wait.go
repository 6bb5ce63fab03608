package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// WaitPopFront is like PopFront, but blocks until the list has an element. Waiting callers are served in order of
// arrival. It returns the context's error if ctx is done, and ErrClosed if the store is closed. An element that
// arrives just as ctx is done is either returned or left in the list, never lost. Inside a transaction it does not
// block, but returns ErrEmpty. O(1).
//
// Redis: BLPOP
func (l List[T]) WaitPopFront(ctx context.Context) (T, error) { return l.waitPop(ctx, command.BLPop) }

// WaitPopBack is like WaitPopFront for the last element. O(1).
//
// Redis: BRPOP
func (l List[T]) WaitPopBack(ctx context.Context) (T, error) { return l.waitPop(ctx, command.BRPop) }

func (l List[T]) waitPop(ctx context.Context, row *command.Def[command.BPopArgs, command.Popped]) (T, error) {
	var r decoder[T]
	a := command.BPopArgs{Keys: []engine.Key{l.key()}}
	err := command.DoWait(ctx, l.tgt, row, a, func(p command.Popped) error { return r.takeFirst(l.c(), p.Items) })
	v, _, err := r.finish(l.c(), err)
	return v, err
}

// WaitMove is like Move, but blocks until the list has an element, as WaitPopFront does. O(1).
//
// Redis: BLMOVE, BRPOPLPUSH
func (l List[T]) WaitMove(ctx context.Context, dst List[T], from, to End) (T, error) {
	var r decoder[T]
	a := l.moveArgs(dst, from, to)
	err := command.DoWait(ctx, l.tgt, command.BLMove, a, func(b []byte) error { return r.take(l.c(), b) })
	v, _, err := r.finish(l.c(), err)
	return v, err
}

// WaitPopFirst is like PopFirst, but blocks until one of the lists has an element, as WaitPopFront does. O(n).
//
// Redis: BLMPOP, BLPOP, BRPOP
func WaitPopFirst[T any](ctx context.Context, end End, n int64, lists ...List[T]) (which int, items []T, err error) {
	return popFirst(end, n, lists, func(at *command.Target, a command.MPopArgs, take func(command.Popped) error) error {
		return command.DoWait(ctx, at, command.BLMPop, a, take)
	})
}
