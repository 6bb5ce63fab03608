package table

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"time"
	"weak"

	"github.com/residedb/reside/internal/base/buildid"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/types"
)

// This file checks that the index functions give the entries that are stored.
//
// A record lists its own entries, and every write stores both together. So each record can be checked on its own,
// whatever happens to the others meanwhile. Open checks a small table completely. It checks a sample of a larger one,
// and leaves the rest to a goroutine. A check that takes several batches is recorded in the schema, so that later
// processes of the same build continue or skip it.

// maxCheckedAtOpen is the number of records up to which Open checks all of them.
const maxCheckedAtOpen = 1000

// checkFunction returns an error if the declared index at the given position is known to have a changed function.
func (t *table) checkFunction(position int) error {
	if t.changedFunctions[position].Load() {
		return errChangedIndex(t.indexes[position], "was built by a function that gives other values")
	}
	return nil
}

// checkFunctions is like checkFunction for all declared indexes.
func (t *table) checkFunctions() error {
	for position := range t.changedFunctions {
		if t.changedFunctions[position].Load() {
			return t.checkFunction(position)
		}
	}
	return nil
}

// matchesEntries reports whether the function of the declared index at the given position gives each of records the
// entries that it has. s is the schema with which they were read.
func (t *table) matchesEntries(s *schema, position int, records []oldRecord) bool {
	x := s.stored[position]
	if x == nil {
		return true
	}
	var values indexValues
	var computed storage.Entries
	for i := range records {
		r := &records[i].stored
		stored := r.Entries.In(x.Section)
		isIndexed := !r.Entries.IsPending(x.Section) && (!x.Building || len(stored) > 0)
		if !isIndexed || records[i].expired {
			continue
		}

		values.reset()
		err := t.extract(r.Value, position, &values)
		if errors.Is(err, types.ErrDecode) { // each read of the record reports this
			continue
		}
		computed = values.appendEntries(computed[:0], position, x.Section)
		if err != nil || !bytes.Equal(computed, stored) {
			return false
		}
	}
	return true
}

// checkEntries is the part of the check that Open waits for. It reports whether the rest is left to the background.
func (h handle) checkEntries(ctx context.Context, state *inspection) (more bool, _ error) {
	if !slices.ContainsFunc(state.schema.stored, func(x *storage.Index) bool { return x != nil }) {
		return false, nil
	}
	compare := func(s *schema, records []oldRecord) error {
		for position := range h.indexes {
			h.changedFunctions[position].Store(!h.matchesEntries(s, position, records))
		}
		return h.checkFunctions()
	}
	if err := compare(state.schema, state.sample); err != nil {
		return false, err
	}
	if state.records <= int64(len(state.sample)) {
		return false, nil
	}
	if state.records > maxCheckedAtOpen {
		return true, nil
	}

	// One batch is enough unless the records are large.
	var check storage.IndexCheck
	for {
		s, records, last, err := h.readUnchecked(ctx, check.After, maxScanBatch)
		if err != nil {
			return false, err
		}
		if err := compare(s, records); err != nil {
			return false, err
		}
		if last == nil && check.After == nil {
			return false, nil
		}
		check = h.advanceCheck(check, s, last)
		if check.Done {
			h.saveCheck(ctx, s, check)
			return false, nil
		}
	}
}

// readUnchecked returns up to limit records that follow the position after, which may be nil, and the schema. last is
// the position that it has reached, or nil at the end of the table.
func (h handle) readUnchecked(
	ctx context.Context, after []byte, limit int,
) (s *schema, records []oldRecord, last []byte, err error) {
	var rest interval
	if after != nil {
		rest.skipThrough(string(after), false)
	}
	c := h.beginMaintenance()
	defer c.end()
	s, err = c.transact(ctx, storage.Stale, checkIntact, func(tx *storage.Tx, _ *schema) error {
		records = records[:0]
		last = nil
		size := 0
		low, high := tx.Bounds(storage.Keys, rest.low, rest.high)
		span := storage.Span{Low: low, High: high, Limit: tx.Fit(limit), Prefetch: true}
		for i, member := range tx.Members(span) {
			_, position := storage.CutSection(member)
			_, key := storage.SplitMember(position)

			// Unlike tx.Record, this passes a missing or malformed record, which says nothing about the functions.
			c.field = append(storage.Keys.Append(c.field[:0]), key...)
			raw := bytes.Clone(tx.Field(c.field))
			if r, ok := storage.ParseRecord(raw); ok {
				records = append(records, oldRecord{stored: r, expired: !tx.Live(&r)})
			}
			size += len(raw)
			if i == span.Limit-1 || size >= storage.MaxPrefetch {
				last = bytes.Clone(position)
				break
			}
		}
		return nil
	})
	return s, records, last, err
}

