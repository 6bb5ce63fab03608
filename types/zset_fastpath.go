package types

import (
	"context"
	"math"

	"github.com/residedb/reside/internal/command"
)

// What is here needs no transaction. sure is false where one is needed.

func (z *ZSet[T]) addQuickly(ctx context.Context, member T, score float64) (added, sure bool) {
	var number [20]byte
	m, sure := plain(&z.handle, z.format(), member, &number)
	if !sure || math.IsNaN(score) {
		return false, false
	}
	k := z.key()
	r, sure := command.PutScores(ctx, z.at.Engine, &k, 0, command.Scored{Score: score, Member: m})
	return r.Added > 0, sure
}

func (z *ZSet[T]) incrQuickly(ctx context.Context, member T, by float64) (score float64, sure bool) {
	var number [20]byte
	m, sure := plain(&z.handle, z.format(), member, &number)
	if !sure {
		return 0, false
	}
	k := z.key()
	return command.AddToScore(ctx, z.at.Engine, &k, 0, m, by)
}

func (z *ZSet[T]) removeQuickly(ctx context.Context, member T) (removed int64, sure bool) {
	var number [20]byte
	m, sure := plain(&z.handle, z.format(), member, &number)
	if !sure {
		return 0, false
	}
	k := z.key()
	return command.RemoveScores(ctx, z.at.Engine, &k, 0, m)
}

func (z *ZSet[T]) rangeQuickly(ctx context.Context, a *command.ZRangeArgs) (list []Scored[T], sure bool, err error) {
	if z.at.Tx != nil || !z.format().direct() {
		return nil, false, nil
	}
	var room [command.Few]command.Entry
	entries, l, sure := command.BorrowRanked(ctx, z.at.Engine, a, room[:0])
	if !sure {
		return nil, false, nil
	}
	if z.format() == text {
		list, err = textsOf[T](entries), settle(ctx, z.at.Engine, l.Return())
		return list, true, err
	}
	var got receivedScored[T]
	c := z.c()
	_ = got.take(c, command.Scores{Entries: entries})
	list, err = got.members(c, settle(ctx, z.at.Engine, l.Return()))
	return list, true, err
}
