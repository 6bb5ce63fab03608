package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// This file has the fast paths of Hash, which need no transaction. If handled is false, nothing has happened and
// the caller must run the command.

func (h *Hash[F, V]) getFast(ctx context.Context, field []byte) (v V, ok, handled bool, err error) {
	value, l, handled := command.AcquireField(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, field)
	if !handled {
		return v, false, false, nil
	}
	if h.secondFormat() == formatString {
		got, is := string(value), value != nil
		if err = h.finishRead(ctx, l.Release()); err != nil {
			return v, false, true, err
		}
		return as[V](got), is, true, nil
	}
	var r decoder[V]
	c := h.v()
	err = r.take(c, value)
	if failed := h.finishRead(ctx, l.Release()); failed != nil {
		err = failed
	}
	v, ok, err = r.finish(c, err)
	return v, ok, true, err
}

func (h *Hash[F, V]) setFast(ctx context.Context, field F, v V) (added bool, m engine.CommitPoint, handled bool) {
	var numbers [2][20]byte
	f, handled := fastBytes(&h.handle, h.format(), field, &numbers[0])
	value, fits := fastBytes(&h.handle, h.secondFormat(), v, &numbers[1])
	if !handled || !fits {
		return false, m, false
	}
	n, m, handled := command.HSetFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, f, value)
	return n > 0, m, handled
}

func (h *Hash[F, V]) addFast(ctx context.Context, field F, n int64) (sum int64, m engine.CommitPoint, handled bool) {
	var number [20]byte
	f, handled := fastBytes(&h.handle, h.format(), field, &number)
	if !handled {
		return 0, m, false
	}
	return command.HIncrByFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, f, n)
}
