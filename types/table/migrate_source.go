package table

import (
	"bytes"
	"context"
	"crypto/rand"
	"slices"

	"github.com/residedb/reside/internal/table/storage"
)

// This file reads and marks the source of a migration.

// A sourceBatch is the result of one step on the source.
type sourceBatch struct {
	records []oldRecord // those that have not expired
	last    []byte      // the position of the last record, even if it has expired; nil if there is none
	atEnd   bool        // no record follows
	counter int64       // of IDs
	now     int64       // the time of the step, in Unix milliseconds
}

// readSource returns the batch of the source that follows the position after.
func (m *migration) readSource(ctx context.Context, after []byte) (batch sourceBatch, err error) {
	c := m.from
	c.releaseTx()
	var mode storage.Mode
	if c.snapshot != nil {
		mode = storage.Stale
	}
	_, err = c.transact(ctx, mode, checkIntact, func(tx *storage.Tx, _ *schema) error {
		records, last, err := readBatch(tx, region{section: storage.Keys}, after)
		batch = sourceBatch{atEnd: last == nil, counter: tx.StoredCounter()}
		if len(records) > 0 {
			batch.last = positionOf(&records[len(records)-1])
		}
		batch.records = slices.DeleteFunc(records, func(r oldRecord) bool { return !tx.Live(&r.stored) })
		batch.now = tx.Now()
		return err
	})
	return batch, err
}

// positionOf returns the position of r in the order of the keys.
func positionOf(r *oldRecord) []byte { return storage.AppendMember(nil, nil, r.key) }

// A sourceState is the result of a scan of the source.
type sourceState struct {
	digest digest // of all records
	prefix digest // of the records up to the position that was passed to scanSource
	len    int64
	last   []byte // the position of the last record

	// As of the end of the scan.
	counter int64
	now     int64
	exists  bool
	mark    storage.Copy
}

// outcome returns the outcome of a migration that ends with the source in this state.
func (s *sourceState) outcome(differs bool) outcome {
	return outcome{s.digest, s.mark.ID(), s.counter, differs}
}

// scanSource reads the whole source. copied is the last position that has been copied, or nil.
func (m *migration) scanSource(ctx context.Context, copied []byte) (*sourceState, error) {
	source := new(sourceState)
	for atEnd := false; !atEnd; {
		batch, err := m.readSource(ctx, source.last)
		if err != nil {
			return nil, err
		}
		for i := range batch.records {
			r := &batch.records[i]
			source.digest.add(r)
			if copied != nil && bytes.Compare(positionOf(r), copied) <= 0 {
				source.prefix = source.digest
			}
		}
		source.len += int64(len(batch.records))
		if batch.last != nil {
			source.last = batch.last
		}
		source.counter = batch.counter
		source.now = batch.now
		atEnd = batch.atEnd
	}

	// The mark is read last, so that it tells whether the source was dropped or written to during the scan.
	s, err := m.loadSourceSchema(ctx)
	if err != nil {
		return nil, err
	}
	if !s.exists {
		return &sourceState{now: source.now}, nil
	}
	source.exists = true
	source.mark = s.Copy
	return source, nil
}

// loadSourceSchema returns the current schema of the source.
func (m *migration) loadSourceSchema(ctx context.Context) (*schema, error) {
	c := m.beginOnSource()
	defer c.end()
	return c.loadSchema(ctx, 0)
}

// beginOnSource returns a call on the source, outside its snapshot, which may be older than the mark.
func (m *migration) beginOnSource() *call {
	h := m.from.handle
	h.snapshot = nil
	return h.begin()
}

// newTableID returns a random ID for the mark of a table. It is not 0.
func newTableID() uint64 { return hash64([]byte(rand.Text())) | 1 }

// identifySource returns the ID of the source, and first gives it one if necessary. The result is 0 if it cannot.
func (m *migration) identifySource(ctx context.Context, source *sourceState) (id uint64, _ error) {
	if id := source.mark.ID(); id != 0 {
		return id, nil
	}
	mark := storage.NewCopy(newTableID())
	written, err := m.changeSourceSchema(ctx, func(s *storage.Schema) {
		if s.Copy.ID() == 0 {
			// The source may be a copy too, whose earlier writes the new mark must not deny.
			mark.Outdated = s.Copy.Outdated || s.Migration.Started()
			s.Copy = mark
		}
		id = s.Copy.ID()
	})
	if !written {
		return 0, err
	}
	return id, nil
}

// isSourceWritable reports whether the source, as it was passed to Migrate, accepts a mark.
func (m *migration) isSourceWritable(ctx context.Context) (bool, error) {
	if m.from.snapshot != nil {
		return false, nil
	}
	return m.changeSourceSchema(ctx, func(*storage.Schema) {})
}

// changeSourceSchema rewrites the schema of the source, and reports whether it could. A source that is missing or
// read-only causes no error.
func (m *migration) changeSourceSchema(ctx context.Context, change func(*storage.Schema)) (written bool, _ error) {
	c := m.beginOnSource()
	defer c.end()
	s, err := c.transact(ctx, storage.Writes|storage.Optional, checkIntact, func(tx *storage.Tx, s *schema) error {
		if s.exists {
			changed := s.Clone()
			change(changed)
			tx.SetSchema(changed.Encode())
		}
		return nil
	})
	if c.cannotWrite(err) {
		return false, nil
	}
	if err != nil {
		return false, c.wrap("mark", err)
	}
	return s.exists, nil
}
