package types

import (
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

func linsert(ctx context.Context, h *rawHandle, where uint8, target, element operand) (int64, bool, error) {
	pivot := search{element: target}
	defer element.free()
	length := int64(0)
	err := pivot.run(ctx, h, writes, false, func(at *command.Target, others [][]byte) (found bool, err error) {
		if err := element.err(); err != nil {
			return false, err
		}
		a := command.LInsertArgs{Key: pivot.key(h), Where: where, Pivot: pivot.element.data, Element: element.data}
		if len(others) > 0 {
			matches, err := pivot.matches(ctx, h, at, pivot.encodings(others), FindOptions{Count: 1})
			if len(matches) == 0 {
				return false, err
			}
			a.Pivot = pivot.encodings(others)[matches[0].encoding]
		}
		length, err = command.Value(ctx, at, command.LInsert, h.key(), a)
		return length >= 0 && err == nil, err
	})
	if failed(err) {
		return 0, false, err
	}
	return max(length, 0), length > 0, err
}

// Remove removes elements equal to v and returns the number removed. It removes the first count matches if count is
// positive, the last -count if it is negative, and all if it is 0. O(n).
//
// Redis: LREM
func (l List[T]) Remove(ctx context.Context, count int64, v T) (removed int64, err error) {
	return lrem(ctx, &l.raw, count, searchFor(codecOf[T](&l.raw), v))
}

func lrem(ctx context.Context, h *rawHandle, count int64, element operand) (removed int64, err error) {
	s := search{element: element}
	err = s.run(ctx, h, writes, count == 0, func(at *command.Target, others [][]byte) (found bool, err error) {
		if len(others) == 0 {
			a := command.LRemArgs{Key: h.keyFor(element.pooled), Count: count, Element: element.data}
			removed, err = command.Value(ctx, at, command.LRem, h.key(), a)
		} else {
			removed, err = s.removeEach(ctx, h, at, s.encodings(others), count)
		}
		return removed > 0, err
	})
	if failed(err) && h.tgt.Remote == nil && h.tgt.Tx == nil { // the removals were rolled back
		return 0, err
	}
	return removed, err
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

func lpos(ctx context.Context, h *rawHandle, element operand, o FindOptions) (indexes []int64, err error) {
	s := search{element: element}
	if o.Count < 0 || o.MaxLen < 0 {
		s.element.free()
		return nil, store.ErrCount
	}
	err = s.run(ctx, h, reads, o.Count == 0, func(at *command.Target, others [][]byte) (found bool, err error) {
		if len(others) == 0 {
			indexes, err = s.positionsOf(ctx, h, at, s.element.data, o)
			return len(indexes) > 0, err
		}
		matches, err := s.matches(ctx, h, at, s.encodings(others), o)
		indexes = convertAll(matches, func(m match) int64 { return m.index })
		return len(indexes) > 0, err
	})
	return indexes, err
}
