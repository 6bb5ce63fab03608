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
func (s *search) positionsOf(ctx context.Context, h *rawHandle, at *command.Target, encoding []byte, o FindOptions) ([]int64, error) {
	a := command.LPosArgs{Key: s.key(h), Element: encoding, Rank: o.Rank, HasRank: o.Rank != 0,
		Count: o.Count, HasCount: true, MaxLen: o.MaxLen, HasML: true}
	return command.Value(ctx, at, command.LPos, h.key(), a)
}

// matches is like positionsOf for the elements that have any of the encodings.
func (s *search) matches(ctx context.Context, h *rawHandle, at *command.Target, encodings [][]byte, o FindOptions) (all []match, _ error) {
	direction := int64(1)
	skip := max(o.Rank-1, 0)
	if o.Rank < 0 {
		direction = -1
		skip = -(o.Rank + 1)
	}
	for i, encoding := range encodings {
		indexes, err := s.positionsOf(ctx, h, at, encoding, FindOptions{Rank: direction, MaxLen: o.MaxLen})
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

// removeEach runs LREM with each of the encodings.
func (s *search) removeEach(ctx context.Context, h *rawHandle, at *command.Target, encodings [][]byte, count int64) (removed int64, _ error) {
	counts, err := s.splitCount(ctx, h, at, encodings, count)
	if err != nil {
		return 0, err
	}
	for i, encoding := range encodings {
		if counts[i] == 0 && count != 0 {
			continue
		}
		a := command.LRemArgs{Key: s.key(h), Count: counts[i], Element: encoding}
		n, err := command.Value(ctx, at, command.LRem, h.key(), a)
		removed += n
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}

// splitCount returns the share of each encoding in the count of LREM.
func (s *search) splitCount(ctx context.Context, h *rawHandle, at *command.Target, encodings [][]byte, count int64) ([]int64, error) {
	if count == 0 || count == math.MinInt64 { // the last cannot be negated, and is no limit
		return slices.Repeat([]int64{count}, len(encodings)), nil
	}
	direction := int64(cmp.Compare(count, 0))
	matches, err := s.matches(ctx, h, at, encodings, FindOptions{Rank: direction, Count: direction * count})
	counts := make([]int64, len(encodings))
	for _, m := range matches {
		counts[m.encoding] += direction
	}
	return counts, err
}
