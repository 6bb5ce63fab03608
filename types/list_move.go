package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// Move atomically pops an element from one end of the list, pushes it onto an end of dst, and returns it. dst may
// be the same list. ok is false if the list is empty. O(1).
//
// Redis: LMOVE, RPOPLPUSH
func (l List[T]) Move(ctx context.Context, dst List[T], from, to End) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](&l.raw)}
	return decode[T](&d, lmove(ctx, &l.raw, &dst.raw, from, to, &d))
}

func lmove(ctx context.Context, src, dst *rawHandle, from, to End, d *decoder) error {
	a, err := moveArgs(src, dst, from, to)
	if err != nil {
		return err
	}
	return command.DoKeys(ctx, src.tgt.With(dst.tgt), command.LMove, []engine.Key{a.Src, a.Dst}, a, d.take)
}

func moveArgs(src, dst *rawHandle, from, to End) (command.MoveArgs, error) {
	if from > Back || to > Back {
		return command.MoveArgs{}, errUndefined("End")
	}
	return command.MoveArgs{Src: src.key(), Dst: dst.key(), From: from.side(), To: to.side()}, nil
}
