package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// hgetFast reads a value of a plain format into *dst, which is valid only if handled is true and err is nil.
func hgetFast(ctx context.Context, h *rawHandle, field, dst unsafe.Pointer) (ok, handled bool, err error) {
	d := h.valueDescriptor()
	if !d.isPlain() {
		return false, false, nil
	}
	name, ok := h.fastBytes(h.descriptor(), field, new(numberBuffer))
	if !ok {
		return false, false, nil
	}
	value, guard, ok := command.AcquireField(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, name)
	if !ok {
		return false, false, nil
	}
	if value != nil && !decodePlain(d, value, dst) {
		guard.Cancel()
		return false, false, nil // the slow path reports the error
	}
	return value != nil, true, h.finishRead(ctx, guard.Release())
}

// hgetCopyFast passes the value of a field to d, for the formats that hgetFast does not support.
func hgetCopyFast(ctx context.Context, h *rawHandle, field []byte, d *decoder) (handled bool, err error) {
	tried := h.descriptor().hasFastBytes() && h.valueDescriptor().isPlain()
	if tried || h.tgt.Tx != nil {
		return false, nil
	}
	value, guard, ok := command.AcquireField(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, field)
	if !ok {
		return false, nil
	}
	_ = d.take(value)
	return true, h.finishRead(ctx, guard.Release())
}

func hsetFast(ctx context.Context, h *rawHandle, field, value unsafe.Pointer) (added, handled bool, err error) {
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

func hincrbyFast(ctx context.Context, h *rawHandle, field unsafe.Pointer, n int64) (sum int64, handled bool, err error) {
	name, ok := h.fastBytes(h.descriptor(), field, new(numberBuffer))
	if !ok {
		return 0, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	sum, m, ok := command.HIncrByFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, name, n)
	if !ok {
		return 0, false, nil
	}
	return sum, true, h.finishWrite(ctx, call, m)
}
