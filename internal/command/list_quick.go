package command

import (
	"context"

	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// What is here changes the ends of a list without a transaction. ok is false, and nothing has
// happened, if the command has to be run.

// PushQuickly is LPUSH, or RPUSH for the back.
func PushQuickly(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, back bool, elements ...[]byte) (length int64, ok bool) {
	c, obj := e.ChangeOrMake(ctx, k, engine.List, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	l := obj.(*list.List)
	l.PushAll(back, elements, e.Config().Limits.List)
	length = int64(l.Len())
	c.Done(true)
	return length, true
}

// PopQuickly is LPOP, or RPOP for the back, of one element. It is borrowed until the change is
// done.
func PopQuickly(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, back bool) (v []byte, c engine.Change) {
	c, obj := e.Change(ctx, k, engine.List, second)
	if obj == nil {
		return nil, c
	}
	held := c
	defer held.Guard()
	l := obj.(*list.List)
	v = l.Pop(back)
	l.Shrunk(e.Config().Limits.List)
	held = engine.Change{} // the caller releases it
	return v, c
}

func pushQuickly(back bool) quick[PushArgs] {
	return func(ctx context.Context, e *engine.Engine, a *PushArgs, second uint32, out *wire.Writer) (engine.Mark, bool) {
		n, ok := PushQuickly(ctx, e, &a.Key, second, back, a.Elements...)
		return counted(out, n, ok)
	}
}

func popQuickly(back bool) quick[PopArgs] {
	return func(ctx context.Context, e *engine.Engine, a *PopArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
		if a.HasCount {
			return m, false
		}
		v, c := PopQuickly(ctx, e, &a.Key, second, back)
		defer c.Guard()
		if v == nil {
			return m, false
		}
		out.Bulk(v)
		c.Done(true)
		return m, true
	}
}
