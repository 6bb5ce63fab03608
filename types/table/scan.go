package table

import (
	"bytes"
	"context"
	"math"
	"slices"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// Numbers of records that one step handles. They bound the time for which it holds locks or occupies a server.
// A step handles fewer if its request would be too long; see storage.Tx.Fit.
const (
	firstScanBatch = 32 // of a query without a limit, whose loop may end early
	maxScanBatch   = 1024
	batchSize      = 256 // of removals, builds and other maintenance
)

// A row is a copy of a record, at one of its places in the order of a query.
type row struct{ position, key, value []byte }

// A scanner runs a query one batch at a time. Each batch continues from a position, so the table may change in between.
type scanner struct {
	scan
	rows    []row  // the current batch
	pending []row  // the pending records of the index as of that batch, without positions
	copies  []byte // the memory of the rows
}

// A scan is the progress of a query.
type scan struct {
	query    query
	position int // of the query's index among the declared indexes; unused for a query on the keys
	mode     storage.Mode
	selected interval // all positions of the query
	rest     interval // those after the current batch
	atEnd    bool     // rest has no entry
	taken    int      // the number of rows of the batch that have been returned
	left     int      // the number of rows that the limit still allows
	skip     int      // the number of rows that the offset has yet to omit
	sought   bool     // seek has run
	size     int      // the number of entries to read for the next batch

	section storage.Section // of the last batch

	// See inOneState.
	oneStep  bool // a second step fails with errSecondStep
	stepped  bool // the one step has run
	longStep int  // if not 0, the number of entries that it reads, whatever their size

	unreadable recordErrors   // of the records that the scan has passed
	unindexed  []*RecordError // of the pending records that the last batch could not place

	// changed has the keys of the records that a loop's body has written when it was given them. Each has the positions
	// at which the loop may still yield the record, because it had them before.
	changed map[string][]string
}

// beginScan prepares c to run q. The reads have the given mode.
func (c *call) beginScan(q Query, mode storage.Mode) (err error) {
	if q == nil {
		return errZeroRange
	}
	c.query = q.untyped()
	if err := c.query.check(); err != nil {
		return err
	}
	if c.position, err = c.positionOf(&c.query); err != nil {
		return err
	}

	if f := c.query.filter; f != nil && f.table != c.table {
		return errOtherFilter
	}

	c.mode = mode
	if c.query.after == "" {
		c.skip = c.query.offset
	}
	c.selected = c.query.remaining()
	c.rest = c.selected
	c.rows = c.rows[:0]
	c.left = math.MaxInt
	c.size = firstScanBatch
	if c.query.limit > 0 {
		c.setLimit(c.query.limit)
	}
	return nil
}

// positionOf returns the position of the index of q among the declared indexes, or 0 for a query on the keys.
func (t *table) positionOf(q *query) (int, error) {
	if q.index == nil {
		if q.codec != t.key {
			return 0, errorf(store.ErrOptions, "the query is for keys of type %s, not %s", q.codec.Type(), t.key.Type())
		}
		return 0, nil
	}
	for position, x := range t.indexes {
		if x.origin == q.index.origin {
			return position, t.checkFunction(position)
		}
	}
	return 0, errorf(store.ErrOptions, "the query's index %q was not passed to Open; use the same variable in both places",
		q.index.name)
}

func (c *call) setLimit(n int) {
	c.left = n
	c.size = min(n, maxScanBatch)
	if c.query.filter != nil {
		c.size = max(c.size, firstScanBatch)
	}
}

// exhausted reports whether the scan is known to have no more rows.
func (c *call) exhausted() bool { return c.left == 0 || (c.atEnd && c.taken == len(c.rows)) }

// next returns the next row, which is valid until the following call. It returns nil at the end and after an error.
func (c *call) next(ctx context.Context) (*row, error) {
	for !c.exhausted() {
		if c.taken == len(c.rows) {
			if err := c.advance(ctx); err != nil {
				return nil, err
			}
			continue
		}
		r := &c.rows[c.taken]
		c.taken++
		if !c.mayOmit() || c.accept(r) {
			c.left--
			return r, nil
		}
	}
	return nil, nil
}

// resultCapacity returns the capacity for a result that has n rows and needs room for the one that next has returned.
func (c *call) resultCapacity(n int) int {
	more := len(c.rows) - c.taken
	if !c.atEnd {
		more = max(more, 2*n) // append would grow a long result in small steps, and copy it each time
	}
	return n + 1 + min(more, c.left)
}

// withCapacity returns a copy of s that has capacity n.
func withCapacity[E any](s []E, n int) []E {
	grown := make([]E, len(s), n)
	if len(s) > 0 { // this saves a call for a result of one batch
		copy(grown, s)
	}
	return grown
}

// advance reads the next batch of a query whose caller may stop at any row.
func (c *call) advance(ctx context.Context) error {
	err := c.fill(ctx, c.size)

	// If another batch is needed, the scan is a long one or has met expired records.
	c.size = min(16*c.size, maxScanBatch)
	return err
}

// takeRows returns the rest of the current batch, within the limit.
func (c *call) takeRows() []row {
	if c.mayOmit() {
		return c.takeAccepted()
	}
	rows := c.rows[c.taken:]
	rows = rows[:min(len(rows), c.left)]
	c.taken += len(rows)
	c.left -= len(rows)
	return rows
}

// fill reads the next batch from up to n entries. The batch may be empty even if more follow.
func (c *call) fill(ctx context.Context, n int) error {
	if !c.oneStep {
		if err := c.seek(ctx); err != nil {
			return err
		}
	}
	c.releaseTx()
	var last []byte
	from := c.rest
	skip := c.skip
	err := c.readIndex(ctx, func(tx *storage.Tx, _ *schema, section storage.Section) (err error) {
		c.section = section
		if c.oneStep && c.hasLongOffset() {
			from, skip = c.seekInStep(tx, section)
		}
		low, high := tx.Bounds(section, from.low, from.high)
		span := storage.Span{Low: low, High: high, Reverse: c.query.reverse, Limit: tx.Fit(c.batchLen(n, skip))}
		c.rows, last, err = c.readRows(tx, c.rows[:0], span)
		return err
	})
	if err != nil {
		c.rows = c.rows[:0]
		return err
	}

	c.rest = from
	c.skip = skip
	c.omitMoved()
	c.taken = 0
	c.atEnd = last == nil
	if c.oneStep && !c.atEnd && len(c.rows)-c.skip < c.left {
		return errSecondStep // before the caller decodes the rows in vain
	}

	covered := c.rest
	hasOtherRows := len(c.pending) > 0 || len(c.loop.owed) > 0
	// A batch that reaches the limit is the last, and spares the copy of its position.
	reachesLimit := len(c.rows) >= c.left && !hasOtherRows && !c.mayOmit()
	if !c.atEnd && !reachesLimit {
		c.rest.skipThrough(string(last), c.query.reverse)
	}
	if !hasOtherRows {
		return nil
	}

	// The batch gets the pending and the moved records whose entries belong among those that it has read.
	belongs := func(position []byte) bool {
		return covered.contains(position) && (c.atEnd || !c.rest.contains(position))
	}
	c.rows = c.appendPending(c.rows, belongs)
	c.omitMoved()
	c.rows = c.loop.appendOwed(c.rows, belongs)

	// A record that has moved back, as after a rollback, is yielded in its current version, which comes first.
	slices.SortStableFunc(c.rows, func(a, b row) int { return bytes.Compare(a.position, b.position) })
	c.rows = slices.CompactFunc(c.rows, func(a, b row) bool { return bytes.Equal(a.position, b.position) })
	if c.query.reverse {
		slices.Reverse(c.rows)
	}
	return nil
}

// batchLen returns the number of entries to read for n rows that follow skip omitted ones.
func (c *call) batchLen(n, skip int) int {
	if c.longStep > 0 {
		return c.longStep
	}
	return min(n+min(skip, maxScanBatch), maxScanBatch)
}

// readRows appends copies of the unexpired records of the members that span selects. It returns the position of the
// last member that it has examined, or nil if it has reached the end of the span.
func (c *call) readRows(tx *storage.Tx, rows []row, span storage.Span) (_ []row, last []byte, err error) {
	examined := 0
	size := 0
	maxSize := storage.MaxPrefetch
	if c.longStep > 0 {
		maxSize = math.MaxInt
	}
	tx.EachRecord(span, func(position []byte, r *storage.Record) bool {
		if !r.Exists() {
			err = errNoRecord // the loop continues, so that on a server one round trip checks all guesses
		} else if tx.Live(r) {
			rows = append(rows, c.copyRow(position, r.Value))
		}

		examined++
		size += len(r.Raw)
		if examined == span.Limit || size >= maxSize {
			last = c.copy(position)
			return false
		}
		return true
	})
	return rows, last, err
}

// copy returns a copy of b in c.copies. It stays valid when that grows, because it then refers to the old array.
func (c *call) copy(b []byte) []byte {
	start := len(c.copies)
	c.copies = append(c.copies, b...)
	return c.copies[start:len(c.copies):len(c.copies)]
}

func (c *call) copyRow(position, value []byte) row {
	r := row{position: c.copy(position), value: c.copy(value)}
	_, r.key = storage.SplitMember(r.position)
	return r
}

// readIndex runs step with the section that the query reads. In the same step it reads the index's pending records into
// c.pending. If there are too many, or the index has not been built, it brings the index up to date and tries again.
func (c *call) readIndex(ctx context.Context, step func(*storage.Tx, *schema, storage.Section) error) error {
	if c.stepped {
		return errSecondStep
	}
	c.stepped = c.oneStep

	// Processes that lack the index may add pending records faster than this call indexes them.
	const maxCatchUps = 10
	for catchUps := 0; ; catchUps++ {
		_, err := c.transact(ctx, c.mode, checkIntact, func(tx *storage.Tx, s *schema) error {
			c.copies = c.copies[:0]
			c.pending = c.pending[:0]
			c.unindexed = nil
			if c.query.index == nil {
				return step(tx, s, storage.Keys)
			}
			x := s.built(c.position)
			if x == nil {
				return errBehind
			}
			if err := c.readPending(tx, x); err != nil {
				return err
			}
			return step(tx, s, x.Section)
		})
		if err != errBehind {
			return err
		}

		if c.snapshot != nil {
			c.catchUpLater(c.position)
			return errorf(ErrIndexNotReady, "the index %q was not up to date when the snapshot was taken", c.query.index.name)
		}
		if catchUps == maxCatchUps {
			return errorf(ErrIndexNotReady, "too many records have not been added to the index %q", c.query.index.name)
		}
		if err := c.catchUp(ctx, c.position, storage.Optional); err != nil {
			return c.explainCatchUp(c.position, err)
		}
		c.mode &^= storage.Stale // a replica may not have received the new entries yet
	}
}

// readPending reads the pending records of x into c.pending, or returns errBehind if there are too many.
func (c *call) readPending(tx *storage.Tx, x *storage.Index) (err error) {
	if !tx.HasPending(x.Section) {
		return nil
	}
	from, to := storage.PendingRange(x.Section)
	low, high := tx.Bounds(storage.Pending, from, to)
	var more []byte
	c.pending, more, err = c.readRows(tx, c.pending, storage.Span{Low: low, High: high, Limit: batchSize + 1})
	// A large record ends the read, even if it is the only one. It stays pending if it cannot be indexed.
	if more != nil && (len(c.pending) > batchSize || tx.Count(low, high) > int64(len(c.pending))) {
		return errBehind
	}
	return err
}

// appendPending computes the entries of the records in c.pending, and appends a row for each selected one. A query thus
// sees the writes of processes that lack its index, even where it cannot write.
//
// A record that cannot be indexed has no place in the order, so it goes to c.unindexed. It stays pending for a
// release that can read it.
func (c *call) appendPending(rows []row, selected func(position []byte) bool) []row {
	for _, r := range c.pending {
		c.values.reset()
		if err := c.extractStored(r.key, r.value, c.position, &c.values); err != nil {
			c.unindexed = append(c.unindexed, c.newRecordError(r.key, err))
			continue
		}
		c.catchUpLater(c.position)
		for _, v := range c.values.list {
			if position := storage.AppendMember(nil, v.value, r.key); selected(position) {
				rows = append(rows, row{position, r.key, r.value})
			}
		}
	}
	return rows
}

// missed returns the errors of the records that could not be indexed, any of which the query might have selected.
func (c *call) missed() []*RecordError {
	if len(c.unindexed) > 0 && len(c.rows) > 0 && c.isUniqueLookup() {
		return nil
	}
	return c.unindexed
}

// isUniqueLookup reports whether the query selects one value of a unique index.
func (c *call) isUniqueLookup() bool {
	return c.query.exact && c.query.index != nil && c.indexes[c.position].unique
}
