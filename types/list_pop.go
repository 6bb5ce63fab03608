package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
)

// PopBack removes and returns the last element. ok is false if the list is empty. An element that cannot be decoded
// is still removed, and PopBack returns ErrDecode. O(1).
//
// Redis: RPOP
func (l List[T]) PopBack(ctx context.Context) (v T, ok bool, err error) {
	return popElement[T](ctx, l.raw, Back)
}

// PopFront is like PopBack for the first element. O(1).
//
// Redis: LPOP
func (l List[T]) PopFront(ctx context.Context) (v T, ok bool, err error) {
	return popElement[T](ctx, l.raw, Front)
}

func popElement[T any](ctx context.Context, h rawHandle, end End) (v T, ok bool, err error) {
	if isString[T](h.descriptor()) { // needs no decoder
		take := func(b []byte) { *(*string)(unsafe.Pointer(&v)) = string(b) }
		if handled, err := popFast(ctx, &h, end, take); handled {
			return v, true, err
		}
	}
	d := decoder{codec: codecOf[T](&h)}
	return decode[T](&d, pop(ctx, &h, end, &d))
}

func pop(ctx context.Context, h *rawHandle, end End, d *decoder) error {
	if d.codec.format() != marshal.String { // otherwise popElement has tried the fast path
		if handled, err := popFast(ctx, h, end, func(b []byte) { _ = d.take(b) }); handled {
			return err
		}
	}
	if end == Back {
		return popOne(ctx, h, command.RPop, d)
	}
	return popOne(ctx, h, command.LPop, d)
}

// PopBackN removes and returns up to n elements from the back, last element first. It returns ErrCount if n is
// negative. O(n).
//
// Redis: RPOP with a count
func (l List[T]) PopBackN(ctx context.Context, n int64) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&l.raw))
	return d.finish(popMany(ctx, &l.raw, command.RPop, n, d.take))
}

// PopFrontN removes and returns up to n elements from the front. It returns ErrCount if n is negative. O(n).
//
// Redis: LPOP with a count
func (l List[T]) PopFrontN(ctx context.Context, n int64) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&l.raw))
	return d.finish(popMany(ctx, &l.raw, command.LPop, n, d.take))
}

// PopFirst removes up to n elements from the given end of the first non-empty list. It returns the index of that
// list in lists, or -1 if all are empty, and the elements in the order of removal. The call runs in the store or
// transaction of the first handle. It returns ErrCount if n is not positive, and ErrNoKeys if lists is empty. O(n).
//
// Redis: LMPOP
func PopFirst[T any](ctx context.Context, end End, n int64, lists ...List[T]) (which int, items []T, err error) {
	return popFirst(ctx, lmpop, end, n, lists)
}

func lmpop(ctx context.Context, at *command.Target, a command.MPopArgs, take func(command.Popped) error) error {
	return command.DoKeys(ctx, at, command.LMPop, a.Keys, a, take)
}

// A multiPop runs LMPOP, ZMPOP or one of their blocking forms, whose result has type R.
type multiPop[R any] func(ctx context.Context, at *command.Target, a command.MPopArgs, take func(R) error) error

func popFirst[T any](
	ctx context.Context, run multiPop[command.Popped], end End, n int64, lists []List[T],
) (which int, items []T, err error) {
	if err := checkMultiPop(n, len(lists)); err != nil {
		return -1, nil, err
	}
	if end > Back {
		return -1, nil, errUndefined("End")
	}
	which = -1
	var d listDecoder[T]
	a := command.MPopArgs{Keys: make([]engine.Key, len(lists)), Where: uint8(end.side()), HasCount: true, Count: n}
	at := lists[0].raw.tgt
	for i := range lists {
		a.Keys[i] = lists[i].raw.key()
		at = at.With(lists[i].raw.tgt)
	}
	err = run(ctx, at, a, func(p command.Popped) error {
		if len(p.Items) == 0 {
			return nil
		}
		which = p.KeyIndex
		d.batch.codec = codecOf[T](&lists[which].raw)
		return d.take(p.Items)
	})
	if failed(err) {
		return -1, nil, err
	}
	items, err = d.finish(err)
	return which, items, err
}
