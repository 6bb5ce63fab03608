package table

import (
	"bytes"
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
)

// A lookup is the result of get. Its key and its value are encoded, and are in the call's buffers.
type lookup struct {
	key, value []byte
	found      bool
	readSchema bool // so the names that later releases have given to fields are known
}

// get returns the record with the key at p.
func (c *call) get(ctx context.Context, p unsafe.Pointer) (lookup, error) {
	field, key, err := c.encodeField(p)
	if err != nil {
		return lookup{}, err
	}
	if c.snapshot == nil {
		value, found, handled, err := c.storage.GetFast(ctx, c.target, field, c.value[:0])
		if handled {
			c.value = value
			c.checkExpiry()
			return lookup{key: key, value: value, found: found}, err
		}
	}

	var result lookup
	_, err = c.transact(ctx, storage.Stale, checkNothing, func(tx *storage.Tx, _ *schema) error {
		// A record can be read even if the sorted set is lost. Like the fast path, a snapshot that has the record does not
		// read the header, for which it would have to index the changes of that set.
		r := tx.Record(key)
		needsSchema := !r.Exists() || !tx.ReadSnapshot()
		if needsSchema {
			s, _, err := c.readSchema(tx)
			if err != nil {
				return err
			}
			if s.Migration.InProgress() {
				return errMigrating
			}
		} else if tx.IsMigrating() {
			return errMigrating
		}
		c.value = append(c.value[:0], r.Value...)
		result = lookup{key: key, value: c.value, found: tx.Live(&r), readSchema: needsSchema}
		return nil
	})
	return result, err
}

// first returns the first row that q selects, or nil.
func (c *call) first(ctx context.Context, q Query) (*row, error) {
	if err := c.beginScan(q, storage.Stale); err != nil {
		return nil, err
	}

	if c.mayOmit() {
		return c.firstAccepted(ctx, q)
	}

	// A process that lacks a unique index can have stored a duplicate. Returning one of the two would hide it.
	isUnique := c.isUniqueLookup()
	if r, handled, err := c.firstFast(ctx, isUnique); handled {
		return r, err
	}
	if !isUnique {
		c.setLimit(1)
		return c.next(ctx)
	}
	c.setLimit(2)
	first, err := c.next(ctx)
	if first == nil || c.exhausted() {
		return first, err
	}
	first = &row{key: bytes.Clone(first.key), value: bytes.Clone(first.value)} // the next batch reuses the memory
	second, err := c.next(ctx)
	if second != nil {
		err = c.duplicate(c.query.index.name, second.key)
	}
	return first, err
}

// firstAccepted is first for a query that may omit rows.
func (c *call) firstAccepted(ctx context.Context, q Query) (r *row, err error) {
	err = c.inOneState(ctx, q, func() (err error) {
		c.setLimit(1)
		r, err = c.next(ctx)
		return err
	})
	return r, err
}

// firstReadable is like first, but passes the records that cannot be decoded. It leaves their errors in c.unreadable.
func (c *call) firstReadable(ctx context.Context, q Query) (*row, error) {
	c.scan = scan{}
	if err := c.beginScan(q, storage.Stale); err != nil {
		return nil, err
	}
	for {
		r, err := c.next(ctx)
		if r == nil {
			return nil, err
		}
		if err = c.checkRecord(r.key, r.value); err == nil {
			return r, nil
		}
		c.unreadable.add(err)
	}
}

// firstFast is the fast path of first. It assumes that the schema has not changed since the last step.
func (c *call) firstFast(ctx context.Context, isUnique bool) (_ *row, handled bool, err error) {
	s := c.latest.Load()
	if s == nil || c.snapshot != nil || s.Migration.InProgress() {
		return nil, false, nil
	}
	lookup := storage.Lookup{
		Schema: s.raw, Section: storage.Keys, From: c.rest.low, To: c.rest.high, Reverse: c.query.reverse, Unique: isUnique,
	}
	if c.query.index != nil {
		x := s.built(c.position)
		if x == nil {
			return nil, false, nil
		}
		lookup.Section = x.Section
	}

	if handled, err = c.storage.FirstFast(ctx, c.target, &lookup, &c.match); !handled {
		return nil, false, nil
	}
	c.checkExpiry()
	if !c.match.Found {
		return nil, true, err
	}
	c.rows = append(c.rows, row{key: c.match.Key, value: c.match.Value})
	return &c.rows[0], true, err
}

// each calls f with each row that q selects, until f returns false. That includes the rows that a filter cannot decode.
// If f has ended the loop, each leaves no errors for missed.
func (c *call) each(ctx context.Context, q Query, f func(*row) bool) error {
	if err := c.beginScan(q, storage.Stale); err != nil {
		return err
	}
	for !c.exhausted() {
		if err := c.advance(ctx); err != nil {
			return err
		}
		rows := c.rows
		visit := f
		if c.mayOmit() {
			c.taken = len(rows)
			visit = func(r *row) bool { return c.visitAccepted(r, f) }
		} else {
			rows = c.takeRows()
		}

		// A change cannot move a record in the order of the keys or in a snapshot, nor into a batch that has been read.
		if c.query.index != nil && c.snapshot == nil && !c.exhausted() {
			if !c.eachTracked(rows, visit) {
				c.unindexed = nil
				return nil
			}
			continue
		}
		for i := range rows {
			if !visit(&rows[i]) {
				c.unindexed = nil
				return nil
			}
		}
	}
	return nil
}

// defaultPageSize is the number of rows of a page whose query has no limit.
const defaultPageSize = 100

// page calls add with each row of the page of a scan that has just begun, and returns the cursor of the next page. It
// leaves the errors of add in c.unreadable.
func (c *call) page(ctx context.Context, add func(*row) error) (cursor string, err error) {
	size := c.query.limit
	if size == 0 {
		size = defaultPageSize
	}
	c.setLimit(max(size+1, size)) // one more row shows whether another page follows; the sum may overflow

	for n := 0; ; n++ {
		reported := len(c.unreadable)
		r, err := c.next(ctx)
		if r == nil {
			return "", err
		}
		if n == size {
			c.unreadable = c.unreadable[:reported] // the others belong to the next page
			return c.query.cursor(c.field), nil
		}
		if n == size-1 {
			c.field = append(c.field[:0], r.position...) // the next batch reuses the row's memory
		}
		if err := add(r); err != nil {
			c.unreadable.add(err)
		}
	}
}

// all calls add with each row of a scan that has just begun. It leaves the errors of add in c.unreadable.
func (c *call) all(ctx context.Context, add func(*row) error) error {
	for {
		r, err := c.next(ctx)
		if r == nil {
			return err
		}
		if err := add(r); err != nil {
			c.unreadable.add(c.recordError(r.key, err))
		}
	}
}

// finishScan is like finish, but if err is nil, it returns the errors of the records that could not be decoded.
func (c *call) finishScan(op string, err error) error {
	if err != nil {
		return c.finish(op, err)
	}
	for _, missed := range c.missed() {
		c.unreadable.add(missed)
	}
	return c.finish(op, c.unreadable.err())
}
