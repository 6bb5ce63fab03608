package table

import (
	"bytes"
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
)

// This file inserts a batch of records, for InsertMany and Migrate.

// A newRecord is an encoded record of a batch.
type newRecord struct {
	key, value []byte
	values     indexValues
	deadline   int64
}

// newRecord returns a copy of an encoded record, with the key at p.
func (c *call) newRecord(p unsafe.Pointer, value []byte) (newRecord, error) {
	key, err := c.encodeKey(p)
	if err != nil {
		return newRecord{}, err
	}
	r := newRecord{key: bytes.Clone(key), value: bytes.Clone(value)}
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
	_, err := c.write(ctx, func(tx *storage.Tx, s *schema) error {
		_, err := c.insertAll(tx, s, records)
		return err
	})
	return err
}

// insertAll queues the insertion of records, whose keys must differ. If one fails, it returns its index and its error.
func (c *call) insertAll(tx *storage.Tx, s *schema, records []newRecord) (failed int, first error) {
	for i := range records {
		// The loop continues after an error, so that on a server one round trip fetches all that it reads.
		if err := c.insertOne(tx, s, &records[i]); first == nil {
			failed = i
			first = err
		}
	}
	return failed, first
}

func (c *call) insertOne(tx *storage.Tx, s *schema, r *newRecord) error {
	old := tx.Record(r.key)
	if tx.Live(&old) {
		return c.duplicate("", r.key)
	}
	return c.put(tx, s, r.key, &old, &storage.Record{Deadline: r.deadline, Value: r.value}, &r.values)
}
