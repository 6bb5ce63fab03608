package table

import (
	"context"
	"errors"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/types"
)

// This file stores a record. set is the whole of Table.Set after the encoding, and the other writes use its parts.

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

// set stores an encoded record under the key at p.
func (c *call) set(ctx context.Context, p unsafe.Pointer, value []byte, o setOptions) error {
	if o.hasTTL && o.ttl <= 0 {
		return errTTL
	}
	key, err := c.encodeKey(p)
	if err != nil {
		return err
	}

	// The index functions are user code, so they run before the table is locked.
	values := &c.values
	if err := c.extractAll(value, values); err != nil {
		return err
	}

	// write begins a transaction and checks the schema before it calls the function, and commits afterward.
	_, err = c.write(ctx, func(tx *storage.Tx, s *schema) error {
		old := tx.Record(key)
		if o.insert && tx.Live(&old) {
			return c.duplicate("", key)
		}
		r := storage.Record{Value: value}
		if o.hasTTL {
			r.Deadline = deadlineAfter(tx, o.ttl)
		}
		return c.put(tx, s, key, &old, &r, values)
	})
	return err
}

// write is transact for a step that may add data. If the step needs the unique indexes to catch up, or the store is
// full of expired records, write deals with that and runs it again.
func (c *call) write(ctx context.Context, step stepFunc) (*schema, error) {
	waited := false
	for {
		s, err := c.transact(ctx, storage.Writes|storage.Grows, checkWritable, step)
		if len(c.writes) > 0 && !failed(err) {
			c.reportWrites()
		}
		if err == nil {
			return s, nil
		}

		if err == errBehind {
			err = c.catchUpUnique(ctx, s)
			if err == nil {
				continue
			}
		}
		if !scripterr.IsFull(err) {
			return s, err
		}

		// Expired records take room until they are reclaimed. This call deletes those of its own table. For those of
		// other tables it waits, but only once.
		if n, _, _ := c.reclaim(ctx); n > 0 {
			continue
		}
		if waited || !c.awaitReclaim(ctx) {
			return s, err
		}
		waited = true
	}
}

// prepareWrite begins each run of a step that may add data. It creates the table if necessary, and records the write in
// the schema.
func (c *call) prepareWrite(tx *storage.Tx, s *schema) {
	clear(c.claimed)
	c.writes = c.writes[:0]
	if !s.exists {
		tx.Mark()
	}
	if written := s.onWrite(); written != nil {
		tx.SetSchema(written)
	}
}

// outdateCopy records a write in the schema, for a step that changes a record without call.write.
func outdateCopy(tx *storage.Tx, s *schema) {
	if s.Copy.Started && !s.Copy.Outdated {
		changed := s.Clone()
		changed.Copy.Outdated = true
		tx.SetSchema(changed.Encode())
	}
}

// put queues the writes that store r, and that change the indexes to the given values for all declared ones. old is the
// stored record with the same key, which may have expired or be missing.
func (c *call) put(tx *storage.Tx, s *schema, key []byte, old, r *storage.Record, values *indexValues) error {
	if err := c.checkFunctions(); err != nil {
		return err
	}
	c.entries = s.appendEntries(c.entries[:0], values)
	r.Entries = c.entries
	c.noteWrite(tx, key, old, r.Entries)
	if err := c.checkSize(key, r); err != nil {
		return err
	}
	if err := c.requireUniqueIndexes(s); err != nil {
		return err
	}

	if tx.Live(old) {
		tx.Replace(key, old, r)
		return c.checkUnique(tx, s, key, old.Entries, r.Entries)
	}
	// The check of another record in this step may delete an expired one too, so none of its members can be kept.
	if old.Exists() {
		tx.Delete(key, old)
	}
	tx.Insert(key, r)
	return c.checkUnique(tx, s, key, nil, r.Entries)
}

// failed reports whether err means that a call has no result. An unconfirmed write has one.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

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
