package types

import (
	"context"
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// fastBytes returns the encoding of v, whose format is f, without allocating. For a string or byte slice the result
// aliases v; for an integer it is decimal text written into the buffer number. ok is false if the fast path cannot
// be used: for other formats, for a value that is too long, and if h is in a transaction.
func fastBytes[T any](h *handle, f format, v T, number *[20]byte) (b []byte, ok bool) {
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
	return b, len(b) <= engine.MaxString && h.tgt.Tx == nil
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
