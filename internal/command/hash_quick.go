package command

import (
	"context"
	"math"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// What is here changes a few fields of a hash without a transaction. ok is false, and nothing has
// happened, if the command has to be run.

// PutFields is HSET.
func PutFields(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, pairs ...[]byte) (added int64, ok bool) {
	c, obj := e.ChangeOrMake(ctx, k, engine.Hash, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	h, lim := obj.(*hash.Hash), e.Config().Limits.Hash
	for i := 0; i < len(pairs); i += 2 {
		if h.Put(pairs[i], pairs[i+1], lim) {
			added++
		}
	}
	c.Done(true)
	return added, true
}

// DeleteFields is HDEL.
func DeleteFields(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, fields ...[]byte) (removed int64, ok bool) {
	c, obj := e.Change(ctx, k, engine.Hash, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	h := obj.(*hash.Hash)
	for _, f := range fields {
		if h.Delete(f) {
			removed++
		}
	}
	c.Done(removed > 0)
	return removed, true
}

// AddToField is HINCRBY, where that is no error.
func AddToField(ctx context.Context, e *engine.Engine, k *engine.Key, second uint32, f []byte, by int64) (n int64, ok bool) {
	c, obj := e.ChangeOrMake(ctx, k, engine.Hash, second)
	if obj == nil {
		return 0, false
	}
	defer c.Guard()
	h := obj.(*hash.Hash)
	if old, is := h.Get(f); is {
		n, ok = arg.ParseInt(old)
	} else {
		ok = true
	}
	if ok = ok && !overflows(n, by); ok {
		var text [20]byte
		n += by
		h.Put(f, strconv.AppendInt(text[:0], n, 10), e.Config().Limits.Hash)
	}
	c.Done(ok)
	return n, ok
}

// overflows reports whether the sum of two numbers is none.
func overflows(n, by int64) bool {
	return by > 0 && n > math.MaxInt64-by || by < 0 && n < math.MinInt64-by
}

func hsetQuickly(ctx context.Context, e *engine.Engine, a *HSetArgs, second uint32, out *wire.Writer) (engine.Mark, bool) {
	n, ok := PutFields(ctx, e, &a.Key, second, a.Pairs...)
	return counted(out, n, ok)
}

func hdelQuickly(ctx context.Context, e *engine.Engine, a *FieldsArgs, second uint32, out *wire.Writer) (engine.Mark, bool) {
	n, ok := DeleteFields(ctx, e, &a.Key, second, a.Fields...)
	return counted(out, n, ok)
}

func hincrByQuickly(ctx context.Context, e *engine.Engine, a *HIncrByArgs, second uint32, out *wire.Writer) (engine.Mark, bool) {
	n, ok := AddToField(ctx, e, &a.Key, second, a.Field, a.By)
	return counted(out, n, ok)
}

// counted replies with a number, if that is the result.
func counted(out *wire.Writer, n int64, ok bool) (m engine.Mark, _ bool) {
	if ok {
		out.Int(n)
	}
	return m, ok
}
