package command

import (
	"context"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// What is here changes a stream without a transaction. ok is false, and nothing has happened, if the
// command has to be run.

// xaddQuickly is XADD to a stream that is there, and is not trimmed.
func xaddQuickly(ctx context.Context, e *engine.Engine, a *XAddArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	if a.ByLen || a.ByID || a.tooLarge() {
		return m, false
	}
	c, obj := e.Change(ctx, &a.Key, engine.Stream, second)
	if obj == nil {
		return m, false
	}
	defer c.Guard()
	s := obj.(*stream.Stream)
	id, err := a.next(e.WallMillis, s.State().Last)
	if ok = err == nil; ok {
		s.Add(id, a.Pairs, e.Config().Limits.Stream)
		putID(out, id)
	}
	c.Done(ok)
	return m, ok
}

// xackQuickly is XACK of one entry.
func xackQuickly(ctx context.Context, e *engine.Engine, a *XAckArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	if len(a.IDs) != 1 || a.Consumer != nil {
		return m, false
	}
	id, err := idText(a.IDs[0]).strict()
	if err != nil {
		return m, false
	}
	c, obj := e.Change(ctx, &a.Key, engine.Stream, second)
	if obj == nil {
		return m, false
	}
	defer c.Guard()
	s, n := obj.(*stream.Stream), int64(0)
	if g := s.Group(a.Group); g != nil && s.Acknowledge(g, id) {
		n = 1
	}
	c.Hit()
	c.Done(n > 0)
	return counted(out, n, true)
}
