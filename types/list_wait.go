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
func (l List[T]) WaitPopFront(ctx context.Context) (T, error) {
	return waitPop[T](ctx, &l.raw, command.BLPop)
}

// WaitPopBack is like WaitPopFront for the last element. O(1).
//
// Redis: BRPOP
func (l List[T]) WaitPopBack(ctx context.Context) (T, error) {
	return waitPop[T](ctx, &l.raw, command.BRPop)
}

func waitPop[T any](ctx context.Context, h *rawHandle, def *command.Def[command.BPopArgs, command.Popped]) (T, error) {
	d := decoder{codec: codecOf[T](h)}
	v, _, err := decode[T](&d, bpop(ctx, h, def, &d))
	return v, err
}

func bpop(ctx context.Context, h *rawHandle, def *command.Def[command.BPopArgs, command.Popped], d *decoder) error {
	a := command.BPopArgs{Keys: []engine.Key{h.key()}}
	return command.DoWait(ctx, h.tgt, def, a, func(p command.Popped) error { return d.takeFirst(p.Items) })
}

// WaitMove is like Move, but blocks until the list has an element, as WaitPopFront does. O(1).
//
// Redis: BLMOVE, BRPOPLPUSH
func (l List[T]) WaitMove(ctx context.Context, dst List[T], from, to End) (T, error) {
	d := decoder{codec: codecOf[T](&l.raw)}
	v, _, err := decode[T](&d, blmove(ctx, &l.raw, &dst.raw, from, to, &d))
	return v, err
}

func blmove(ctx context.Context, src, dst *rawHandle, from, to End, d *decoder) error {
	a, err := moveArgs(src, dst, from, to)
	if err != nil {
		return err
	}
	return command.DoWait(ctx, src.tgt.With(dst.tgt), command.BLMove, a, d.take)
}

// WaitPopFirst is like PopFirst, but blocks until one of the lists has an element, as WaitPopFront does. O(n).
//
// Redis: BLMPOP, BLPOP, BRPOP
func WaitPopFirst[T any](ctx context.Context, end End, n int64, lists ...List[T]) (which int, items []T, err error) {
	return popFirst(ctx, blmpop, end, n, lists)
}

func blmpop(ctx context.Context, at *command.Target, a command.MPopArgs, take func(command.Popped) error) error {
	return command.DoWait(ctx, at, command.BLMPop, a, take)
}
