package cache

// A write collects the consequences of one operation, which finish applies after the locks are released. An
// insertion and the eviction that it causes cancel out here, so they do not contend for the cache's totals.
type write struct {
	now            int64 // see core.now
	entries, extra int64 // changes to the totals of the same names
	holdRemoved    bool  // commit leaves the calls of Options.OnRemove for later
	removed        []removal

	// The entry that put has stored, if any. A mutable one may be reused once its shard is unlocked, so the other fields
	// have copies of what finish needs.
	stored            *header
	hash              uint64
	weight, expiresAt int64
	added             bool // its key is new
	admitted          bool // the policy has seen it
}

// A removal is a pending call of Options.OnRemove.
type removal struct {
	entry  *header
	reason EventKind
}

func (w *write) count(sign, weight int64) {
	w.entries += sign
	w.extra += sign * (weight - 1)
}

func (w *write) grows() bool { return w.entries > 0 || w.entries+w.extra > 0 }

// isDone reports whether finish has nothing to do, as after most evictions.
func (w *write) isDone() bool {
	return w.admitted && w.entries == 0 && w.extra == 0 && w.expiresAt == never && len(w.removed) == 0
}

// put stores e in s, whose lock the caller must hold. old is the position of the entry with the same key. If e is too
// heavy, put removes that entry, which is known to be outdated, and returns an error.
func (c *core) put(w *write, s *shard, old position, e *header) error {
	if c.closed.Load() { // close may have cleared the shard already
		return c.closedError()
	}
	weight := c.weightOf(e)
	if limit := c.maxWeight.Load(); weight > limit {
		c.drop(w, s, e.hash, old, EventDeleted)
		return weightError(weight, limit)
	}
	if c.idleUntil(e) == 0 { // a restored entry has its own time
		c.restartIdleTime(e, w.now)
	}

	expiresAt := c.expiresAt(e.view())
	if old.entry == nil {
		c.insert(s, e, expiresAt)
	} else {
		c.replace(w, s, old, e, expiresAt)
	}
	if e.has(busy) {
		e.endWrite()
	}

	w.count(1, weight)
	w.stored = e
	w.hash = e.hash
	w.weight = weight
	w.expiresAt = expiresAt
	w.added = old.entry == nil
	w.admitted = false
	c.notify(EventSet, e)

	// This saves locking the policy again. Expired entries must go first, however, and only finish removes those.
	if c.oneLock && w.now < c.sweeper.due.Load() && c.needsPolicy(w) {
		c.admit(w, s.policy)
	}
	return nil
}

// insert implements put for a new key.
func (c *core) insert(s *shard, e *header, expiresAt int64) {
	if c.lru == nil {
		storeRelease(&e.access, s.stamp(1))
	} else {
		storeRelease(&e.access, c.lru.pushFront(e.hash))
	}

	t := s.table.Load()
	switch {
	case t == emptyTable:
		t = c.rehash(s, 1)
	case s.count >= len(t.groups)*maxLoad:
		t = c.rehash(s, 2*len(t.groups))
	}
	at := t.add(e)
	if expiresAt != never {
		t.noteExpiry(at, expiresAt)
	}
	s.count++
}

// replace implements put for a key that has an entry.
func (c *core) replace(w *write, s *shard, old position, e *header, expiresAt int64) {
	storeRelease(&e.access, old.entry.access.Load())
	t := s.table.Load()
	t.replace(old, e)
	if expiresAt < c.expiresAt(old.entry.view()) {
		t.noteExpiry(old, expiresAt)
	}
	c.recordRemoval(w, s, EventReplaced, old.entry)
	if c.lru != nil {
		c.lru.moveToFront(e.access.Load(), e.hash)
	}
}

// drop removes the entry at the given position, if the key with the given hash has one. It reports whether that had an
// unexpired value. The caller must hold the shard lock.
func (c *core) drop(w *write, s *shard, hash uint64, at position, reason EventKind) (hadValue bool) {
	if !s.allRemoved {
		c.rememberRemoval(s, hash)
	}
	if at.entry == nil {
		return false
	}
	t := s.table.Load()
	t.remove(at)
	s.count--
	if s.count < len(t.groups)/2 {
		c.shrinkTable(s)
	}
	reported := c.recordRemoval(w, s, reason, at.entry)
	return reported == reason && !at.entry.has(absent)
}

// recordRemoval accounts for the removal of e from the shard and notifies the cache's subscribers. If e had already
// expired, it reports EventExpired in place of the given reason. It returns the reason that it reported.
func (c *core) recordRemoval(w *write, s *shard, reason EventKind, e *header) EventKind {
	if c.lru != nil && reason != EventReplaced { // the entry that replaces e has taken over its node
		c.lru.remove(e.access.Load())
	}

	v := e.view()
	switch {
	case reason == EventExpired || w.now >= c.expiresAt(v):
		reason = EventExpired
		s.expirations++
	case reason == EventEvicted:
		s.evictions++
	}
	if v.state.failures() > 0 {
		delete(s.retryAt, e)
	}
	w.count(-1, c.weightOf(e))
	c.release(w, e, reason)
	c.notify(reason, e)
	return reason
}

// release schedules the call of Options.OnRemove for e, which may be nil.
func (c *core) release(w *write, e *header, reason EventKind) {
	if c.opts.hasOnRemove && e != nil && !e.has(absent) {
		w.removed = append(w.removed, removal{e, reason})
	}
}

// finish completes w: it evicts entries if necessary, schedules the expiration of the stored entry, and calls
// Options.OnRemove. The caller must not hold a lock.
func (c *core) finish(w *write) {
	if w.stored != nil {
		lower(&c.sweeper.due, w.expiresAt)
		if !w.admitted && c.needsPolicy(w) {
			c.removeExpired(w)
			p := c.shardFor(w.hash).policy
			p.mu.Lock()
			c.admit(w, p)
			p.mu.Unlock()
		}
	}

	// The totals come first, because scheduling calls the clock, which may panic.
	grew := w.grows()
	c.addToTotals(w)
	if w.stored != nil && w.expiresAt < c.sweeper.soonest.Load() {
		c.sweepAt(w.expiresAt)
	}
	if len(w.removed) > 0 {
		c.commit(w)
	}
	if grew && c.overLimit(w) { // concurrent writes counted on the same space
		c.shrink(w)
	}
	w.stored = nil
}

// needsPolicy reports whether the eviction policy must see the entry that w has stored.
func (c *core) needsPolicy(w *write) bool {
	if w.added && c.filled.Load() {
		return true
	}
	return w.grows() && c.overLimit(w)
}

func (c *core) addToTotals(w *write) {
	if w.entries != 0 {
		c.totals.entries.Add(w.entries)
		w.entries = 0
	}
	if w.extra != 0 {
		c.totals.extra.Add(w.extra)
		w.extra = 0
	}
}

// commit adds w to the totals and calls Options.OnRemove.
func (c *core) commit(w *write) {
	c.addToTotals(w)
	if w.holdRemoved {
		return
	}
	for _, r := range w.removed {
		c.callOnRemove(r)
	}
	w.removed = nil
}

// callOnRemove calls Options.OnRemove. A panic is logged, so that it prevents no other call.
func (c *core) callOnRemove(r removal) {
	c.Contain("OnRemove", func() { c.typed.onRemove(c, r.entry, r.reason) })
}
