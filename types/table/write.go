package table

import (
	"bytes"
	"context"
	"errors"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// write runs step, which may add data. It creates the table if necessary. If step needs the unique indexes to catch
// up, or the store is full of expired records, write deals with that and runs it again.
func (c *call) write(ctx context.Context, step func() error) error {
	waited := false
	for {
		err := c.run(ctx, storage.Writes|storage.Grows, func() error {
			clear(c.claimed)
			if c.schema.isMigrating && !c.migrates {
				return errMigrating
			}
			if !c.schema.exists {
				c.tx.Mark()
			}
			if written := c.schema.onWrite(); written != nil {
				c.tx.SetSchema(written)
			}
			return step()
		})
		if err == nil && c.schema.Copy.Finished {
			c.warnOutdated(c.schema.Copy.Name)
		}
		if err == errBehind {
			if err = c.catchUpUnique(ctx); err == nil {
				continue
			}
		}
		if err == nil || !scripterr.IsFull(err) {
			return err
		}
		if n, _, _ := c.reclaim(ctx); n > 0 {
			continue
		}
		if waited || !c.awaitReclaim(ctx) {
			return err
		}
		waited = true
	}
}

// failed reports whether err means that a call has no result. A write that too few replicas have confirmed has one.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

// put queues the writes that store a record with the given values for all declared indexes. old is the stored record
// with the same key, which may have expired or be missing.
func (c *call) put(key []byte, old, r *storage.Record, values *indexValues) error {
	c.loops.noteWrite(key)
	c.entries = c.schema.appendEntries(c.entries[:0], values)
	r.Entries = c.entries
	if err := c.checkSize(key, r); err != nil {
		return err
	}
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

// extractAll sets values to those of a newly encoded record for all declared indexes. It fails if the record could not
// be read back.
func (t *table) extractAll(record []byte, values *indexValues) error {
	values.reset()
	if len(t.indexes) == 0 && !t.types.layout.Fallible {
		return nil
	}
	err := t.extract(record, allIndexes, values)
	if err != nil && errors.Is(err, types.ErrDecode) {
		return errorf(types.ErrEncode, "the record could not be read back: %w", err)
	}
	return err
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
	deadline   int64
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
		_, err := c.insertAll(records)
		return err
	})
}

// insertAll queues the insertion of records, whose keys must differ. If one fails, it returns its index and its error.
func (c *call) insertAll(records []newRecord) (failed int, first error) {
	for i := range records {
		// The loop continues after an error, so that on a server one round trip fetches all that it reads.
		if err := c.insertOne(&records[i]); first == nil {
			failed = i
			first = err
		}
	}
	return failed, first
}

func (c *call) insertOne(r *newRecord) error {
	old := c.tx.Record(r.key)
	if c.tx.Live(&old) {
		return c.duplicate("", r.key)
	}
	return c.put(r.key, &old, &storage.Record{Deadline: r.deadline, Value: r.value}, &r.values)
}
