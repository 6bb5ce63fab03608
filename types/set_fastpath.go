package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

func saddFast(ctx context.Context, h *rawHandle, member valueRef) (added int64, handled bool, err error) {
	b, ok := h.fastBytes(h.descriptor(), member, new(numberBuffer))
	if !ok {
		return 0, false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	added, m, ok := command.SAddFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, b)
	if !ok {
		return 0, false, nil
	}
	return added, true, h.finishWrite(ctx, call, m)
}

func sismemberFast(ctx context.Context, h *rawHandle, member valueRef) (found, handled bool, err error) {
	b, ok := h.fastBytes(h.descriptor(), member, new(numberBuffer))
	if !ok {
		return false, false, nil
	}
	found, m, ok := command.ContainsFast(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), 0, b)
	if !ok {
		return false, false, nil
	}
	return found, true, h.finishRead(ctx, m.Position)
}