// advanceCheck returns the state of a check after a batch that was read with the schema s, and has ended at last.
func (t *table) advanceCheck(check storage.IndexCheck, s *schema, last []byte) storage.IndexCheck {
	stored := s.IndexCheck(t.checkID(s))
	if check.After != nil && check.ID != stored.ID { // an index has been built again, so the earlier batches do not count
		return stored
	}

	// Another process of this build may be further.
	if last == nil || stored.Done {
		return storage.IndexCheck{ID: stored.ID, Done: true}
	}
	if bytes.Compare(stored.After, last) > 0 {
		return stored
	}
	return storage.IndexCheck{ID: stored.ID, After: last}
}

// checkID identifies the build of the program, its types, and its functions for the indexes in s. It returns "" if the
// build is unknown. One build can have several functions for an index, as a test does.
func (t *table) checkID(s *schema) string {
	build := buildid.Get()
	if build == "" {
		return ""
	}
	text := fmt.Appendln(nil, build, t.types.fingerprint, t.types.accepted)
	for position, x := range s.stored {
		if x != nil {
			text = fmt.Appendln(text, x.Section, x.Name, runtime.FuncForPC(t.indexes[position].function).Name())
		}
	}
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%x", sum[:8])
}

// saveCheck records check, whose last batch was read with the schema s. It ignores a failure, as on a replica, which
// only makes the next process repeat the work.
func (h handle) saveCheck(ctx context.Context, s *schema, check storage.IndexCheck) {
	if check.ID == "" || s.IndexCheck(check.ID).Done {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	c := h.beginMaintenance()
	defer c.end()
	_, _ = c.transact(ctx, storage.Writes|storage.Optional, checkIntact, func(tx *storage.Tx, s *schema) error {
		stored := s.IndexCheck(check.ID)
		isFurther := check.Done || bytes.Compare(check.After, stored.After) > 0
		if s.exists && !stored.Done && isFurther {
			changed := s.Clone()
			changed.SetIndexCheck(check)
			tx.SetSchema(changed.Encode())
		}
		return nil
	})
}

const checkTask = "checking the indexes of a table"

// startCheck runs the check of a large table in a goroutine, which ends with the check or the store.
func (t *table) startCheck(s *schema) {
	go t.client.Contained(checkTask, func() { t.resumeCheck(s.IndexCheck(t.checkID(s)), failurePause) })()
}

// resumeCheck continues check. If that fails, it sets a timer to try again after pause, which does not keep t alive.
func (t *table) resumeCheck(check storage.IndexCheck, pause time.Duration) {
	h := handle{t, t.home, nil}
	err := h.runCheck(t.client.Context(), &check)
	if err == nil || t.client.Err() != nil {
		return
	}
	h.logFailure(err)

	const maxPause = 10 * time.Minute
	ref := weak.Make(t)
	t.client.At(t.client.Now()+pause.Milliseconds(), func() {
		if t := ref.Value(); t != nil && t.client.Err() == nil {
			go t.client.Contained(checkTask, func() { t.resumeCheck(check, min(2*pause, maxPause)) })()
		}
	})
}

// runCheck advances check until it is done.
func (h handle) runCheck(ctx context.Context, check *storage.IndexCheck) error {
	// A change of the schema makes the transactions on a server run again, so progress is saved at growing intervals.
	began := time.Now()
	saveAfter := maintenancePause
	for !check.Done {
		batchBegan := time.Now()
		s, records, last, err := h.readUnchecked(ctx, check.After, batchSize)
		if err != nil {
			return err
		}
		if !h.markChangedFunctions(s, records) {
			return nil
		}
		busy := time.Since(batchBegan)

		// After a mismatch, the check goes on for the other indexes. The next process must find the mismatch again.
		*check = h.advanceCheck(*check, s, last)
		elapsed := time.Since(began)
		isDue := check.Done || elapsed >= saveAfter
		if isDue && h.checkFunctions() == nil {
			h.saveCheck(ctx, s, *check)
			saveAfter = 2 * elapsed
		}

		// The check leaves at least half of the time to the program and to the server.
		if !check.Done {
			select {
			case <-time.After(min(busy, maintenancePause)):
			case <-ctx.Done():
			}
		}
	}
	return nil
}

// markChangedFunctions disables the indexes whose functions do not match records, and reports whether any is left.
func (t *table) markChangedFunctions(s *schema, records []oldRecord) (anyLeft bool) {
	for position, x := range t.indexes {
		if t.changedFunctions[position].Load() {
			continue
		}

		// A function that panics is not the one that has indexed the record.
		matches := false
		t.client.Contained(checkTask, func() { matches = t.matchesEntries(s, position, records) })()
		if matches {
			anyLeft = true
			continue
		}

		t.changedFunctions[position].Store(true)
		const message = "table: queries on an index and writes fail, because its function has changed"
		t.client.Log().Emit(message+t.name+x.name, slog.LevelError, message, "table", t.name, "index", x.name,
			"error", t.checkFunction(position).Error())
		t.client.Log().FlushDefault()
	}
	return anyLeft
}
