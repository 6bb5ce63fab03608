package table

import (
	"context"

	"github.com/residedb/reside/internal/table/storage"
)

// This file skips a long offset by rank.

// maxScannedOffset is the offset up to which reading the omitted records is faster than a search by rank.
const maxScannedOffset = 32

// hasLongOffset reports whether the scan has an offset that is worth a search by rank.
func (s *scan) hasLongOffset() bool { return s.skip > maxScannedOffset && s.query.filter == nil }

// seekInStep is seek for a scan that has only one step, in which it must be called. It returns c.rest and c.skip, after
// the offset if ranks are exact.
func (c *call) seekInStep(tx *storage.Tx, section storage.Section) (rest interval, skip int) {
	rest = c.rest
	if len(c.pending) > 0 || tx.ReadSnapshot() || tx.Overdue() != 0 {
		return rest, c.skip
	}
	low, high := tx.Bounds(section, rest.low, rest.high)
	member := tx.EstimateLast(storage.Span{Low: low, High: high, Reverse: c.query.reverse, Limit: c.skip})
	if member != nil {
		_, position := storage.CutSection(member)
		rest.skipThrough(string(position), c.query.reverse)
	}
	return rest, 0
}

// seek moves the start of a scan by as much of its offset as it can without reading records.
//
// A rank in the sorted set is only an estimate, because that has expired records, and lacks the pending ones and the
// writes of a transaction on a server. So seek counts the entries up to that rank, and the scan reads the remainder.
func (c *call) seek(ctx context.Context) error {
	if c.sought || !c.hasLongOffset() {
		return nil
	}
	c.sought = true
	whole := c.selected

	rank := int64(c.skip)
	for factor := int64(1); rank > 0; factor *= 2 {
		last, err := c.estimatePosition(ctx, int(rank))
		if last == "" {
			return err
		}
		c.selected.endAt(last, c.query.reverse)
		n, known, err := c.countEntries(ctx)
		c.selected = whole
		if !known {
			return err
		}

		excess := n - int64(c.skip)
		if excess <= 0 {
			c.selected.skipThrough(last, c.query.reverse)
			c.rest = c.selected
			c.skip -= int(n)
			return nil
		}
		rank -= factor * excess
	}
	return nil
}

// estimatePosition returns about the position of the entry with the given rank in c.selected, counted from 1, or of its
// last entry. It returns "" if there seems to be none.
func (c *call) estimatePosition(ctx context.Context, rank int) (position string, err error) {
	err = c.readIndex(ctx, func(tx *storage.Tx, _ *schema, section storage.Section) error {
		low, high := tx.Bounds(section, c.selected.low, c.selected.high)
		member := tx.EstimateLast(storage.Span{Low: low, High: high, Reverse: c.query.reverse, Limit: rank})
		_, rest := storage.CutSection(member)
		position = string(rest)
		return nil
	})
	if err != nil {
		return "", err
	}
	return position, nil
}
