package command

import (
	"context"
	"math"

	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// What is here changes a few members of a sorted set without a transaction. ok is false, and
// nothing has happened, if the command has to be run.

// PutScores is ZADD without options, of scores that are numbers.
func PutScores(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, members ...Scored) (r ZAddResult, ok bool) {
	c, obj := e.Change(ctx, k, engine.ZSet, second)
	if obj == nil {
		return r, false
	}
	defer c.Guard()
	z, lim := obj.(*zset.ZSet), e.Config().Limits.ZSet
	for i := range members {
		m := &members[i]
		old, had := z.Put(m.Member, m.Score, lim)
		r.count(had, old, m.Score)
	}
	c.Done(r.Added+r.Updated > 0)
	return r, true
}

// AddToScore is ZINCRBY, where that is no error.
func AddToScore(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, member []byte, by float64) (score float64, ok bool) {
	c, obj := e.Change(ctx, k, engine.ZSet, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	z := obj.(*zset.ZSet)
	old, had := z.Score(member)
	if score = by; had {
		score += old
	}
	changed := !had || score != old
	if ok = !math.IsNaN(score); ok && changed {
		z.Put(member, score, e.Config().Limits.ZSet)
	}
	c.Done(ok && changed)
	return score, ok
}

// RemoveScores is ZREM.
func RemoveScores(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, members ...[]byte) (removed int64, ok bool) {
	c, obj := e.Change(ctx, k, engine.ZSet, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	z := obj.(*zset.ZSet)
	for _, m := range members {
		if z.Remove(m) {
			removed++
		}
	}
	c.Done(removed > 0)
	return removed, true
}

func zaddQuickly(ctx context.Context, e *engine.Engine, a *ZAddArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	if a.NX || a.XX || a.GT || a.LT || a.Incr {
		return m, false
	}
	r, ok := PutScores(ctx, e, &a.Key, second, a.Members...)
	if ok {
		zaddReply(a).Put(out, r)
	}
	return m, ok
}

func zincrByQuickly(ctx context.Context, e *engine.Engine, a *ZIncrByArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	score, ok := AddToScore(ctx, e, &a.Key, second, a.Member, a.By)
	if ok {
		out.Double(score)
	}
	return m, ok
}

func zremQuickly(ctx context.Context, e *engine.Engine, a *MembersArgs, second uint32, out *wire.Writer) (engine.Mark, bool) {
	n, ok := RemoveScores(ctx, e, &a.Key, second, a.Members...)
	return counted(out, n, ok)
}
