package engine

// This file counts the keys of each database. The engine's totals include only committed keys: a space remembers how
// many of its keys have been counted, and the difference is added when the stripe is unlocked. A transaction on several
// stripes first sums their differences, so that each total changes in one step.

// Len returns the number of committed keys in db, including expired keys that have not been deleted yet. O(1).
func (e *Engine) Len(db int) int64 { return e.counts[db].Load() }

// Len is like [Engine.Len], but includes the transaction's own changes. O(stripes held).
func (tx *Tx) Len(db int) int64 {
	n := tx.eng.Len(db)
	if tx.added != nil {
		n += tx.added[db]
	}
	for _, s := range tx.held {
		if sp := s.space(db); sp != nil {
			n += int64(sp.keys.len() - sp.counted)
		}
	}
	return n
}

// DBSize returns the number of keys in db. A transaction of several commands locks all stripes, so that the result
// stays valid until it ends. (DBSIZE)
func (tx *Tx) DBSize(db int) (int64, error) {
	if tx.multi != nil {
		if err := tx.NeedAll(); err != nil {
			return 0, err
		}
	}
	return tx.Len(db), nil
}

// takeUncounted returns the change in the number of keys since the last call.
func (sp *space) takeUncounted() int64 {
	if sp == nil || sp.keys.len() == sp.counted {
		return 0
	}
	d := sp.keys.len() - sp.counted
	sp.counted += d
	return int64(d)
}

// addKeys records that the transaction has added n keys to db.
func (tx *Tx) addKeys(db int, n int64) {
	if n == 0 {
		return
	}
	if tx.added == nil {
		tx.added = make([]int64, len(tx.eng.counts))
	}
	tx.added[db] += n
	tx.addedKeys = true
}

// takeCounts moves the changes of tx in s to tx.added, so that unlocking s does not count them.
func (tx *Tx) takeCounts(s *stripe) {
	for db, sp := range s.spaces {
		tx.addKeys(db, sp.takeUncounted())
	}
}

// commitCounts adds the changes of tx, which has locked the given stripes, to the engine's totals.
func (tx *Tx) commitCounts(stripes []*stripe) {
	for _, s := range stripes {
		if s.moving {
			tx.takeCounts(s)
		}
	}
	if !tx.addedKeys {
		return
	}
	for db, n := range tx.added {
		if n != 0 {
			tx.eng.counts[db].Add(n)
		}
	}
	clear(tx.added)
	tx.addedKeys = false
}

// setSpace is like stripe.setSpace for a transaction that holds all stripes and replaces keys.
func (tx *Tx) setSpace(s *stripe, db int, sp *space) {
	if old := s.space(db); old != nil {
		tx.addKeys(db, -int64(old.counted))
	}
	if sp != nil {
		tx.addKeys(db, int64(sp.counted))
	}
	s.setSpace(db, sp)
}
