package command

import (
	"context"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/wire"
)

// This file attaches fast paths to definitions, and has the fast paths that several data types share. The others are
// next to their ops.

// A fastOp is the fast path of an op whose result does not alias engine memory. If ok is false, the caller must run the
// op.
type fastOp[A, R any] func(ctx context.Context, e *engine.Engine, a A, accessTime uint32) (r R, m engine.CommitPoint, ok bool)

// withFastPath sets op as the fast path of r, for the server and for [Value], and returns r.
//
//go:noinline
func withFastPath[A, R any](r *Def[A, R], op fastOp[A, R]) *Def[A, R] {
	r.fast = op
	r.untyped.fast = func(ctx context.Context, e *engine.Engine, args anyArgs, accessTime uint32, out *wire.Writer) (engine.CommitPoint, bool) {
		a := args.(*A)
		codec := r.reply
		res, m, ok := op(ctx, e, *a, accessTime)
		if ok {
			if codec == nil {
				codec = r.replyBy(a)
			}
			codec.Put(out, res)
		}
		return m, ok
	}
	return r
}

// A fastReply implements Keyed.RunFast for a command with arguments A. It can write engine memory to out.
type fastReply[A any] func(ctx context.Context, e *engine.Engine, a *A, accessTime uint32, out *wire.Writer) (m engine.CommitPoint, ok bool)

// withFastReply sets f as the server's fast path for r, and returns r.
//
//go:noinline
func withFastReply[A, R any](r *Def[A, R], f fastReply[A]) *Def[A, R] {
	r.untyped.fast = func(ctx context.Context, e *engine.Engine, args anyArgs, accessTime uint32, out *wire.Writer) (engine.CommitPoint, bool) {
		return f(ctx, e, args.(*A), accessTime, out)
	}
	return r
}

// removals gives the keyspace event and the effect of RemoveFast for each kind of collection.
var removals = [...]struct {
	name event.Name
	op   effect.Op
}{
	engine.Hash: {event.HDel, effect.HashDelete},
	engine.Set:  {event.SRem, effect.SetRemove},
	engine.ZSet: {event.ZRem, effect.ZSetRemove},
}

// RemoveFast is the fast path of HDEL, SREM or ZREM, depending on kind. It returns the number of removed fields or
// members. If ok is false, the caller must run the command in a transaction instead.
func RemoveFast(ctx context.Context, e *engine.Engine, k *engine.Key, accessTime uint32, kind engine.Kind, names ...[]byte) (removed int64, m engine.CommitPoint, ok bool) {
	c, obj := e.AcquireWrite(ctx, k, kind, removals[kind].name, false, accessTime)
	if obj == nil {
		return 0, m, false
	}
	defer c.Guard()
	for _, name := range names {
		var existed bool
		switch kind {
		case engine.Hash:
			existed = obj.(*hash.Hash).Delete(name)
		case engine.Set:
			existed = obj.(*set.Set).Remove(name)
		case engine.ZSet:
			existed = obj.(*zset.ZSet).Remove(name)
		}
		if existed {
			removed++
		}
	}
	if removed > 0 {
		c.Record(k, removals[kind].op, nil, names...)
	}
	return removed, c.Release(), true
}

// removeMembersFast returns the fast path of SREM or ZREM, depending on kind.
func removeMembersFast(kind engine.Kind) fastOp[MembersArgs, int64] {
	return func(ctx context.Context, e *engine.Engine, a MembersArgs, accessTime uint32) (int64, engine.CommitPoint, bool) {
		return RemoveFast(ctx, e, &a.Key, accessTime, kind, a.Members...)
	}
}
