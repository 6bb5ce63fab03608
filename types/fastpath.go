package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
)

// The functions whose names end in Fast run a command without a transaction or an encoding buffer. If handled is false,
// the store is unchanged and the caller must run the command.

// A valueRef refers to a variable of the handle's type argument.
type valueRef struct {
	ptr  unsafe.Pointer
	size uintptr
}

func refTo[T any](p *T) valueRef { return valueRef{unsafe.Pointer(p), unsafe.Sizeof(*p)} }

// A numberBuffer holds the text of any number.
type numberBuffer [len("-2.2250738585072014e-308")]byte

// hasFastBytes reports whether fastBytes supports d's format. Other formats reach a command's fast path through
// command.Value.
func (d descriptor) hasFastBytes() bool { return d.isPlain() && d.format() != marshal.Time }

// fastBytes returns the encoding of v, whose type d describes, without allocating. The result aliases a string or
// byte slice, and is in number for a number or bool. ok is false for other formats, for a value that is too long, for
// a member that may have another spelling, and if h is in a transaction.
func (h *rawHandle) fastBytes(d descriptor, v valueRef, number *numberBuffer) (b []byte, ok bool) {
	if d == stringDescriptor {
		return h.stringBytes(d, v)
	}
	if h.tgt.Tx != nil || d.size() != v.size {
		return nil, false
	}
	switch d.format() {
	case marshal.Bytes:
		b = *(*[]byte)(v.ptr)
	case marshal.Int:
		b = (*short.Decimal)(number[:]).Format(marshal.LoadInt(d.size(), v.ptr))
	case marshal.Uint, marshal.Bool:
		b, _ = appendPlain(d, number[:0], v.ptr) // only a time can fail
	case marshal.Float:
		b, _ = appendPlain(d, number[:0], v.ptr)
		return b, !d.isMember() || isOnlySpelling(b, d.width())
	default:
		return nil, false
	}
	return b, len(b) <= engine.MaxString
}

// stringBytes is like fastBytes for strings only. Unlike fastBytes, it is small enough to be inlined.
func (h *rawHandle) stringBytes(d descriptor, v valueRef) (b []byte, ok bool) {
	if h.tgt.Tx != nil || d != stringDescriptor || v.size != unsafe.Sizeof("") {
		return nil, false
	}
	b = unsafeBytes(*(*string)(v.ptr))
	return b, len(b) <= engine.MaxString
}

// removeFast removes a single field or member from a collection of the given kind.
func removeFast(
	ctx context.Context, h *rawHandle, kind engine.Kind, member valueRef,
) (removed int64, handled bool, err error) {
	b, ok := h.fastBytes(h.descriptor(), member, new(numberBuffer))
	if !ok {
		return 0, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	removed, m, ok := command.RemoveFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, kind, b)
	if !ok {
		return 0, false, nil
	}
	return removed, true, h.finishWrite(ctx, call, m)
}

// finishRead ends a call that a read fast path has handled. It waits until the transaction at position is as durable
// as the sync policy requires, so that a value that it wrote may be returned. A position of 0 needs no wait.
func (h *rawHandle) finishRead(ctx context.Context, position int64) error {
	if position == 0 && !h.tgt.Engine.Observed() {
		return nil
	}
	return h.tgt.Engine.FinishFastRead(ctx, h.keyAt(new(engine.Key)), position)
}

// finishWrite ends a call that a write fast path has handled. It waits until the commit m is as durable as the sync
// policy requires. A fast path never sets m.FlushAll.
func (h *rawHandle) finishWrite(ctx context.Context, call engine.CallTimer, m engine.CommitPoint) error {
	if m.Position == 0 && !call.Active() {
		return nil
	}
	return h.awaitWrite(ctx, call, m)
}

// awaitWrite is separate so that finishWrite is inlined.
//
//go:noinline
func (h *rawHandle) awaitWrite(ctx context.Context, call engine.CallTimer, m engine.CommitPoint) error {
	if !call.Active() {
		return h.tgt.Engine.AwaitCommit(ctx, m)
	}
	return h.tgt.Engine.FinishFastWrite(ctx, call, h.keyAt(new(engine.Key)), m)
}
