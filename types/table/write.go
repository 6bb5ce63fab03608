package table

import (
	"bytes"
	"context"
	"errors"
	"math"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table/internal/storage"
	"github.com/residedb/reside/types/table/internal/tuple"
)

// write runs step, which may add data. It creates the table if necessary. If step needs the unique indexes to catch
// up, or the store is full of expired records, write deals with that and runs it again.
func (c *call) write(ctx context.Context, step func() error) error {
	for {
		err := c.run(ctx, storage.Writes|storage.Grows, func() error {
			clear(c.claimed)
			if !c.schema.exists {
				c.tx.SetSchema(c.schema.raw)
				c.tx.Mark()
			}
			return step()
		})
		if err == errBehind {
			if err = c.catchUpUnique(ctx); err == nil {
				continue
			}
		}
		if err == nil || !errors.Is(err, store.ErrNoMemory) {
			return err
		}
		if n, _, _ := c.reclaim(ctx); n == 0 {
			return err
		}
	}
}

// put queues the writes that store a record with the given values for all declared indexes. old is the stored record
// with the same key, which may have expired or be missing.
func (c *call) put(key []byte, old, r *storage.Record, values *indexValues) error {
	c.entries = c.schema.appendEntries(c.entries[:0], values)
	r.Entries = c.entries
	if err := c.requireUniqueIndexes(); err != nil {
		return err
	}

	if c.tx.Live(old) {
		c.tx.Replace(key, old, r)
		return c.checkUnique(key, old.Entries, r.Entries)
	}
	// The check of another record in this step may delete an expired one too, so none of its members can be kept.
	if old.Exists() {
		c.tx.Delete(key, old)
	}
	c.tx.Insert(key, r)
	return c.checkUnique(key, nil, r.Entries)
}

// extractAll sets values to those of an encoded record for all declared indexes.
func (t *table) extractAll(record []byte, values *indexValues) error {
	values.reset()
	if len(t.indexes) == 0 {
		return nil
	}
	return t.extract(record, allIndexes, values)
}

// setOptions are the variants of a call that stores one record.
type setOptions struct {
	insert bool // fail if the key exists
	hasTTL bool
	ttl    time.Duration
}

// op returns the name of the operation in errors.
func (o setOptions) op() string {
	if o.insert {
		return "insert"
	}
	return "set"
}

var errTTL = errorf(store.ErrExpiry, "the TTL must be positive")

// deadline returns the expiration time of a record that gets the given TTL now.
func (c *call) deadline(ttl time.Duration) int64 {
	return max(c.tx.Now()+command.MillisOf(ttl), 1) // a test's clock may be before 1970, and 0 means no TTL
}

// set stores c.value under the key at p.
func (c *call) set(ctx context.Context, p unsafe.Pointer, o setOptions) error {
	if o.hasTTL && o.ttl <= 0 {
		return errTTL
	}
	if err := c.setKey(p); err != nil {
		return err
	}
	if err := c.extractAll(c.value, &c.values); err != nil {
		return err
	}
	return c.write(ctx, func() error {
		old := c.tx.Record(c.key)
		if o.insert && c.tx.Live(&old) {
			return c.duplicate("", c.key)
		}
		r := storage.Record{Value: c.value}
		if o.hasTTL {
			r.Deadline = c.deadline(o.ttl)
		}
		return c.put(c.key, &old, &r, &c.values)
	})
}

// A newRecord is an encoded record of a batch.
type newRecord struct {
	key, value []byte
	values     indexValues
}

// newRecord returns a copy of the record in c.value, with the key at p.
func (c *call) newRecord(p unsafe.Pointer) (r newRecord, err error) {
	if err := c.setKey(p); err != nil {
		return r, err
	}
	r.key = bytes.Clone(c.key)
	r.value = bytes.Clone(c.value)
	err = c.extractAll(r.value, &r.values)
	return r, err
}

// insertMany inserts all records or none.
func (c *call) insertMany(ctx context.Context, records []newRecord) error {
	if len(records) == 0 {
		return ctx.Err()
	}
	keys := make(map[string]bool, len(records))
	for i := range records {
		if keys[string(records[i].key)] {
			return c.duplicate("", records[i].key)
		}
		keys[string(records[i].key)] = true
	}

	c.claimed = map[string][]byte{}
	return c.write(ctx, func() error {
		var first error
		for i := range records {
			// The loop continues after an error, so that on a server one round trip fetches all that it reads.
			if err := c.insertOne(&records[i]); first == nil {
				first = err
			}
		}
		return first
	})
}

func (c *call) insertOne(r *newRecord) error {
	old := c.tx.Record(r.key)
	if c.tx.Live(&old) {
		return c.duplicate("", r.key)
	}
	return c.put(r.key, &old, &storage.Record{Value: r.value}, &r.values)
}

// nextID stores in the key at p an ID that has not been generated before. If taken is set, the previous ID was the key
// of a record, and the new one is greater than all keys.
func (c *call) nextID(ctx context.Context, p unsafe.Pointer, taken bool) error {
	if !c.table.key.IsInteger() {
		return errorf(store.ErrOptions, "generated keys are integers, but the key type is %s", c.table.key.Type())
	}
	id, err := c.increment(ctx, 1)
	if err != nil {
		return err
	}

	// A table that has had no generated ID may have been filled by other calls, as in an import.
	isFirst := id == 1 && c.schema.exists
	if taken || isFirst {
		last, err := c.lastID(ctx)
		if err == nil && last >= id {
			id, err = c.increment(ctx, last-id+1)
		}
		if err != nil {
			return err
		}
	}
	if !c.table.key.Decode(tuple.AppendInt(nil, id), p) {
		return errorf(store.ErrOverflow, "the next ID does not fit the key type %s", c.table.key.Type())
	}
	return nil
}

