package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// pushQuickly pushes one text where nobody has to hear of it. ok is false if the command has to
// be run.
func (l *List[T]) pushQuickly(ctx context.Context, end End, vs []T) (length int64, ok bool) {
	if len(vs) != 1 || l.format() != text || l.at.Tx != nil {
		return 0, false
	}
	v, k := as[string](vs[0]), l.key()
	if len(v) > engine.MaxString {
		return 0, false
	}
	return command.PushQuickly(ctx, l.at.Engine, &k, 0, end == Back, unsafe.Slice(unsafe.StringData(v), len(v)))
}

// popQuickly is pushQuickly for a pop; it is false for a list that is missing, too.
func (l *List[T]) popQuickly(ctx context.Context, end End) (v T, ok bool) {
	if l.format() != text || l.at.Tx != nil {
		return v, false
	}
	k := l.key()
	b, c := command.PopQuickly(ctx, l.at.Engine, &k, 0, end == Back)
	if b == nil {
		return v, false
	}
	v = as[T](string(b))
	c.Done(true)
	return v, true
}

// borrow is span where the list can be read without a transaction.
func (l *List[T]) borrow(ctx context.Context, first, last int64) (r receivedList[T], ok bool, err error) {
	if l.at.Tx != nil {
		return r, false, nil
	}
	k := l.key()
	s, loan, ok := command.BorrowRange(ctx, l.at.Engine, &k, first, last)
	if !ok {
		return r, false, nil
	}
	r.takeSpan(l.c(), s)
	return r, true, settle(ctx, l.at.Engine, loan.Return())
}
