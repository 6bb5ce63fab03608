package types

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A List is a handle for a key that holds a sequence of elements of type T. Operations at both ends are fast, so it
// can serve as a stack or a queue. Indexes start at 0 at the front, and negative indexes count from the back: -1 is
// the last element. The key is deleted when its last element is removed.
type List[T any] struct{ handle }

// NewList returns a handle for the given key in db, which is a store or a transaction.
func NewList[T any](db store.DB, key string) List[T] {
	return List[T]{open(db, key, describe[T]().asElement())}
}

// NewListCodec is like NewList, but uses a custom codec. Methods that search for an element compare encodings, and
// so need a deterministic codec.
func NewListCodec[T any](db store.DB, key string, c Codec[T]) List[T] {
	return List[T]{openDescribed(db, key, describeCodec(c).asElement(), c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (l List[T]) In(tx store.DB) List[T] { return List[T]{l.raw.in(tx)} }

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
	if len(vs) == 1 {
		if length, handled, err := pushFast(ctx, &l.raw, Back, refTo(&vs[0])); handled {
			return length, err
		}
	}
	return push(ctx, &l.raw, command.RPush, encodeElements(codecOf[T](&l.raw), vs...))
}

// PushFront prepends the elements one by one, so that the last argument becomes the first element, and returns the
// list's new length. O(1) per element.
//
// Redis: LPUSH
func (l List[T]) PushFront(ctx context.Context, vs ...T) (length int64, err error) {
	if len(vs) == 1 {
		if length, handled, err := pushFast(ctx, &l.raw, Front, refTo(&vs[0])); handled {
			return length, err
		}
	}
	return push(ctx, &l.raw, command.LPush, encodeElements(codecOf[T](&l.raw), vs...))
}

// PushBackIfPresent is like PushBack, but does nothing and returns 0 if the key does not exist. O(1) per element.
//
// Redis: RPUSHX
func (l List[T]) PushBackIfPresent(ctx context.Context, vs ...T) (length int64, err error) {
	return push(ctx, &l.raw, command.RPushX, encodeElements(codecOf[T](&l.raw), vs...))
}

// PushFrontIfPresent is like PushFront, but does nothing and returns 0 if the key does not exist. O(1) per element.
//
// Redis: LPUSHX
func (l List[T]) PushFrontIfPresent(ctx context.Context, vs ...T) (length int64, err error) {
	return push(ctx, &l.raw, command.LPushX, encodeElements(codecOf[T](&l.raw), vs...))
}

func push(
	ctx context.Context, h *rawHandle, def *command.Def[command.PushArgs, int64], elements *operands,
) (length int64, err error) {
	defer elements.free()
	if elements.err != nil {
		return 0, elements.err
	}
	if len(elements.parts) == 0 {
		return readLen(ctx, h, command.LLen)
	}
	a := command.PushArgs{Key: h.keyFor(elements), Elements: elements.parts}
	return command.Value(ctx, h.tgt, def, h.key(), a)
}

// PushBackCapped is like PushBack, but then removes elements from the front until at most maxLen remain, so that the
// list holds the newest ones. Both steps are one atomic write. Without elements, it only trims the list. It returns the
// final length, or [store.ErrOptions] if maxLen is less than 1. O(1) per element added or removed.
//
// Redis: RPUSH, LTRIM
func (l List[T]) PushBackCapped(ctx context.Context, maxLen int64, vs ...T) (length int64, err error) {
	return pushCapped(ctx, &l.raw, command.RPushCapped, maxLen, encodeElements(codecOf[T](&l.raw), vs...))
}

// PushFrontCapped is like PushBackCapped, but prepends the elements as PushFront does, and removes elements from the
// back. O(1) per element added or removed.
//
// Redis: LPUSH, LTRIM
func (l List[T]) PushFrontCapped(ctx context.Context, maxLen int64, vs ...T) (length int64, err error) {
	return pushCapped(ctx, &l.raw, command.LPushCapped, maxLen, encodeElements(codecOf[T](&l.raw), vs...))
}

func pushCapped(
	ctx context.Context, h *rawHandle, def *command.Def[command.PushCappedArgs, int64], maxLen int64, elements *operands,
) (length int64, err error) {
	defer elements.free()
	if maxLen < 1 {
		return 0, fmt.Errorf("%w: the maxLen of a capped push must be at least 1", store.ErrOptions)
	}
	if elements.err != nil {
		return 0, elements.err
	}
	a := command.PushCappedArgs{MaxLen: maxLen}
	a.Key = h.keyFor(elements)
	a.Elements = elements.parts
	return command.Value(ctx, h.tgt, def, h.key(), a)
}

// Len returns the number of elements, or 0 if the key does not exist. O(1).
//
// Redis: LLEN
func (l List[T]) Len(ctx context.Context) (int64, error) {
	return readLen(ctx, &l.raw, command.LLen)
}

// Index returns the element at index i. ok is false if i is out of range. O(1) near the ends, and O(n) elsewhere.
//
// Redis: LINDEX
func (l List[T]) Index(ctx context.Context, i int64) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](&l.raw)}
	return decode[T](&d, lindex(ctx, &l.raw, i, &d))
}

func lindex(ctx context.Context, h *rawHandle, i int64, d *decoder) error {
	return command.Do(ctx, h.tgt, command.LIndex, h.key(), command.IndexArgs{Key: h.key(), Index: i}, d.take)
}

// Range returns the elements from index first to index last, inclusive. Indexes outside the list are not an error.
// O(n) in the number of elements returned.
//
// Redis: LRANGE
func (l List[T]) Range(ctx context.Context, first, last int64) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&l.raw))
	if err := lrange(ctx, &l.raw, first, last, func(s command.Span) { takeSpan(d, s) }); err != nil {
		return nil, err
	}
	return d.finish(nil)
}

func lrange(ctx context.Context, h *rawHandle, first, last int64, take func(command.Span)) error {
	if h.tgt.Tx == nil {
		if s, guard, ok := command.AcquireRange(ctx, h.tgt.Engine, h.keyAt(new(engine.Key)), first, last); ok {
			take(s)
			return h.finishRead(ctx, guard.Release())
		}
	}
	a := command.RangeArgs{Key: h.key(), Start: first, Stop: last}
	return command.Do(ctx, h.tgt, command.LRange, h.key(), a, func(s command.Span) error {
		take(s)
		return nil
	})
}
