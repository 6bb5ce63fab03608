package table

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file brings an index up to date.
//
// Every write depends on the stored schema. Once an index is in it, each writer therefore gives its record either the
// index's entries or, if it lacks the index, a place among the index's pending records. That leaves two kinds of
// records without entries: the older ones, which a build visits in the order of their keys, and the pending ones.
//
// Both are indexed in batches. One step reads a batch, the index function runs without a lock, and another step
// rewrites the records that are unchanged. The others have been dealt with by their writers.

// A builder rewrites the entries of stored records.
type builder struct {
	*call
	position int          // of the declared index to compute, or notDeclared
	mode     storage.Mode // of the steps that write
	strict   bool         // a duplicate, or a value that cannot be encoded, is an error
	skipped  int          // the number of records that it could not decode
	batches  int          // the number of batches that it may still write
}

// An oldRecord is a record of a batch.
type oldRecord struct {
	key     []byte
	stored  storage.Record
	values  *indexValues // nil if they are not computed
	expired bool         // set only for the check of the index functions
	changed bool         // it has changed since it was read
}

func (h handle) newBuilder(position int, mode storage.Mode) builder {
	b := builder{call: h.beginMaintenance(), position: position, mode: mode, batches: math.MaxInt}
	b.claimed = map[string][]byte{}
	b.unique.caughtUp = true
	return b
}

// catchUp builds the declared index at the given position if necessary, and indexes its pending records. mode is 0 or
// storage.Optional.
func (h handle) catchUp(ctx context.Context, position int, mode storage.Mode) error {
	b := h.newBuilder(position, mode|storage.Writes|storage.Grows)
	defer b.end()
	if !h.inTx() {
		// A transaction must not wait here, because the holder may be waiting for the transaction's keys.
		select {
		case h.catchingUp <- struct{}{}:
			defer func() { <-h.catchingUp }()
		case <-ctx.Done():
			return ctx.Err()
		}
	} else if h.target.Remote != nil {
		b.batches = 2 // more would amount to downloading the table
	}

	err := b.build(ctx)
	if err == nil {
		err = b.indexPending(ctx)
	}
	if err != nil && h.inTx() {
		h.catchUpLater(position)
	}
	return err
}

// cannotWrite reports whether err means that the caller may read but not write, at least for now.
func (t *table) cannotWrite(err error) bool {
	if t.readsCopy() && errors.Is(err, sharding.ErrUnavailable) {
		return true
	}
	for _, cause := range []error{store.ErrReplica, store.ErrReadOnly, store.ErrNoMemory, store.ErrDisk, store.ErrNoReplicas} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return storage.Denied(err)
}

// explainCatchUp returns the error of a query whose index has failed to catch up with the error err.
func (t *table) explainCatchUp(position int, err error) error {
	if !t.cannotWrite(err) {
		return err
	}
	return errorf(ErrIndexNotReady, "the index %q is not up to date, and this call cannot update it: %w",
		t.indexes[position].name, err)
}

// beginBatch forgets the reads of the last batch, and counts the new one.
func (b *builder) beginBatch() error {
	b.releaseTx()
	if b.batches == 0 {
		return errorf(ErrIndexNotReady, "the index %q is too far behind to be updated in a transaction on a server; "+
			"it is being updated in the background", b.indexes[b.position].name)
	}
	return nil
}

