package types

import (
	"context"
	"math"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

func zaddFast(
	ctx context.Context, h *rawHandle, member valueRef, score float64,
) (added, handled bool, err error) {
	b, ok := h.fastBytes(h.descriptor(), member, new(numberBuffer))
	if !ok || math.IsNaN(score) {
		return false, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	r, m, ok := command.ZAddFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, command.Scored{Score: score, Member: b})
	if !ok {
		return false, false, nil
	}
	return r.Added > 0, true, h.finishWrite(ctx, call, m)
}

func zincrbyFast(
	ctx context.Context, h *rawHandle, member valueRef, by float64,
) (score float64, handled bool, err error) {
	b, ok := h.fastBytes(h.descriptor(), member, new(numberBuffer))
	if !ok || math.IsNaN(by) {
		return 0, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	score, m, ok := command.ZIncrByFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, b, by)
	if !ok {
		return 0, false, nil
	}
	return score, true, h.finishWrite(ctx, call, m)
}

func zscoreFast(ctx context.Context, h *rawHandle, member valueRef) (score float64, ok, handled bool, err error) {
	b, ok := h.fastBytes(h.descriptor(), member, new(numberBuffer))
	if !ok {
		return 0, false, false, nil
	}
	r, m, ok := command.ScoreFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, b)
	if !ok {
		return 0, false, false, nil
	}
	return r.F, r.OK, true, h.finishRead(ctx, m.Position)
}

// zrangeFast reads a short range. It is generic because its buffer would escape to the heap through a callback.
func zrangeFast[T any](
	ctx context.Context, h *rawHandle, a *command.ZRangeArgs,
) (list []Scored[T], handled bool, err error) {
	if h.tgt.Tx != nil {
		return nil, false, nil
	}
	var buf [command.MaxFastRange]command.Entry
	entries, guard, ok := command.AcquireZRange(ctx, h.tgt.Engine, a, buf[:0])
	if !ok {
		return nil, false, nil
	}
	d := newScoredDecoder[T](codecOf[T](h))
	_ = d.take(command.Scores{Entries: entries})
	list, err = d.finish(h.finishRead(ctx, guard.Release()))
	return list, true, err
}
