package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

func hgetFast(ctx context.Context, h *rawHandle, key *engine.Key, field []byte, d *decoder) (handled bool, err error) {
	value, guard, ok := command.AcquireField(ctx, h.tgt.Engine, key, 0, field)
	if !ok {
		return false, nil
	}
	_ = d.take(value)
	return true, h.finishRead(ctx, guard.Release())
}

// hgetPlainFast is like hgetFast for a plain format, which it decodes under the lock into *dst.
func hgetPlainFast(ctx context.Context, h *rawHandle, field []byte, dst unsafe.Pointer) (found, handled bool, err error) {
	value, guard, ok := command.AcquireField(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, field)
	if !ok {
		return false, false, nil
	}
	if d := h.valueDescriptor(); d == stringDescriptor { // the common case saves a call
		*(*string)(dst) = string(value)
	} else if value != nil && !decodePlain(d, value, dst) {
		guard.Cancel()
		return false, false, nil // the command reports the error
	}
	return value != nil, true, h.finishRead(ctx, guard.Release())
}

func hsetFast(ctx context.Context, h *rawHandle, field, value valueRef) (added, handled bool, err error) {
	name, ok := h.fastBytes(h.descriptor(), field, new(numberBuffer))
	if !ok {
		return false, false, nil
	}
	b, ok := h.fastBytes(h.valueDescriptor(), value, new(numberBuffer))
	if !ok {
		return false, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	n, m, ok := command.HSetFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, name, b)
	if !ok {
		return false, false, nil
	}
	return n > 0, true, h.finishWrite(ctx, call, m)
}

func hincrbyFast(
	ctx context.Context, h *rawHandle, field valueRef, n int64, within command.IntRange,
) (sum int64, handled bool, err error) {
	name, ok := h.fastBytes(h.descriptor(), field, new(numberBuffer))
	if !ok {
		return 0, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	sum, m, ok := command.HIncrByFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, name, n, within)
	if !ok {
		return 0, false, nil
	}
	return sum, true, h.finishWrite(ctx, call, m)
}
