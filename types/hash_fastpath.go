package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
)

// What is here needs no transaction. sure is false where one is needed.

func (h *Hash[F, V]) getQuickly(ctx context.Context, field F) (v V, ok, sure bool, err error) {
	var number [20]byte
	f, sure := plain(&h.handle, h.format(), field, &number)
	if !sure {
		return v, false, false, nil
	}
	k := h.key()
	value, l, sure := command.BorrowField(ctx, h.at.Engine, &k, f)
	if !sure {
		return v, false, false, nil
	}
	if h.second() == text {
		got, is := string(value), value != nil
		if err = settle(ctx, h.at.Engine, l.Return()); err != nil {
			return v, false, true, err
		}
		return as[V](got), is, true, nil
	}
	var r received[V]
	c := h.v()
	err = r.take(c, value)
	if failed := settle(ctx, h.at.Engine, l.Return()); failed != nil {
		err = failed
	}
	v, ok, err = r.finish(c, err)
	return v, ok, true, err
}

func (h *Hash[F, V]) setQuickly(ctx context.Context, field F, v V) (added, sure bool) {
	var numbers [2][20]byte
	f, sure := plain(&h.handle, h.format(), field, &numbers[0])
	value, fits := plain(&h.handle, h.second(), v, &numbers[1])
	if !sure || !fits {
		return false, false
	}
	k := h.key()
	n, sure := command.PutFields(ctx, h.at.Engine, &k, 0, f, value)
	return n > 0, sure
}

func (h *Hash[F, V]) removeQuickly(ctx context.Context, field F) (removed int64, sure bool) {
	var number [20]byte
	f, sure := plain(&h.handle, h.format(), field, &number)
	if !sure {
		return 0, false
	}
	k := h.key()
	return command.DeleteFields(ctx, h.at.Engine, &k, 0, f)
}

func (h *Hash[F, V]) addQuickly(ctx context.Context, field F, n int64) (sum int64, sure bool) {
	var number [20]byte
	f, sure := plain(&h.handle, h.format(), field, &number)
	if !sure {
		return 0, false
	}
	k := h.key()
	return command.AddToField(ctx, h.at.Engine, &k, 0, f, n)
}
