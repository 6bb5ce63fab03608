package types

import (
	"context"
	"math"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// This file has the fast paths of ZSet, which need no transaction. If handled is false, nothing has happened and
// the caller must run the command.

func (z *ZSet[T]) addFast(ctx context.Context, member T, score float64) (added bool, m engine.CommitPoint, handled bool) {
	var number [20]byte
	b, handled := fastBytes(&z.handle, z.format(), member, &number)
	if !handled || math.IsNaN(score) {
		return false, m, false
	}
	r, m, handled := command.ZAddFast(ctx, z.tgt.Engine, z.keyAt(new(engine.Key)), 0, command.Scored{Score: score, Member: b})
	return r.Added > 0, m, handled
}

func (z *ZSet[T]) incrFast(ctx context.Context, member T, by float64) (score float64, m engine.CommitPoint, handled bool) {
	var number [20]byte
	b, handled := fastBytes(&z.handle, z.format(), member, &number)
	if !handled {
		return 0, m, false
	}
	return command.ZIncrByFast(ctx, z.tgt.Engine, z.keyAt(new(engine.Key)), 0, b, by)
}

func (z *ZSet[T]) rangeFast(ctx context.Context, a *command.ZRangeArgs) (list []Scored[T], handled bool, err error) {
	if z.tgt.Tx != nil {
		return nil, false, nil
	}
	var scratch [command.MaxFastRange]command.Entry
	entries, l, handled := command.AcquireZRange(ctx, z.tgt.Engine, a, scratch[:0])
	if !handled {
		return nil, false, nil
	}
	if z.format() == formatString {
		list, err = copyStringMembers[T](entries), z.finishRead(ctx, l.Release())
		return list, true, err
	}
	var got scoredDecoder[T]
	c := z.c()
	_ = got.take(c, command.Scores{Entries: entries})
	list, err = got.members(c, z.finishRead(ctx, l.Release()))
	return list, true, err
}
