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
// and leaves the rest to a goroutine. A check that takes several batches is recorded in the table, so that later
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

// matchesEntries reports whether the function of the declared index at the given position gives r the entries that it
// has. s is the schema with which r was read.
func (t *table) matchesEntries(s *schema, position int, r *oldRecord) bool {
	x := s.stored[position]
	if x == nil {
		return true
	}
	stored := r.stored.Entries.In(x.Section)
	isIndexed := !r.stored.Entries.IsPending(x.Section) && (!x.Building || len(stored) > 0)
	if !isIndexed || r.expired {
		return true
	}

	var values indexValues
	err := t.extract(r.stored.Value, position, &values)
	if errors.Is(err, types.ErrDecode) { // each read of the record reports this
		return true
	}
	return err == nil && bytes.Equal(values.appendEntries(nil, position, x.Section), stored)
}

// checkEntries is the part of the check that Open waits for. It reports whether the rest is left to the background.
func (h handle) checkEntries(ctx context.Context, state *inspection) (more bool, _ error) {
	if !slices.ContainsFunc(state.schema.stored, func(x *storage.Index) bool { return x != nil }) {
		return false, nil
	}
	compare := func(s *schema, records []oldRecord) error {
		for position := range h.indexes {
			differs := func(r oldRecord) bool { return !h.matchesEntries(s, position, &r) }
			h.changedFunctions[position].Store(slices.ContainsFunc(records, differs))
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
		return true, h.recheckMismatches(ctx)
	}

	// One batch is enough unless the records are large.
	var check storage.IndexCheck
	for {
		batch, err := h.readUnchecked(ctx, check.After, maxScanBatch)
		if err != nil {
			return false, err
		}
		if err := compare(batch.schema, batch.records); err != nil {
			return false, err
		}
		if batch.last == nil && check.After == nil {
			return false, nil
		}
		check = batch.advance(check)
		if check.Done {
			h.saveCheck(ctx, check, batch.saved)
			return false, nil
		}
	}
}

// A checkBatch is the result of one step of a check.
type checkBatch struct {
	schema  *schema
	records []oldRecord
	last    []byte             // the position that the step has reached, or nil at the end of the table
	saved   storage.IndexCheck // the stored progress of this build
}

// readUnchecked returns up to limit records that follow the position after, which may be nil.
func (h handle) readUnchecked(ctx context.Context, after []byte, limit int) (batch checkBatch, _ error) {
	var rest interval
	if after != nil {
		rest.skipThrough(string(after), false)
	}
	var checks storage.IndexChecks
	c := h.beginMaintenance()
	defer c.end()
	_, err := c.transact(ctx, storage.Stale, checkIntact, func(tx *storage.Tx, s *schema) error {
		batch = checkBatch{schema: s}
		checks = tx.IndexChecks()
		total := 0
		low, high := tx.Bounds(storage.Keys, rest.low, rest.high)
		span := storage.Span{Low: low, High: high, Limit: tx.Fit(limit), Prefetch: true}
		for i, member := range tx.Members(span) {
			_, position := storage.CutSection(member)
			_, key := storage.SplitMember(position)
			var size int
			batch.records, size = c.appendForCheck(tx, batch.records, key)
			total += size
			if i == span.Limit-1 || total >= storage.MaxPrefetch {
				batch.last = bytes.Clone(position)
				break
			}
		}
		return nil
	})
	if err != nil {
		return checkBatch{}, err
	}
	batch.saved = checks.Find(h.checkID(batch.schema))
	return batch, nil
}

// appendForCheck appends a copy of the record with the given key, and returns its stored size. Unlike tx.Record, it
// passes a missing or malformed record, which says nothing about the functions.
func (c *call) appendForCheck(tx *storage.Tx, records []oldRecord, key []byte) (_ []oldRecord, size int) {
	c.field = append(storage.Keys.Append(c.field[:0]), key...)
	raw := bytes.Clone(tx.Field(c.field))
	if r, ok := storage.ParseRecord(raw); ok {
		records = append(records, oldRecord{key: bytes.Clone(key), stored: r, expired: !tx.Live(&r)})
	}
	return records, len(raw)
}

// advance returns the state of check after b.
func (b *checkBatch) advance(check storage.IndexCheck) storage.IndexCheck {
	if check.After != nil && check.ID != b.saved.ID { // an index has been built again, so the earlier batches do not count
		return b.saved
	}

	// Another process of this build may be further.
	if b.last == nil || b.saved.Done {
		return storage.IndexCheck{ID: b.saved.ID, Done: true}
	}
	if bytes.Compare(b.saved.After, b.last) > 0 {
		return b.saved
	}
	return storage.IndexCheck{ID: b.saved.ID, After: b.last}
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

// saveCheck records check, whose last batch has read the progress saved. It ignores a failure, as on a replica, which
// only makes the next process repeat the work.
func (h handle) saveCheck(ctx context.Context, check, saved storage.IndexCheck) {
	if check.ID == "" || saved.Done {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	c := h.beginMaintenance()
	defer c.end()
	_, _ = c.transact(ctx, storage.Writes|storage.Optional, checkIntact, func(tx *storage.Tx, s *schema) error {
		stored := tx.IndexChecks().Find(check.ID)
		isFurther := check.Done || bytes.Compare(check.After, stored.After) > 0
		if s.exists && !stored.Done && isFurther {
			tx.SetIndexCheck(check)
		}
		return nil
	})
}

// checkNextBatch advances check by one batch, and returns the result. Open waits for it, because a program may always end
// before its background work has run. Its runs then still check the whole table, and each run after one that has reached
// a mismatch finds that at once. A failure is left to the background check.
func (h handle) checkNextBatch(ctx context.Context, check storage.IndexCheck) storage.IndexCheck {
	if check.Done {
		return check
	}
	batch, err := h.readUnchecked(ctx, check.After, maxScanBatch)
	if err != nil {
		return check
	}
	h.markChangedFunctions(batch.schema, batch.records)
	check = batch.advance(check)
	if h.checkFunctions() == nil {
		h.saveCheck(ctx, check, batch.saved)
	}
	return check
}

const checkTask = "checking the indexes of a table"

// startCheck runs the check of a large table in a goroutine, which ends with the check or the store.
func (t *table) startCheck(check storage.IndexCheck) {
	go t.client.Contained(checkTask, func() { t.resumeCheck(check, failurePause) })()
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
	// Any write conflicts with a Watch of the table's keys, so progress is saved at growing intervals.
	began := time.Now()
	saveAfter := maintenancePause
	for !check.Done {
		batchBegan := time.Now()
		batch, err := h.readUnchecked(ctx, check.After, batchSize)
		if err != nil {
			return err
		}
		if !h.markChangedFunctions(batch.schema, batch.records) {
			return nil
		}
		busy := time.Since(batchBegan)

		// After a mismatch, the check goes on for the other indexes. The next process must find the mismatch again.
		*check = batch.advance(*check)
		elapsed := time.Since(began)
		isDue := check.Done || elapsed >= saveAfter
		if isDue && h.checkFunctions() == nil {
			h.saveCheck(ctx, *check, batch.saved)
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
		matched := 0
		t.client.Contained(checkTask, func() {
			for matched < len(records) && t.matchesEntries(s, position, &records[matched]) {
				matched++
			}
		})()
		if matched == len(records) {
			anyLeft = true
			continue
		}

		t.noteMismatch(records[matched].key)
		t.changedFunctions[position].Store(true)
		const message = "table: queries on an index and writes fail, because its function has changed"
		t.client.Log().Emit(message+t.name+x.name, slog.LevelError, message, "table", t.name, "index", x.name,
			"error", t.checkFunction(position).Error())
		t.client.Log().FlushDefault()
	}
	return anyLeft
}
