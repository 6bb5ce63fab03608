package table

import (
	"context"

	"github.com/residedb/reside/internal/table/storage"
)

// count returns the number of entries that q selects.
func (h handle) count(ctx context.Context, q Query) (n int64, err error) {
	c := h.begin()
	err = c.inOneState(ctx, q, func() (err error) {
		n, err = c.countRows(ctx)
		return err
	})
	if err != nil {
		n = 0
	}
	return n, c.finishScan("count", err)
}

// countRows returns the number of rows of a scan that has just begun.
func (c *call) countRows(ctx context.Context) (int64, error) {
	if c.query.filter != nil {
		return c.countByScan(ctx)
	}
	n, known, err := c.countEntries(ctx)
	if err != nil {
		return 0, err
	}
	if !known {
		return c.countByScan(ctx)
	}
	if n > 0 && c.isUniqueLookup() { // see missed
		c.unindexed = nil
	}
	return min(max(n-int64(c.skip), 0), int64(c.left)), nil
}

// countEntries returns the number of entries in c.selected. known is false if only a scan can tell.
func (c *call) countEntries(ctx context.Context) (n int64, known bool, err error) {
	err = c.readIndex(ctx, func(tx *storage.Tx, s *schema, section storage.Section) error {
		n = tx.Count(tx.Bounds(section, c.selected.low, c.selected.high))
		var expired int64
		expired, known = c.countExpired(tx, s)
		n -= expired
		return nil
	})
	if err != nil || !known {
		return 0, false, err
	}
	return n + int64(len(c.appendPending(c.rows[:0], c.selected.contains))), true, nil
}

// countExpired returns the number of selected entries whose records have expired, but have not been reclaimed yet.
// known is false if there are too many such records in the table to read them.
func (c *call) countExpired(tx *storage.Tx, s *schema) (n int64, known bool) {
	cutoff := tx.Overdue()
	if cutoff == 0 {
		return 0, true
	}
	low, high := tx.ExpiredBefore(cutoff)
	if c.query.index == nil && c.selected == (interval{}) {
		return tx.Count(low, high), true
	}

	members := tx.Members(storage.Span{Low: low, High: high, Limit: batchSize + 1, Prefetch: true})
	if len(members) > batchSize {
		return 0, false
	}
	size := 0
	for _, member := range members {
		if size >= storage.MaxPrefetch {
			return 0, false
		}
		_, key := storage.SplitMember(member)
		r := tx.Record(key)
		n += c.countSelected(s, key, &r)
		size += len(r.Raw)
	}
	return n, true
}

// countSelected returns the number of stored entries of r, the record with the given key, that the query selects.
func (c *call) countSelected(s *schema, key []byte, r *storage.Record) (n int64) {
	selects := func(value []byte) bool {
		c.field = storage.AppendMember(c.field[:0], value, key)
		return c.selected.contains(c.field)
	}
	if c.query.index == nil {
		if selects(nil) {
			return 1
		}
		return 0
	}

	x := s.stored[c.position]
	if x == nil { // it has been dropped since the query read it
		return 0
	}
	for entry, rest := r.Entries.In(x.Section).Cut(); entry != nil; entry, rest = rest.Cut() {
		if _, value := storage.CutSection(entry); selects(value) {
			n++
		}
	}
	return n
}

// countByScan counts the selected entries by reading them.
func (c *call) countByScan(ctx context.Context) (n int64, err error) {
	for {
		r, err := c.next(ctx)
		if r == nil {
			return n, err
		}
		n++
	}
}
