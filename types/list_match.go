package types

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/residedb/reside/internal/command"
)

// This file gives LPOS, LREM and LINSERT their results for a value that a list may have under several encodings.

// A match is an element that equals the value of a search.
type match struct {
	index    int64
	encoding int // its position in the encodings of the search
}

// positionsOf runs LPOS with one encoding.
func (s search) positionsOf(ctx context.Context, h *rawHandle, encoding []byte, o FindOptions) ([]int64, error) {
	a := command.LPosArgs{Key: s.key(h), Element: encoding, Rank: o.Rank, HasRank: o.Rank != 0,
		Count: o.Count, HasCount: true, MaxLen: o.MaxLen, HasML: true}
	return command.Value(ctx, h.tgt, command.LPos, h.key(), a)
}

// matches is like positionsOf for the elements that have any of the encodings.
func (s search) matches(ctx context.Context, h *rawHandle, encodings [][]byte, o FindOptions) (all []match, _ error) {
	direction := int64(1)
	skip := max(o.Rank-1, 0)
	if o.Rank < 0 {
		direction = -1
		skip = -(o.Rank + 1)
	}
	for i, encoding := range encodings {
		indexes, err := s.positionsOf(ctx, h, encoding, FindOptions{Rank: direction, MaxLen: o.MaxLen})
		if err != nil {
			return nil, err
		}
		for _, index := range indexes {
			all = append(all, match{index, i})
		}
	}

	slices.SortFunc(all, func(a, b match) int { return cmp.Compare(direction*a.index, direction*b.index) })
	all = all[min(skip, int64(len(all))):]
	if o.Count > 0 {
		all = all[:min(o.Count, int64(len(all)))]
	}
	return all, nil
}

// positions continues a call of Positions.
func (s search) positions(ctx context.Context, h *rawHandle, o FindOptions) (indexes []int64, err error) {
	err = s.run(ctx, h, o.Count == 0, func(encodings [][]byte) (found bool, err error) {
		if len(encodings) == 1 {
			indexes, err = s.positionsOf(ctx, h, encodings[0], o)
			return len(indexes) > 0, err
		}
		matches, err := s.matches(ctx, h, encodings, o)
		indexes = convertAll(matches, func(m match) int64 { return m.index })
		return len(indexes) > 0, err
	})
	return indexes, err
}

// remove continues a call of Remove.
func (s search) remove(ctx context.Context, h *rawHandle, count int64) (removed int64, err error) {
	err = s.run(ctx, h, count == 0, func(encodings [][]byte) (bool, error) {
		var err error
		if len(encodings) == 1 {
			removed, err = s.removeEach(ctx, h, encodings, count)
		} else {
			removed, err = s.removeAtomically(ctx, *h, encodings, count)
		}
		return removed > 0, err
	})
	return removed, err
}

// removeAtomically is like removeEach, but in the process an error does not leave the removal half done.
func (s search) removeAtomically(
	ctx context.Context, h rawHandle, encodings [][]byte, count int64,
) (removed int64, err error) {
	err = h.tgt.Atomically(ctx, h.key(), func(ctx context.Context, at *command.Target) (err error) {
		in := h.withTarget(at)
		removed, err = s.removeEach(ctx, &in.raw, encodings, count)
		return err
	})
	if failed(err) && h.tgt.Remote == nil && h.tgt.Tx == nil { // the removals were rolled back
		return 0, err
	}
	return removed, err
}

// removeEach runs LREM with each of the encodings.
func (s search) removeEach(ctx context.Context, h *rawHandle, encodings [][]byte, count int64) (removed int64, _ error) {
	counts, err := s.splitCount(ctx, h, encodings, count)
	if err != nil {
		return 0, err
	}
	for i, encoding := range encodings {
		if counts[i] == 0 && count != 0 {
			continue
		}
		a := command.LRemArgs{Key: s.key(h), Count: counts[i], Element: encoding}
		n, err := command.Value(ctx, h.tgt, command.LRem, h.key(), a)
		removed += n
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}

// splitCount returns the share of each encoding in the count of LREM.
func (s search) splitCount(ctx context.Context, h *rawHandle, encodings [][]byte, count int64) ([]int64, error) {
	if len(encodings) == 1 || count == 0 || count == math.MinInt64 { // the last cannot be negated, and is no limit
		return slices.Repeat([]int64{count}, len(encodings)), nil
	}
	direction := int64(cmp.Compare(count, 0))
	matches, err := s.matches(ctx, h, encodings, FindOptions{Rank: direction, Count: direction * count})
	counts := make([]int64, len(encodings))
	for _, m := range matches {
		counts[m.encoding] += direction
	}
	return counts, err
}

// insert continues a call of InsertBefore or InsertAfter.
func (s search) insert(ctx context.Context, h *rawHandle, where uint8, element []byte) (length int64, ok bool, err error) {
	err = s.run(ctx, h, false, func(encodings [][]byte) (found bool, err error) {
		pivot := encodings[0]
		if len(encodings) > 1 {
			matches, err := s.matches(ctx, h, encodings, FindOptions{Count: 1})
			if len(matches) == 0 {
				return false, err
			}
			pivot = encodings[matches[0].encoding]
		}
		a := command.LInsertArgs{Key: s.key(h), Where: where, Pivot: pivot, Element: element}
		length, err = command.Value(ctx, h.tgt, command.LInsert, h.key(), a)
		return length >= 0, err
	})
	return max(length, 0), length > 0, err
}
