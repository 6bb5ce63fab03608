package command

import (
	"context"

	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// What is here changes a few members of a set without a transaction. ok is false, and nothing
// has happened, if the command has to be run.

// AddMembers is SADD.
func AddMembers(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, members ...[]byte) (added int64, ok bool) {
	c, obj := e.ChangeOrMake(ctx, k, engine.Set, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	s, lim := obj.(*set.Set), e.Config().Limits.Set
	if s.Len() == 0 {
		*s = *set.New(members[0], lim)
	}
	for _, m := range members {
		if s.Add(m, lim) {
			added++
		}
	}
	c.Done(added > 0)
	return added, true
}

// RemoveMembers is SREM.
func RemoveMembers(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, members ...[]byte) (removed int64, ok bool) {
	c, obj := e.Change(ctx, k, engine.Set, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	s := obj.(*set.Set)
	for _, m := range members {
		if s.Remove(m) {
			removed++
		}
	}
	c.Done(removed > 0)
	return removed, true
}

func saddQuickly(ctx context.Context, e *engine.Engine, a *MembersArgs, second uint32, out *wire.Writer) (engine.Mark, bool) {
	n, ok := AddMembers(ctx, e, &a.Key, second, a.Members...)
	return counted(out, n, ok)
}

func sremQuickly(ctx context.Context, e *engine.Engine, a *MembersArgs, second uint32, out *wire.Writer) (engine.Mark, bool) {
	n, ok := RemoveMembers(ctx, e, &a.Key, second, a.Members...)
	return counted(out, n, ok)
}
