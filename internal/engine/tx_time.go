package engine

// This file decides the time at which a transaction sees its keys.
//
// A command, a script or EXEC reads the clock once, when it has its keys. User code can take any time between its
// calls, so each of its calls reads the clock anew. A key must not vanish between two of those calls, so its TTLs are
// always compared with the time at which the transaction first saw or set one.

// Now returns the transaction's time in Unix milliseconds. The first call reads the clock, and later calls return
// the same value. Under a lease for user code, that holds until Leave.
func (tx *Tx) Now() int64 {
	if tx.now == 0 {
		tx.now = tx.eng.Now()
	}
	return tx.now
}

// FreezeClock reads the transaction's time now, unless it has one. A script or EXEC calls it when it starts, because
// its first use of the time may come much later.
func (tx *Tx) FreezeClock() { tx.Now() }

// SetNow sets the transaction's time in Unix milliseconds, for replay.
func (tx *Tx) SetNow(ms int64) { tx.now = ms }

// commitTime returns the time for the transaction's log record, or 0 to let the journal choose it.
func (tx *Tx) commitTime() int64 {
	// A replica keeps the time of the primary's commit, and a single command is too short to need a second reading.
	if tx.replaying || tx.multi == nil {
		return tx.now
	}
	return tx.eng.Now()
}

// expiryCutoff returns the time, in Unix milliseconds, that decides expiration at the transaction's current time: a
// key has expired if its expiration time is before the cutoff.
func (tx *Tx) expiryCutoff() int64 { return tx.Now() + tx.eng.expiryOffset }

// keyCutoff is like expiryCutoff for the key with the given hash in db, and for its fields. The transaction must have
// that key. The result for a key does not change until the transaction ends.
func (tx *Tx) keyCutoff(hash uint64, db int) int64 {
	if !tx.runsUserCode() {
		return tx.expiryCutoff()
	}
	return tx.firstSeen(hash, db) + tx.eng.expiryOffset
}

// TimeOf returns the time, in Unix milliseconds, with which the transaction compares the TTLs of k and of its elements.
// It does not change until the transaction ends.
func (tx *Tx) TimeOf(k Key) int64 { return tx.keyCutoff(k.Hash, k.DB) - tx.eng.expiryOffset }

// runsUserCode reports whether the transaction's time advances between its commands.
func (tx *Tx) runsUserCode() bool {
	return tx.eng.seen != nil || (tx.multi != nil && tx.multi.seen.enabled)
}

// seenTimes returns the times of the keys of a transaction that runs user code.
func (tx *Tx) seenTimes() *keyTimes {
	if tx.eng.seen != nil {
		return tx.eng.seen
	}
	return &tx.multi.seen
}

// keepAlive keeps e, the entry of k, and its unexpired fields from expiring until the transaction ends.
func (tx *Tx) keepAlive(k Key, e *Entry) {
	if tx.runsUserCode() && e.dueAt() != 0 {
		tx.firstSeen(k.Hash, k.DB)
	}
}

// inheritTime is called when the value and the TTLs of src have been moved or copied to dst. They may have elapsed
// since the transaction first saw them.
func (tx *Tx) inheritTime(dst, src Key) {
	if tx.runsUserCode() {
		tx.seenTimes().set(seenID{dst.Hash, dst.DB}, tx.firstSeen(src.Hash, src.DB))
	}
}

// keyTimes holds the times at which a transaction first saw its keys with a TTL.
type keyTimes struct {
	enabled bool
	times   map[seenID]int64 // Unix ms
}

// A seenID identifies a key or, if db is wholeStripe, the stripe whose index is hash.
type seenID struct {
	hash uint64
	db   int
}

const wholeStripe = -1

// firstSeen returns the time of the first call for the key with the given hash in db.
func (tx *Tx) firstSeen(hash uint64, db int) int64 {
	seen := tx.seenTimes()
	id := seenID{hash, db}
	if at, ok := seen.times[id]; ok {
		return at
	}

	// The keys of a reserved stripe share one time, so that a scan needs no memory for each key.
	whole := scope{stripe: tx.eng.stripe(hash), whole: true, shared: true}
	if l := tx.lease(); l != nil && tx.eng.seen == nil && whole.heldBy(l) {
		id = seenID{uint64(whole.stripe.index), wholeStripe}
		if at, ok := seen.times[id]; ok {
			return at
		}
	}

	now := tx.Now()
	seen.set(id, now)
	return now
}

func (t *keyTimes) set(id seenID, at int64) {
	if t.times == nil {
		t.times = map[seenID]int64{}
	}
	t.times[id] = at
}

// swapDB follows an exchange of the databases a and b.
func (t *keyTimes) swapDB(a, b int) {
	old := t.times
	t.times = nil
	for id, at := range old {
		switch id.db {
		case a:
			id.db = b
		case b:
			id.db = a
		}
		t.set(id, at)
	}
}

// reset forgets all times, and disables t.
func (t *keyTimes) reset() {
	const maxRetained = 64 // clearing a map takes time in proportion to its largest size
	t.enabled = false
	if len(t.times) > maxRetained {
		t.times = nil
	} else if len(t.times) > 0 {
		clear(t.times)
	}
}
