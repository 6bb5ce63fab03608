package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// A List is a handle for a key that holds a sequence of elements of type T. Operations at both ends are fast, so it
// can serve as a stack or a queue. Indexes start at 0 at the front, and negative indexes count from the back: -1 is
// the last element. The key is deleted when its last element is removed.
type List[T any] struct{ handle }

func (l *List[T]) c() *codec[T] { return codecAt(&l.handle, 0, new(codec[T])) }

// NewList returns a handle for the given key in db, which is a store or a transaction.
func NewList[T any](db store.DB, key string) List[T] {
	return List[T]{open(db, key, codecBits[T]())}
}

// NewListCodec is like NewList, but uses a custom codec. Methods that search for an element compare encodings, and
// so need a deterministic codec.
func NewListCodec[T any](db store.DB, key string, c Codec[T]) List[T] {
	return List[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (l List[T]) In(tx store.DB) List[T] { return List[T]{l.in(tx)} }

// An End is one of the two ends of a list.
type End uint8

// The ends of a list.
const (
	Front End = iota // the head of the list (Redis: LEFT)
	Back             // the tail of the list (Redis: RIGHT)
)

func (e End) side() command.Side { return command.Side(e) + command.Left }

// PushBack appends the elements to the list, in order, and returns its new length. O(1) per element.
//
// Redis: RPUSH
func (l List[T]) PushBack(ctx context.Context, vs ...T) (length int64, err error) {
	return l.push(ctx, Back, vs)
}

// PushFront prepends the elements one by one, so that the last argument becomes the first element, and returns the
// list's new length. O(1) per element.
//
// Redis: LPUSH
func (l List[T]) PushFront(ctx context.Context, vs ...T) (length int64, err error) {
	return l.push(ctx, Front, vs)
}

// PushBackIfPresent is like PushBack, but does nothing and returns 0 if the key does not exist. O(1) per element.
//
// Redis: RPUSHX
func (l List[T]) PushBackIfPresent(ctx context.Context, vs ...T) (length int64, err error) {
	return l.pushBy(ctx, command.RPushX, vs)
}

// PushFrontIfPresent is like PushFront, but does nothing and returns 0 if the key does not exist. O(1) per element.
//
// Redis: LPUSHX
func (l List[T]) PushFrontIfPresent(ctx context.Context, vs ...T) (length int64, err error) {
	return l.pushBy(ctx, command.LPushX, vs)
}

func (l List[T]) push(ctx context.Context, end End, vs []T) (length int64, err error) {
	call := l.tgt.Engine.StartFastWrite()
	if length, m, ok := l.pushFast(ctx, end, vs); ok {
		return length, l.finishWrite(ctx, call, m)
	}
	row := command.LPush
	if end == Back {
		row = command.RPush
	}
	return l.pushBy(ctx, row, vs)
}

func (l List[T]) pushBy(ctx context.Context, row *command.Def[command.PushArgs, int64], vs []T) (length int64, err error) {
	if len(vs) == 0 {
		return l.Len(ctx)
	}
	err = l.c().encodeAll(vs, func(parts [][]byte) error {
		length, err = command.Value(ctx, l.tgt, row, l.key(), command.PushArgs{Key: l.key(), Elements: parts})
		return err
	})
	return length, err
}

// Len returns the number of elements, or 0 if the key does not exist. O(1).
//
// Redis: LLEN
func (l List[T]) Len(ctx context.Context) (int64, error) {
	return command.Value(ctx, l.tgt, command.LLen, l.key(), command.KeyArgs{Key: l.key()})
}

// Index returns the element at index i. ok is false if i is out of range. O(1) near the ends, and O(n) elsewhere.
//
// Redis: LINDEX
func (l List[T]) Index(ctx context.Context, i int64) (v T, ok bool, err error) {
	var r decoder[T]
	a := command.IndexArgs{Key: l.key(), Index: i}
	err = command.Do(ctx, l.tgt, command.LIndex, l.key(), a, func(b []byte) error { return r.take(l.c(), b) })
	return r.finish(l.c(), err)
}

// Range returns the elements from index first to index last, inclusive. Indexes outside the list are not an error.
// O(n) in the number of elements returned.
//
// The returned strings share blocks of up to about 16 KiB. To retain a few strings of a large range for a long
// time, clone them.
//
// Redis: LRANGE
func (l List[T]) Range(ctx context.Context, first, last int64) ([]T, error) {
	r, err := l.span(ctx, first, last)
	return r.values(l.c(), err)
}

func (l List[T]) span(ctx context.Context, first, last int64) (r listDecoder[T], err error) {
	if r, ok, err := l.spanFast(ctx, first, last); ok {
		return r, err
	}
	a := command.RangeArgs{Key: l.key(), Start: first, Stop: last}
	err = command.Do(ctx, l.tgt, command.LRange, l.key(), a, func(s command.Span) error {
		r.takeSpan(l.c(), s)
		return nil
	})
	return r, err
}
