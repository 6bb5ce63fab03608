package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// pushFast is the fast path for pushing a single element that needs no encoding buffer. It returns the list's new
// length. If ok is false, nothing has changed and the caller must run the command.
func (l *List[T]) pushFast(ctx context.Context, end End, vs []T) (length int64, m engine.CommitPoint, ok bool) {
	if len(vs) != 1 {
		return 0, m, false
	}
	var b []byte
	if l.format() == formatString { // fastBytes is not inlined
		v := as[string](vs[0])
		b, ok = unsafe.Slice(unsafe.StringData(v), len(v)), len(v) <= engine.MaxString && l.tgt.Tx == nil
	} else {
		b, ok = fastBytes(&l.handle, l.format(), vs[0], new([20]byte))
	}
	if !ok {
		return 0, m, false
	}
	return command.PushFast(ctx, l.tgt.Engine, l.keyAt(new(engine.Key)), 0, end == Back, b)
}

// popFast is the fast path for popping a single element. If handled is false, which includes a missing key, nothing has
// happened and the caller must run the command.
func (l *List[T]) popFast(ctx context.Context, end End) (v T, ok, handled bool, err error) {
	k, call := l.keyAt(new(engine.Key)), l.tgt.Engine.StartFastWrite()
	if l.format() == formatString {
		m, ok := command.PopFast(ctx, l.tgt.Engine, k, 0, end == Back, func(b []byte) { v = as[T](string(b)) })
		if !ok {
			return v, false, false, nil
		}
		return v, true, true, l.finishWrite(ctx, call, m)
	}
	var r decoder[T]
	c := l.c()
	m, handled := command.PopFast(ctx, l.tgt.Engine, k, 0, end == Back, func(b []byte) { err = r.take(c, b) })
	if !handled {
		return v, false, false, nil
	}
	if failed := l.finishWrite(ctx, call, m); failed != nil {
		err = failed
	}
	v, ok, err = r.finish(c, err)
	return v, ok, true, err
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
