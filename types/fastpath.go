package types

import (
	"context"
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// fastBytes returns the encoding of v, whose format is f, without allocating. For a string or byte slice the result
// aliases v; for an integer it is decimal text written into the buffer number. ok is false for a value that is too
// long, if h is in a transaction, and for other formats, which reach the fast path through command.Value.
func fastBytes[T any](h *handle, f format, v T, number *[20]byte) (b []byte, ok bool) {
	if h.tgt.Tx != nil {
		return nil, false
	}
	switch f {
	case formatString:
		s := as[string](v)
		b = unsafe.Slice(unsafe.StringData(s), len(s))
	case formatBytes:
		b = as[[]byte](v)
	case formatInt:
		b = strconv.AppendInt(number[:0], widen(v, uint8(8*unsafe.Sizeof(v))), 10)
	default:
		return nil, false
	}
	return b, len(b) <= engine.MaxString
}

// secondFormat returns the format of the handle's second codec, which encodes the values of a hash.
func (h *handle) secondFormat() format {
	return format(h.size >> (codecShift + 8) & (1<<widthShift - 1))
}

// removeFast is the fast path for removing a single field or member from a collection of the given kind. If ok is
// false, nothing has happened and the caller must run the command.
func removeFast[T any](ctx context.Context, h *handle, kind engine.Kind, vs []T) (removed int64, m engine.CommitPoint, ok bool) {
	if len(vs) == 1 {
		if b, ok := fastBytes(h, h.format(), vs[0], new([20]byte)); ok {
			return command.RemoveFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, kind, b)
		}
	}
	return 0, m, false
}

// finishRead ends a call that a read fast path has handled. It waits until the transaction at position is as durable
// as the sync policy requires, so that a value that it wrote may be returned. A position of 0 needs no wait.
func (h *handle) finishRead(ctx context.Context, position int64) error {
	if position == 0 && !h.tgt.Engine.Observed() {
		return nil
	}
	return h.tgt.Engine.FinishFastRead(ctx, h.keyAt(new(engine.Key)), position)
}

// finishWrite ends a call that a write fast path has handled. It waits until the commit m is as durable as the sync
// policy requires. A fast path never sets m.FlushAll.
func (h *handle) finishWrite(ctx context.Context, call engine.CallTimer, m engine.CommitPoint) error {
	if m.Position == 0 && !call.Active() {
		return nil
	}
	return h.awaitWrite(ctx, call, m)
}

// awaitWrite is separate so that finishWrite is inlined.
//
//go:noinline
func (h *handle) awaitWrite(ctx context.Context, call engine.CallTimer, m engine.CommitPoint) error {
	return h.tgt.Engine.FinishFastWrite(ctx, call, h.keyAt(new(engine.Key)), m)
}
