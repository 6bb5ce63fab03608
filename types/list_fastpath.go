package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// pushFast is the fast path for pushing a single string outside a transaction. It returns the list's new length. If
// ok is false, nothing has changed and the caller must use the regular command path.
func (l *List[T]) pushFast(ctx context.Context, end End, vs []T) (length int64, m engine.CommitPoint, ok bool) {
	if len(vs) != 1 || l.format() != formatString || l.tgt.Tx != nil {
		return 0, m, false
	}
	v := as[string](vs[0])
	if len(v) > engine.MaxString {
		return 0, m, false
	}
	return command.PushFast(ctx, l.tgt.Engine, l.keyAt(new(engine.Key)), 0, end == Back, unsafe.Slice(unsafe.StringData(v), len(v)))
}

// popFast is the fast path for popping a single string outside a transaction. If ok is false, which includes a
// missing key, nothing has happened and the caller must run the command.
func (l *List[T]) popFast(ctx context.Context, end End) (v T, m engine.CommitPoint, ok bool) {
	if l.format() != formatString || l.tgt.Tx != nil {
		return v, m, false
	}
	k, text := l.keyAt(new(engine.Key)), ""
	m, ok = command.PopFast(ctx, l.tgt.Engine, k, 0, end == Back, func(b []byte) { text = string(b) })
	return as[T](text), m, ok
}

// spanFast is the fast path of Range, for use outside a transaction. It returns the elements from index first to
// last in r, whose decoding the caller must finish. If ok is false, the caller must use the regular command path.
func (l *List[T]) spanFast(ctx context.Context, first, last int64) (r listDecoder[T], ok bool, err error) {
	if l.tgt.Tx != nil {
		return r, false, nil
	}
	s, guard, ok := command.AcquireRange(ctx, l.tgt.Engine, l.keyAt(new(engine.Key)), first, last)
	if !ok {
		return r, false, nil
	}
	r.takeSpan(l.c(), s)
	return r, true, l.finishRead(ctx, guard.Release())
}
