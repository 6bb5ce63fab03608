package table

import (
	"bytes"
	"context"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
)

// remove removes the record with the key at p, and reports whether it existed.
func (h handle) remove(ctx context.Context, p unsafe.Pointer) (existed bool, err error) {
	c := h.begin()
	key, err := c.encodeKey(p)
	if err != nil {
		return false, c.finish("remove", err)
	}
	_, err = c.transact(ctx, storage.Writes, checkIntact, func(tx *storage.Tx, s *schema) error {
		old := tx.Record(key)
		existed = tx.Live(&old)
		if old.Exists() {
			tx.Delete(key, &old)
			outdateCopy(tx, s)
		}
		return nil
	})
	return existed && !failed(err), c.finish("remove", err)
}

// removeRange removes the records that q selects, one batch at a time.
func (h handle) removeRange(ctx context.Context, q Query) (removed int64, err error) {
	c := h.begin()
	err = c.beginScan(q, 0)
	// Only an index can have several entries for a record; see boundByLimit.
	bounded := c.query.index == nil || c.query.limit == 0
	for err == nil && !c.exhausted() {
		if err = c.fill(ctx, batchSize); err != nil {
			break
		}
		mayContinue := !c.atEnd && (len(c.rows) < c.left || c.mayOmit())
		if !bounded && mayContinue {
			bounded = true
			err = c.boundByLimit(ctx)
			continue
		}
		var n int64
		n, err = c.removeMatching(ctx, c.takeRows())
		removed += n
	}
	return removed, c.finishScan("remove range", err)
}

// boundByLimit reads up to the scan's limit, and restarts the scan with a range that ends there. A removal cannot count
// toward the limit across batches, because it also removes the later entries of a record that has several.
func (c *call) boundByLimit(ctx context.Context) error {
	var last []byte
	for {
		r, err := c.next(ctx)
		if err != nil {
			return err
		}
		if r == nil {
			break
		}
		last = append(last[:0], r.position...)
	}
	if last == nil {
		return nil
	}

	c.selected.endAt(string(last), c.query.reverse)
	c.unreadable = nil // the scan meets them again
	c.rest = c.selected
	c.atEnd = false
	c.setLimit(c.query.limit)
	return nil
}

// removeMatching removes the records of rows that the query still selects, and returns their number.
func (c *call) removeMatching(ctx context.Context, rows []row) (removed int64, _ error) {
	// The filter cannot run under the lock, so it gets a changed record again. One that keeps changing is left.
	const maxAttempts = 3
	for attempt := 0; attempt < maxAttempts && len(rows) > 0; attempt++ {
		var changed []row
		for len(rows) > 0 {
			result, err := c.removeRows(ctx, rows)
			if !failed(err) {
				removed += result.removed
			}
			if err != nil {
				return removed, err
			}
			changed = append(changed, result.changed...)
			rows = rows[result.examined:]
		}
		rows = slices.DeleteFunc(changed, func(r row) bool { return !c.accept(&r) })
	}
	return removed, nil
}

// A removal is the result of removeRows.
type removal struct {
	examined int   // the number of rows that have fit in the step
	removed  int64 // the number of records
	changed  []row
}

// removeRows removes the records of the first rows, except those that have left the scan's range since they were read.
// If the query has a filter, it does not remove a record that has changed, but returns its new state.
func (c *call) removeRows(ctx context.Context, rows []row) (result removal, err error) {
	removed := make(map[string]bool, len(rows))
	_, err = c.transact(ctx, storage.Writes, checkIntact, func(tx *storage.Tx, s *schema) error {
		clear(removed)
		result = removal{examined: tx.Fit(len(rows))}
		for i := range result.examined {
			key := rows[i].key
			r := tx.Record(key)
			if removed[string(key)] || !tx.Live(&r) {
				continue
			}
			isUnchanged := bytes.Equal(r.Value, rows[i].value)
			if !isUnchanged && c.countSelected(s, key, &r) == 0 {
				continue
			}
			if !isUnchanged && c.query.filter != nil {
				result.changed = append(result.changed, row{key: key, value: bytes.Clone(r.Value)})
				continue
			}
			tx.Delete(key, &r)
			removed[string(key)] = true
		}
		if len(removed) > 0 {
			outdateCopy(tx, s)
		}
		return nil
	})
	result.removed = int64(len(removed))
	return result, err
}
