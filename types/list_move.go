package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// Move atomically pops an element from one end of the list, pushes it onto an end of dst, and returns it. dst may
// be the same list; only its key is used. ok is false if the list is empty. O(1).
//
// Redis: LMOVE, RPOPLPUSH
func (l List[T]) Move(ctx context.Context, dst List[T], from, to End) (v T, ok bool, err error) {
	var r decoder[T]
	a := l.moveArgs(dst, from, to)
	err = command.DoKeys(ctx, l.tgt, command.LMove, []engine.Key{l.key(), dst.key()}, a, func(b []byte) error { return r.take(l.c(), b) })
	return r.finish(l.c(), err)
}

func (l List[T]) moveArgs(dst List[T], from, to End) command.MoveArgs {
	return command.MoveArgs{Src: l.key(), Dst: dst.key(), From: from.side(), To: to.side()}
}