// build adds the index to the stored schema and indexes the existing records, as far as that has not been done.
func (b *builder) build(ctx context.Context) error {
	for {
		if err := b.beginBatch(); err != nil {
			return err
		}
		var x *storage.Index
		var progress, last []byte
		var records []oldRecord
		_, err := b.transact(ctx, 0, checkIntact, func(tx *storage.Tx, s *schema) (err error) {
			x = s.stored[b.position]
			if x == nil || !x.Building {
				return nil
			}
			progress = bytes.Clone(tx.Field(storage.ProgressField(x.Section)))
			records, last, err = readBatch(tx, region{section: storage.Keys}, progress)
			return err
		})

		switch {
		case err != nil:
		case x == nil:
			err = b.register(ctx)
		case x.Building:
			err = b.buildBatch(ctx, x.Section, records, progress, last)
		default:
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// register adds the index to the stored schema, unless another process has done that.
func (b *builder) register(ctx context.Context) error {
	_, err := b.transact(ctx, b.mode, checkIntact, func(tx *storage.Tx, s *schema) error {
		if s.stored[b.position] != nil {
			return nil
		}
		changed := s.Clone()
		x := b.indexes[b.position]
		if err := addIndex(changed, x.name, x.codec.Shape(), x.unique, true); err != nil {
			return err
		}
		tx.SetSchema(changed.Encode())
		return nil
	})
	return err
}

// buildBatch indexes records, which follow the position progress, and advances the build of the index in the given
// section to the position last. If last is nil, it completes the build.
func (b *builder) buildBatch(
	ctx context.Context, section storage.Section, records []oldRecord, progress, last []byte,
) error {
	if err := b.compute(records); err != nil {
		return err
	}
	field := storage.ProgressField(section)
	for {
		var n int
		var reached []byte
		err := b.writeBatch(ctx, func(tx *storage.Tx, s *schema) error {
			b.resetChecks()
			x := s.stored[b.position]
			if x == nil || x.Section != section || !x.Building || !bytes.Equal(tx.Field(field), progress) {
				n = len(records) // another process has built this batch, or dropped the index
				return nil
			}
			n, reached = fitBatch(tx, records, last)
			if reached != nil {
				tx.SetField(field, reached)
				return b.rewrite(tx, s, records[:n])
			}
			changed := s.Clone()
			changed.Indexes[changed.Find(x.Name)].Building = false
			tx.SetSchema(changed.Encode())
			tx.DeleteField(field)
			return b.rewrite(tx, s, records)
		})
		if err != nil || n == len(records) {
			return err
		}
		records = records[n:]
		progress = reached
	}
}

// fitBatch returns how many records the running step may write, and the position that it then reaches. The records are
// in the order of their keys, and their batch ends at the position last.
func fitBatch(tx *storage.Tx, records []oldRecord, last []byte) (n int, reached []byte) {
	n = tx.Fit(len(records))
	if n == len(records) {
		return n, last
	}
	return n, positionOf(&records[n-1])
}

// indexPending indexes the records that were pending when it was called.
func (b *builder) indexPending(ctx context.Context) error {
	// A record stays pending if, say, its TTL changes at the wrong moment. So a pass that has skipped one is repeated.
	const maxPasses = 3
	b.strict = false
	for range maxPasses {
		skipped, err := b.rewriteRegion(ctx, func(s *schema) (region, bool) {
			if x := s.built(b.position); x != nil {
				return pendingRegion(x.Section), true
			}
			return region{}, false
		})
		if !skipped || err != nil {
			return err
		}
	}
	return nil
}

// A region is a range of the positions in a section.
type region struct {
	section storage.Section
	interval
}

// pendingRegion returns the region of the pending records of the index with section s.
func pendingRegion(s storage.Section) region {
	from, to := storage.PendingRange(s)
	return region{storage.Pending, interval{from, to}}
}

// rewriteRegion rewrites the records of all members of a region. Each step gets the region from current, which reports
// false if it no longer exists. skipped reports whether a record was skipped because it had changed.
func (b *builder) rewriteRegion(ctx context.Context, current func(*schema) (region, bool)) (skipped bool, _ error) {
	var after []byte
	for {
		if err := b.beginBatch(); err != nil {
			return false, err
		}
		var records []oldRecord
		var last []byte
		_, err := b.transact(ctx, 0, checkIntact, func(tx *storage.Tx, s *schema) (err error) {
			records = nil
			last = nil
			if r, ok := current(s); ok {
				records, last, err = readBatch(tx, r, after)
			}
			return err
		})
		if err != nil || len(records) == 0 {
			return skipped, err
		}

		if err := b.compute(records); err != nil {
			return false, err
		}
		if err := b.rewriteBatch(ctx, records); err != nil {
			return false, err
		}
		for i := range records {
			skipped = skipped || records[i].changed
		}
		if last == nil {
			return skipped, nil
		}
		after = last
	}
}

// rewriteBatch rewrites records, in as many steps as they need.
func (b *builder) rewriteBatch(ctx context.Context, records []oldRecord) error {
	for len(records) > 0 {
		var n int
		err := b.writeBatch(ctx, func(tx *storage.Tx, s *schema) error {
			b.resetChecks()
			n = tx.Fit(len(records))
			return b.rewrite(tx, s, records[:n])
		})
		if err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}

// readBatch returns the records of the members of rest that follow the position after, which may be nil. It also returns
// the position of the last member that it has read, or nil if that ends the region.
func readBatch(tx *storage.Tx, rest region, after []byte) (records []oldRecord, last []byte, err error) {
	if after != nil {
		rest.skipThrough(string(after), false)
	}
	low, high := tx.Bounds(rest.section, rest.low, rest.high)
	size := 0
	seen := map[string]bool{} // a record can have several members
	for i, member := range tx.Members(storage.Span{Low: low, High: high, Limit: batchSize, Prefetch: true}) {
		_, position := storage.CutSection(member)
		_, key := storage.SplitMember(position)
		r := tx.Record(key)
		if !r.Exists() {
			err = errNoRecord
		} else if !seen[string(key)] {
			seen[string(key)] = true
			records = append(records, oldRecord{key: bytes.Clone(key), stored: r.Clone()})
		}

		size += len(r.Raw)
		if i == batchSize-1 || size >= storage.MaxPrefetch {
			return records, bytes.Clone(position), err
		}
	}
	return records, nil, err
}

// compute runs the index function on records. A record that cannot be indexed gets no values, so that it stays or
// becomes pending. If b is strict, that applies only to as many undecodable records as a query can read.
func (b *builder) compute(records []oldRecord) error {
	if b.position == notDeclared {
		return nil
	}
	if err := b.checkFunction(b.position); err != nil {
		return err
	}
	all := make([]indexValues, len(records))
	for i := range records {
		err := b.extractStored(records[i].key, records[i].stored.Value, b.position, &all[i])
		if err == nil {
			records[i].values = &all[i]
			continue
		}
		b.skipped++
		isTolerated := errors.Is(err, types.ErrDecode) && (b.skipped < batchSize || b.types.acceptsUnreadable())
		if b.strict && !isTolerated {
			return b.unindexableError(records[i].key, err)
		}
	}
	return nil
}

// unindexableError returns the error of a build that the record with the given key stops, because of err.
func (t *table) unindexableError(key []byte, err error) error {
	remedy := "open the table without the index, and replace or remove the record"
	if errors.Is(err, types.ErrDecode) {
		remedy = unreadableRemedy
	}
	return fmt.Errorf("a stored record cannot be indexed: %w; %s", t.recordError(key, err), remedy)
}

// writeBatch runs a step that calls resetChecks and then rewrite. It logs the duplicates that the step has tolerated.
func (b *builder) writeBatch(ctx context.Context, step stepFunc) error {
	b.batches--
	b.unique.tolerate = !b.strict
	_, err := b.transact(ctx, b.mode, checkIntact, step)
	if err == nil && b.unique.duplicates > 0 {
		const message = "table: a process that lacks a unique index has stored duplicates"
		b.client.Log().Emit(message+b.name, slog.LevelWarn, message,
			"table", b.name, "index", b.indexes[b.position].name, "records", b.unique.duplicates)
	}
	return err
}

// resetChecks forgets what an earlier run of a step has found in the unique indexes.
func (b *builder) resetChecks() {
	clear(b.claimed)
	b.unique.duplicates = 0
}

// rewrite queues the writes that give each unchanged record the entries for the current schema.
func (b *builder) rewrite(tx *storage.Tx, s *schema, records []oldRecord) (first error) {
	for i := range records {
		r := &records[i]
		if r.changed { // it is not read again, so that a record that changes all the time cannot hold up the others
			continue
		}
		old := tx.Record(r.key)
		if !bytes.Equal(old.Raw, r.stored.Raw) {
			r.changed = true
			continue
		}
		if !tx.Live(&old) {
			tx.Delete(r.key, &old)
			continue
		}

		b.entries = s.appendKeptEntries(b.entries[:0], old.Entries, b.position, r.values)
		indexed := storage.Record{Deadline: old.Deadline, Entries: b.entries, Value: old.Value}
		if len(indexed.Entries) > len(old.Entries) { // an index can be dropped from a record of any size
			err := b.checkSize(r.key, &indexed)
			if err != nil && b.strict {
				return b.unindexableError(r.key, err)
			}
			if err != nil { // it stays or becomes pending, where queries still find it
				b.entries = s.appendKeptEntries(b.entries[:0], old.Entries, b.position, nil)
				indexed.Entries = b.entries
			}
		}
		if bytes.Equal(b.entries, old.Entries) {
			continue
		}
		tx.Replace(r.key, &old, &indexed)
		// The loop continues after an error, so that on a server one round trip fetches all that it reads.
		if err := b.checkUnique(tx, s, r.key, old.Entries, b.entries); first == nil {
			first = err
		}
	}
	return first
}
