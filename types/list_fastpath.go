package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

func pushFast(
	ctx context.Context, h *rawHandle, end End, element valueRef,
) (length int64, handled bool, err error) {
	b, ok := h.stringBytes(h.descriptor(), element)
	if !ok {
		b, ok = h.fastBytes(h.descriptor(), element, new(numberBuffer))
	}
	if !ok {
		return 0, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	length, m, ok := command.PushFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, end == Back, b)
	if !ok {
		return 0, false, nil
	}
	return length, true, h.finishWrite(ctx, call, m)
}

// popFast removes an element and passes it to take. It does not handle a missing key.
func popFast(ctx context.Context, h *rawHandle, end End, take func([]byte)) (handled bool, err error) {
	if h.tgt.Tx != nil {
		return false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	m, ok := command.PopFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, end == Back, take)
	if !ok {
		return false, nil
	}
	return true, h.finishWrite(ctx, call, m)
}
