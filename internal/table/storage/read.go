package storage

// This file has the reads of a step. Its writes are in batch.go.

// A Span selects members of the sorted set.
type Span struct {
	Low, High []byte // the members are in [Low, High)
	Reverse   bool
	Limit     int  // must be positive
	Prefetch  bool // the step will read the members' records, until their size reaches MaxPrefetch

	unguarded  bool // see Tx.HasPendingUnguarded
	forRecords bool // the members are for source.records, so only a server needs to prefetch
}

// MaxPrefetch is the size in bytes after which a step must read no further records of a span. It bounds the time for
// which a step holds locks, and the size of a server's reply. table.lua repeats it.
const MaxPrefetch = 4 << 20

// HasPending reports whether the index with section s has pending records.
func (tx *Tx) HasPending(s Section) bool { return tx.anyPending(s, false) }

// HasPendingUnguarded is like HasPending, but a transaction on a server does not conflict if the result changes.
func (tx *Tx) HasPendingUnguarded(s Section) bool { return tx.anyPending(s, true) }

func (tx *Tx) anyPending(s Section, unguarded bool) bool {
	if tx.noPending {
		return false
	}
	from, to := PendingRange(s)
	low, high := tx.Bounds(Pending, from, to)
	return len(tx.Members(Span{Low: low, High: high, Limit: 1, unguarded: unguarded})) > 0
}

// Field returns the value of a field of the hash, or nil if it does not exist.
func (tx *Tx) Field(name []byte) []byte { return tx.source.field(name) }

// NumFields returns the number of fields of the hash.
func (tx *Tx) NumFields() int64 { return tx.source.numFields() }

// NumRecords returns the number of fields of the hash that hold records. s is the table's schema.
func (tx *Tx) NumRecords(s *Schema) int64 {
	n := tx.NumFields() - 1 // the schema
	if tx.StoredCounter() != 0 {
		n--
	}
	for _, x := range s.Indexes {
		if tx.Field(ProgressField(x.Section)) != nil {
			n--
		}
	}
	if s.Migration.Started() && tx.Field(ProgressField(s.Migration.Section)) != nil {
		n--
	}
	return n
}

// Record returns the record with the given key, even if it has expired.
func (tx *Tx) Record(key []byte) (r Record) {
	start := len(tx.buf)
	raw := tx.source.field(tx.recordField(key))
	tx.buf = tx.buf[:start]
	if raw != nil && !r.parse(raw) {
		tx.fail(ErrMalformed)
	}
	return r
}

// EachRecord calls f with the members that s selects, without their sections, and with their records, until f returns
// false. f must do so once the size of the records has reached MaxPrefetch. The record is valid only during the call.
func (tx *Tx) EachRecord(s Span, f func(position []byte, r *Record) bool) {
	s.forRecords = true
	members := tx.Members(s)
	for len(members) > 0 {
		records := tx.source.records(&tx.records, members)
		more := tx.yieldRecords(members, records, f)
		clear(records) // a pooled Tx must not keep them alive
		if !more || len(records) == 0 {
			return
		}
		members = members[len(records):]
	}
}

// yieldRecords passes the first members to the function of EachRecord, with their stored records. It reports whether f
// has always returned true.
func (tx *Tx) yieldRecords(members, records [][]byte, f func(position []byte, r *Record) bool) bool {
	r := &tx.record
	for i, raw := range records {
		if !r.parse(raw) {
			*r = Record{}
			if raw != nil {
				tx.fail(ErrMalformed)
			}
		}
		_, position := CutSection(members[i])
		if !f(position, r) {
			return false
		}
	}
	return true
}

// Live reports whether r exists and has not expired.
func (tx *Tx) Live(r *Record) bool {
	if r.Deadline == 0 {
		return r.Exists()
	}
	return !tx.source.expired(r.Deadline)
}

// Members returns the members that s selects, in its order.
func (tx *Tx) Members(s Span) [][]byte {
	start := len(tx.found)
	tx.found = tx.source.members(tx.found, s)
	return tx.found[start:]
}

// Count returns the number of members in [low, high).
func (tx *Tx) Count(low, high []byte) int64 { return tx.source.count(low, high) }

// CountLive returns the number of records that do not expire before cutoff, which is a result of Overdue.
func (tx *Tx) CountLive(cutoff int64) int64 {
	n := tx.Count(tx.Bounds(Keys, "", ""))
	if cutoff != 0 {
		n -= tx.Count(tx.ExpiredBefore(cutoff))
	}
	return n
}

// EstimateLast returns the last member that s selects, or nil if there is none, in O(log n). It ignores the writes of a
// transaction on a server and, in a snapshot, sees the later changes. Such a transaction does not conflict if the
// result changes. The caller must check the result's rank with Count.
func (tx *Tx) EstimateLast(s Span) []byte { return tx.source.last(s) }

// Now returns the time from which a new TTL counts, in Unix milliseconds.
func (tx *Tx) Now() int64 { return tx.source.now() }

// Overdue returns 0 if no stored record has expired. Otherwise it returns the first time, in Unix milliseconds, that
// has not been reached. The step must have called Header.
func (tx *Tx) Overdue() (cutoff int64) {
	if tx.nextExpiry == 0 || !tx.source.expired(tx.nextExpiry) {
		return 0
	}
	return tx.time + 1
}
