package engine

import "math"

// Memory returns the number of bytes accounted to all entries. It includes the memory that leases have freed but not
// committed. O(1).
func (e *Engine) Memory() int64 { return e.memory.Load() }

// PeakMemory returns the highest value that Memory has had. O(1).
func (e *Engine) PeakMemory() int64 { return max(e.peak.Load(), e.Memory()) }

// MaxValue returns the size of the largest value at k that is sure to fit in MaxMemory if the store has no other key.
// Short strings are never subject to it, so that their fast paths need no check.
func (e *Engine) MaxValue(k *Key) int64 {
	limit := e.config.Load().MaxMemory
	if limit == 0 {
		return math.MaxInt64
	}
	return max(limit-objectSize-embeddedOverhead-int64(len(k.B)), maxAlwaysPacked)
}

// MaxValue is like [Engine.MaxValue], but recovery and replication have no limit.
func (tx *Tx) MaxValue(k *Key) int64 {
	if tx.replaying {
		return math.MaxInt64
	}
	return tx.eng.MaxValue(k)
}

// meanEntrySize returns the accounted bytes per key. It is at least 1.
func (e *Engine) meanEntrySize() int64 { return max(e.Memory()/max(e.numKeys(), 1), 1) }

// numKeys returns the number of keys in all databases.
func (e *Engine) numKeys() (n int64) {
	for db := range e.counts {
		n += e.Len(db)
	}
	return n
}

// addMemory adds d bytes, which may be negative, to the accounted memory. It records a new peak only when the
// memory decreases, using the value just before the decrease. That catches every past peak, and saves inserts the
// cost of checking.
func (e *Engine) addMemory(d int64) {
	after := e.memory.Add(d)
	if e.share.Stale(after) {
		e.share.Report(&e.memory)
	}
	if d >= 0 {
		return
	}
	if before := after - d; before > e.peak.Load() {
		e.updatePeak(before)
	}
	e.wakeMemoryWaiters()
}

// charge accounts for a change in the size of the stripe's entries by d bytes.
func (s *stripe) charge(d int64) {
	if s.defersCharges {
		return
	}
	if t := s.reserved; t != nil && t.editor != nil {
		d = t.editor.memory.add(d)
		if t.editor.memory.credit() > 0 {
			t.freer = t.editor.lease
		}
	}
	s.eng.addMemory(d)
}

// leaseMemory is the net growth of the data under a lease, in bytes. Growth counts against MaxMemory at once. Freed
// memory stays accounted until the commit, because a rollback needs it back and cannot fail.
type leaseMemory struct{ growth int64 }

// add records a change by d bytes, and returns the resulting change in the engine's accounted memory.
func (m *leaseMemory) add(d int64) int64 {
	before := max(m.growth, 0)
	m.growth += d
	return max(m.growth, 0) - before
}

// credit returns the accounted memory that the lease has freed, which only its own writes may use.
func (m *leaseMemory) credit() int64 { return max(-m.growth, 0) }

// settle makes the freed memory available to other callers, when the lease ends.
func (m *leaseMemory) settle(e *Engine) {
	if credit := m.credit(); credit != 0 {
		e.addMemory(-credit)
	}
	m.growth = 0
}

func (e *Engine) updatePeak(n int64) {
	// Writers in other stripes do this concurrently, so a plain store could replace a higher peak.
	old := e.peak.Load()
	for n > old && !e.peak.CompareAndSwap(old, n) {
		old = e.peak.Load()
	}
}

// CountLazyFreed adds n to the count of values that Redis would have freed in the background.
func (tx *Tx) CountLazyFreed(n int64) {
	tx.eng.freed.Add(n)
	if tx.keepUndo {
		tx.onUndo(func() { tx.eng.freed.Add(-n) })
	}
}

// worthLazyFree reports whether the value has so many allocations that Redis's UNLINK would free it in the
// background.
func (e *Entry) worthLazyFree() bool {
	const atOnce = 64
	if e.packed() {
		return false
	}
	switch e.Encoding() {
	case "hashtable", "skiplist":
		return e.Collection().Len() > atOnce
	case "quicklist":
		const node = 8 << 10
		return e.Collection().Bytes() > atOnce*node
	}
	return false
}

// Recount lets tests check the memory accounting. counted is the sum of the sizes of all entries, computed afresh,
// and accounted is the running total that Memory reports. The two must be equal. Recount reads both in one
// transaction, so that no key can expire in between.
func (e *Engine) Recount() (counted, accounted int64) {
	tx := e.beginAll(false)
	defer tx.Commit()

	for i := range e.stripes {
		for _, sp := range e.stripes[i].spaces {
			if sp == nil {
				continue
			}
			for e := range sp.keys.all() {
				counted += e.size()
			}
		}
	}
	return counted, e.Memory()
}
