package command

import (
	"context"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/hyperloglog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// What is here changes a few bytes of a string without a transaction. ok is false, and nothing has
// happened, if the command has to be run.

// setBitQuickly is SETBIT of a bit that the string has.
func setBitQuickly(ctx context.Context, e *engine.Engine, a *SetBitArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	return m, e.EditBytes(ctx, &a.Key, second, func(b []byte) (changed, ok bool) {
		at, bit := a.Offset/8, byte(0x80)>>(a.Offset%8)
		if at >= int64(len(b)) {
			return false, false
		}
		was := b[at]&bit != 0
		if changed = was != (a.Bit == 1); changed {
			b[at] ^= bit
		}
		reply.Flag.Put(out, was)
		return changed, true
	})
}

// pfAddQuickly is PFADD for a dense sketch.
func pfAddQuickly(ctx context.Context, e *engine.Engine, a *PFAddArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	return m, e.EditBytes(ctx, &a.Key, second, func(b []byte) (changed, ok bool) {
		s, ok := hyperloglog.Of(b)
		if !ok || s.IsSparse() {
			return false, false
		}
		for _, element := range a.Elements {
			var room [2]byte
			if at, raised := s.Raised(element, &room); len(raised) > 0 {
				copy(s[at:], raised)
				s.Spoil()
				changed = true
			}
		}
		reply.Flag.Put(out, changed)
		return changed, true
	})
}