func (c *call) increment(ctx context.Context, n int64) (int64, error) {
	err := c.write(ctx, func() error {
		c.tx.Increment(n)
		return nil
	})
	if failed(err) {
		return 0, err
	}
	// Replicas receive writes in order, so the confirmation of the record covers the counter.
	return c.tx.Counter(), nil
}

// lastID returns the greatest key of a table with integer keys, or 0 if it is empty.
func (c *call) lastID(ctx context.Context) (id int64, err error) {
	err = c.run(ctx, 0, func() error {
		id = 0
		low, high := c.tx.Bounds(storage.Keys, "", "")
		for _, member := range c.tx.Members(storage.Span{Low: low, High: high, Reverse: true, Limit: 1}) {
			_, key := storage.SplitMember(member)
			var fits bool
			if id, _, fits = tuple.CutInt(key); !fits || id == math.MaxInt64 {
				return errorf(store.ErrOverflow, "there is no ID after the greatest key")
			}
		}
		return nil
	})
	return id, err
}

// isKeyTaken reports whether err says that a record with the same key exists.
func isKeyTaken(err error) bool {
	duplicate, ok := err.(*DuplicateError) //nolint:errorlint // a wrapped one comes from a codec
	return ok && duplicate.Index == ""
}

var errNotFound = errorf(store.ErrNoSuchKey, "no record has this key")

// errConflict is returned by a step that finds that a record has changed since it was read.
var errConflict = errors.New("table: internal signal: the record has changed")

// beginUpdate reads the record with the key at p into c.copies.
func (c *call) beginUpdate(ctx context.Context, p unsafe.Pointer) error {
	if err := c.setKey(p); err != nil {
		return err
	}
	return c.run(ctx, 0, func() error {
		old := c.tx.Record(c.key)
		if !c.tx.Live(&old) {
			return errNotFound
		}
		c.copies = append(c.copies[:0], old.Value...)
		return nil
	})
}

// commitUpdate stores c.value, provided that the record is still the one in c.copies. Otherwise it reads the record
// into c.copies again, and reports that the caller must repeat its change.
func (c *call) commitUpdate(ctx context.Context, conflicts *storage.Backoff) (again bool, err error) {
	if err := c.extractAll(c.value, &c.values); err != nil {
		return false, err
	}
	var current []byte
	err = c.write(ctx, func() error {
		old := c.tx.Record(c.key)
		if !c.tx.Live(&old) {
			return errNotFound
		}
		if !bytes.Equal(old.Value, c.copies) {
			current = bytes.Clone(old.Value)
			return errConflict
		}
		return c.put(c.key, &old, &storage.Record{Deadline: old.Deadline, Value: c.value}, &c.values)
	})
	if err != errConflict {
		return false, err
	}

	// In a transaction there is no other writer, so each run of the function would cause the same conflict.
	if c.inTx() {
		return false, errorf(store.ErrChanged, "the function has changed its own record through the table")
	}
	c.copies = current
	err = conflicts.Wait(ctx)
	return err == nil, err
}

// remove removes the record with the key at p, and reports whether it existed.
func (h handle) remove(ctx context.Context, p unsafe.Pointer) (existed bool, err error) {
	c := h.begin()
	if err = c.setKey(p); err == nil {
		err = c.run(ctx, storage.Writes, func() error {
			old := c.tx.Record(c.key)
			existed = c.tx.Live(&old)
			if old.Exists() {
				c.tx.Delete(c.key, &old)
			}
			return nil
		})
	}
	return existed && !failed(err), c.finish("remove", err)
}

// failed reports whether err means that a call has no result. A write that too few replicas have confirmed has one.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

// removeRange removes the records that q selects, one batch at a time.
func (h handle) removeRange(ctx context.Context, q Query) (removed int64, err error) {
	c := h.begin()
	err = c.beginScan(q, 0)
	bounded := c.query.index == nil || c.query.limit == 0
	for err == nil && !c.exhausted() {
		if err = c.fill(ctx, batchSize); err != nil {
			break
		}
		if !bounded && !c.atEnd && len(c.rows) < c.left {
			bounded = true
			err = c.boundByLimit(ctx)
			continue
		}
		var n int64
		n, err = c.removeRows(ctx, c.takeRows())
		if !failed(err) {
			removed += n
		}
	}
	return removed, c.finish("remove range", err)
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

	if c.query.reverse {
		c.selected.raiseLow(string(last))
	} else {
		c.selected.lowerHigh(string(last) + "\x00")
	}
	c.rest = c.selected
	c.atEnd = false
	c.setLimit(c.query.limit)
	return nil
}

// removeRows removes the records of rows, except those that have left the scan's range since they were read.
func (c *call) removeRows(ctx context.Context, rows []row) (n int64, err error) {
	if len(rows) == 0 {
		return 0, nil
	}
	removed := make(map[string]bool, len(rows))
	err = c.run(ctx, storage.Writes, func() error {
		clear(removed)
		for i := range rows {
			key := rows[i].key
			r := c.tx.Record(key)
			if removed[string(key)] || !c.tx.Live(&r) {
				continue
			}
			if bytes.Equal(r.Value, rows[i].value) || c.countSelected(key, &r) > 0 {
				c.tx.Delete(key, &r)
				removed[string(key)] = true
			}
		}
		return nil
	})
	return int64(len(removed)), err
}
