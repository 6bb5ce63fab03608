package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// PopBack removes and returns the last element. ok is false if the list is empty. An element that cannot be decoded
// is still removed, and PopBack returns ErrDecode. O(1).
//
// Redis: RPOP
func (l List[T]) PopBack(ctx context.Context) (v T, ok bool, err error) {
	return l.pop(ctx, Back)
}

// PopFront is like PopBack for the first element. O(1).
//
// Redis: LPOP
func (l List[T]) PopFront(ctx context.Context) (v T, ok bool, err error) {
	return l.pop(ctx, Front)
}

func (l List[T]) pop(ctx context.Context, end End) (v T, ok bool, err error) {
	if l.tgt.Tx == nil {
		if v, ok, handled, err := l.popFast(ctx, end); handled {
			return v, ok, err
		}
	}
	row := command.LPop
	if end == Back {
		row = command.RPop
	}
	var r decoder[T]
	err = command.Do(ctx, l.tgt, row, l.key(), command.PopArgs{Key: l.key()}, func(items [][]byte) error { return r.takeFirst(l.c(), items) })
	return r.finish(l.c(), err)
}

// PopBackN removes and returns up to n elements from the back, last element first. It returns ErrCount if n is
// negative. O(n).
//
// Redis: RPOP with a count
func (l List[T]) PopBackN(ctx context.Context, n int64) ([]T, error) {
	return l.popN(ctx, command.RPop, n)
}

// PopFrontN removes and returns up to n elements from the front. It returns ErrCount if n is negative. O(n).
//
// Redis: LPOP with a count
func (l List[T]) PopFrontN(ctx context.Context, n int64) ([]T, error) {
	return l.popN(ctx, command.LPop, n)
}

func (l List[T]) popN(ctx context.Context, row *command.Def[command.PopArgs, [][]byte], n int64) ([]T, error) {
	if n <= 0 {
		return nil, countError(ctx, n)
	}
	var r listDecoder[T]
	a := command.PopArgs{Key: l.key(), HasCount: true, Count: n}
	err := command.Do(ctx, l.tgt, row, l.key(), a, func(items [][]byte) error { return r.take(l.c(), items) })
	return r.values(l.c(), err)
}

// PopFirst removes up to n elements from the given end of the first non-empty list. It returns the index of that
// list in lists, or -1 if all are empty, and the elements in the order of removal. The call runs in the store or
// transaction of the first handle. It returns ErrCount if n is not positive, and ErrNoKeys if lists is empty. O(n).
//
// Redis: LMPOP
func PopFirst[T any](ctx context.Context, end End, n int64, lists ...List[T]) (which int, items []T, err error) {
	return popFirst(end, n, lists, func(at *command.Target, a command.MPopArgs, take func(command.Popped) error) error {
		return command.DoKeys(ctx, at, command.LMPop, a.Keys, a, take)
	})
}

func popFirst[T any](end End, n int64, lists []List[T], run func(*command.Target, command.MPopArgs, func(command.Popped) error) error) (which int, items []T, err error) {
	switch {
	case n <= 0:
		return -1, nil, store.ErrCount
	case len(lists) == 0:
		return -1, nil, store.ErrNoKeys
	}
	a := command.MPopArgs{Keys: make([]engine.Key, len(lists)), Where: uint8(end.side()), HasCount: true, Count: n}
	for i, l := range lists {
		a.Keys[i] = l.key()
	}
	which = -1
	var r listDecoder[T]
	err = run(lists[0].tgt, a, func(p command.Popped) error {
		if len(p.Items) == 0 {
			return nil
		}
		which = p.KeyIndex
		return r.take(lists[which].c(), p.Items)
	})
	if failed(err) || which < 0 {
		return -1, nil, err
	}
	items, err = r.values(lists[which].c(), err)
	return which, items, err
}
