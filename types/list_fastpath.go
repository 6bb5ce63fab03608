package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// pushFast pushes one text where nobody has to hear of it. ok is false if the command has to
// be run.
func (l *List[T]) pushFast(ctx context.Context, end End, vs []T) (length int64, ok bool) {
	if len(vs) != 1 || l.format() != formatString || l.tgt.Tx != nil {
		return 0, false
	}
	v, k := as[string](vs[0]), l.key()
	if len(v) > engine.MaxString {
		return 0, false
	}
	return command.PushQuickly(ctx, l.tgt.Engine, &k, 0, end == Back, unsafe.Slice(unsafe.StringData(v), len(v)))
}

// popFast is pushFast for a pop; it is false for a list that is missing, too.
func (l *List[T]) popFast(ctx context.Context, end End) (v T, ok bool) {
	if l.format() != formatString || l.tgt.Tx != nil {
		return v, false
	}
	k := l.key()
	b, c := command.PopQuickly(ctx, l.tgt.Engine, &k, 0, end == Back)
	if b == nil {
		return v, false
	}
	v = as[T](string(b))
	c.Release(true)
	return v, true
}

// spanFast is span where the list can be read without a transaction.
func (l *List[T]) spanFast(ctx context.Context, first, last int64) (r listDecoder[T], ok bool, err error) {
	if l.tgt.Tx != nil {
		return r, false, nil
	}
	k := l.key()
	s, loan, ok := command.BorrowRange(ctx, l.tgt.Engine, &k, first, last)
	if !ok {
		return r, false, nil
	}
	r.takeSpan(l.c(), s)
	return r, true, awaitCommit(ctx, l.tgt.Engine, loan.Release())
}
