package types

import (
	"cmp"
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// Set replaces the element at index i. It returns ErrNoSuchKey if the key does not exist, and ErrIndex if i is out
// of range. O(1) near the ends, and O(n) elsewhere.
//
// Redis: LSET
func (l List[T]) Set(ctx context.Context, i int64, v T) error {
	return lset(ctx, &l.raw, i, encodeElement(codecOf[T](&l.raw), v))
}

func lset(ctx context.Context, h *rawHandle, i int64, element operand) error {
	defer element.free()
	if err := element.err(); err != nil {
		return err
	}
	a := command.LSetArgs{Key: h.keyFor(element.pooled), Index: i, Element: element.data}
	_, err := command.Value(ctx, h.tgt, command.LSet, h.key(), a)
	return err
}

// Trim removes the elements that Range(ctx, first, last) would not return. O(n) in the number of elements removed.
//
// Redis: LTRIM
func (l List[T]) Trim(ctx context.Context, first, last int64) error {
	return ltrim(ctx, &l.raw, first, last)
}

func ltrim(ctx context.Context, h *rawHandle, first, last int64) error {
	_, err := command.Value(ctx, h.tgt, command.LTrim, h.key(), command.RangeArgs{Key: h.key(), Start: first, Stop: last})
	return err
}

// InsertBefore inserts v before the first element equal to pivot, and returns the list's new length. If there is no
// such element, it does nothing and ok is false. O(n).
//
// Redis: LINSERT BEFORE
func (l List[T]) InsertBefore(ctx context.Context, pivot, v T) (length int64, ok bool, err error) {
	return linsert(ctx, &l.raw, beforePivot, searchFor(codecOf[T](&l.raw), pivot), encodeElement(codecOf[T](&l.raw), v))
}

// InsertAfter is like InsertBefore, but inserts v after the pivot. O(n).
//
// Redis: LINSERT AFTER
func (l List[T]) InsertAfter(ctx context.Context, pivot, v T) (length int64, ok bool, err error) {
	return linsert(ctx, &l.raw, afterPivot, searchFor(codecOf[T](&l.raw), pivot), encodeElement(codecOf[T](&l.raw), v))
}

// The values of command.LInsertArgs.Where.
const (
	beforePivot = 1
	afterPivot  = 2
)

func linsert(ctx context.Context, h *rawHandle, where uint8, pivot search, element operand) (int64, bool, error) {
	defer pivot.element.free()
	defer element.free()
	if err := cmp.Or(pivot.element.err(), element.err()); err != nil {
		return 0, false, err
	}
	if pivot.begin(h) {
		a := command.LInsertArgs{Key: pivot.key(h), Where: where, Pivot: pivot.element.data, Element: element.data}
		length, err := command.Value(ctx, h.tgt, command.LInsert, h.key(), a)
		if pivot.isFinal(h, length >= 0, err) {
			return max(length, 0), length > 0, err
		}
	}
	return pivot.insert(ctx, h, where, element.data)
}

// Remove removes elements equal to v and returns the number removed. It removes the first count matches if count is
// positive, the last -count if it is negative, and all if it is 0. O(n).
//
// Redis: LREM
func (l List[T]) Remove(ctx context.Context, count int64, v T) (removed int64, err error) {
	return lrem(ctx, &l.raw, count, searchFor(codecOf[T](&l.raw), v))
}

func lrem(ctx context.Context, h *rawHandle, count int64, s search) (removed int64, err error) {
	defer s.element.free()
	if err := s.element.err(); err != nil {
		return 0, err
	}
	if s.begin(h) {
		a := command.LRemArgs{Key: s.key(h), Count: count, Element: s.element.data}
		removed, err = command.Value(ctx, h.tgt, command.LRem, h.key(), a)
		if s.isFinal(h, removed > 0, err) {
			return removed, err
		}
	}
	return s.remove(ctx, h, count)
}

// IndexOf returns the index of the first element equal to v. ok is false if there is none. O(n).
//
// Redis: LPOS
func (l List[T]) IndexOf(ctx context.Context, v T) (i int64, ok bool, err error) {
	return first(l.Positions(ctx, v, FindOptions{Count: 1}))
}

// FindOptions configure List.Positions. The zero value finds all matches, from front to back.
type FindOptions struct {
	// Rank selects the match to start with: 1 is the first and 2 the second. A negative Rank searches from back to
	// front: -1 is the last match and -2 the one before it. The default is 1.
	Rank int64
	// Count limits the number of results. A negative Count causes ErrCount. The default is no limit.
	Count int64
	// MaxLen limits the number of elements examined. A negative MaxLen causes ErrCount. The default is no limit.
	MaxLen int64
}

// Positions returns the indexes of the elements equal to v, in the order in which they are found. O(n).
//
// Redis: LPOS with RANK, COUNT, MAXLEN
func (l List[T]) Positions(ctx context.Context, v T, o FindOptions) (indexes []int64, err error) {
	return lpos(ctx, &l.raw, searchFor(codecOf[T](&l.raw), v), o)
}

func lpos(ctx context.Context, h *rawHandle, s search, o FindOptions) ([]int64, error) {
	defer s.element.free()
	if o.Count < 0 || o.MaxLen < 0 {
		return nil, store.ErrCount
	}
	if err := s.element.err(); err != nil {
		return nil, err
	}
	if s.begin(h) {
		indexes, err := s.positionsOf(ctx, h, s.element.data, o)
		if s.isFinal(h, len(indexes) > 0, err) {
			return indexes, err
		}
	}
	return s.positions(ctx, h, o)
}
