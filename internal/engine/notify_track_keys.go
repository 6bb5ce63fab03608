package engine

import "slices"

// trackers is the set of clients that track one key.
type trackers struct {
	one  *Tracker
	more map[*Tracker]struct{} // all members, if there is more than one
}

func (x *trackers) add(t *Tracker) (added bool) {
	switch {
	case x.more != nil:
		before := len(x.more)
		x.more[t] = struct{}{}
		return len(x.more) > before
	case x.one == nil:
		x.one = t
	case x.one == t:
		return false
	default:
		x.more = map[*Tracker]struct{}{x.one: {}, t: {}}
		x.one = nil
	}
	return true
}

func (x *trackers) each(f func(*Tracker)) {
	if x.one != nil {
		f(x.one)
	}
	for t := range x.more {
		f(t)
	}
}

// invalidate sends a client-side caching invalidation for key to the trackers in x. writer is the tracker of the
// client that changed the key, and self is the tracker whose transaction is committing; either may be nil.
func (x *trackers) invalidate(key string, writer, self *Tracker) {
	x.each(func(t *Tracker) {
		if t.mode.On && !t.mode.Broadcast && (!t.mode.NoLoop || t != writer) {
			t.Invalidate([]string{key}, t == self, t == writer)
		}
	})
}

// TrackKeys records that t has read keys, so that it is notified of the next change to each. It skips keys in stripes
// that the transaction has not locked, which a command that failed early has not read. O(1) per key.
func (tx *Tx) TrackKeys(t *Tracker, keys []Key) {
	tx.EndRead()
	for i := range keys {
		if s := tx.eng.stripe(keys[i].Hash); tx.holds(s) {
			s.track(t, keys[i].B)
		}
	}
}

func (s *stripe) track(t *Tracker, key []byte) {
	if t.removed { // a lease is rolling back
		return
	}

	in := s.ensureInterest()
	tr := &s.eng.tracking
	x := in.tracked[string(key)]
	if x == nil {
		if in.tracked == nil {
			in.tracked = map[string]*trackers{}
		}
		x = new(trackers)
		in.tracked[string(key)] = x
		tr.keys.Add(1)
		tr.bytes.Add(trackedSize(key))
	}

	if x.add(t) {
		t.items.Add(1)
		tr.items.Add(1)
	}
}

// trackedSize estimates the memory needed to track key.
func trackedSize(key []byte) int64 { return 64 + int64(len(key)) }

// untrack stops tracking key and returns the clients that tracked it, or nil if there were none.
func (s *stripe) untrack(key []byte) *trackers {
	x := s.interest.tracked[string(key)]
	if x == nil {
		return nil
	}
	delete(s.interest.tracked, string(key))
	tr := &s.eng.tracking
	tr.keys.Add(-1)
	tr.bytes.Add(-trackedSize(key))
	x.each(func(t *Tracker) {
		t.items.Add(-1)
		tr.items.Add(-1)
		if t.removed {
			tr.stale.Add(-1)
		}
	})
	return x
}

// untrack stops tracking k, which the transaction is changing, and returns the clients that tracked it. A rollback
// restores the tracking.
func (tx *Tx) untrack(s *stripe, k Key) *trackers {
	x := s.untrack(k.B)
	if x != nil && tx.keepUndo {
		key := slices.Clone(k.B)
		tx.onUndo(func() { x.each(func(t *Tracker) { s.track(t, key) }) })
	}
	return x
}

// untrackAll stops tracking all keys. At commit, every tracker is notified that all keys may have changed. The
// transaction must hold all stripes.
func (tx *Tx) untrackAll() {
	tx.flushed = true
	for _, s := range tx.held {
		if s.interest == nil || len(s.interest.tracked) == 0 {
			continue
		}
		was := s.interest.tracked
		s.interest.tracked = nil
		if tx.keepUndo {
			tx.onUndo(func() {
				for key, x := range was {
					x.each(func(t *Tracker) { s.track(t, []byte(key)) })
				}
			})
		}
	}

	tr := &tx.eng.tracking
	for t := range tr.known {
		t.items.Store(0)
	}
	tr.keys.Store(0)
	tr.bytes.Store(0)
	tr.items.Store(0)
	tr.stale.Store(0)
}

// trimBatch is the number of keys that TrimTracked removes per lock acquisition.
const trimBatch = 16

// TrimTracked stops tracking arbitrary keys until at most limit remain and they fit in DefaultBudget, and sends an
// invalidation for each. self is the caller's tracker, or nil. The caller must not hold a transaction.
func (e *Engine) TrimTracked(limit int64, self *Tracker) {
	excess := func() int64 {
		if e.tracking.bytes.Load() > e.DefaultBudget() {
			return max(e.tracking.keys.Load()-limit, 1)
		}
		return e.tracking.keys.Load() - limit
	}
	for n := excess(); n > 0; n = excess() {
		turn := int(e.tracking.next.Add(1))
		s := &e.stripes[turn%len(e.stripes)]
		s.lock()
		s.trimTracked(min(n, trimBatch), self)
		s.unlock()
	}
}

func (s *stripe) trimTracked(n int64, self *Tracker) {
	if s.interest == nil {
		return
	}
	for key := range s.interest.tracked {
		if n == 0 {
			break
		}
		n--
		s.untrack([]byte(key)).invalidate(key, nil, self)
	}
	s.dropIdleInterest()
}

// sweepTracked frees memory by deleting the client tracking records that still refer to removed trackers. It scans
// all records, but is called only when more than half of them can be deleted, so its amortized cost is O(1) per
// tracked key.
func (e *Engine) sweepTracked() {
	for i := range e.stripes {
		s := &e.stripes[i]
		s.lock()
		if s.interest != nil {
			s.sweepTracked()
			s.dropIdleInterest()
		}
		s.unlock()
	}
}

func (s *stripe) sweepTracked() {
	for key, x := range s.interest.tracked {
		gone := false
		var left []*Tracker
		x.each(func(t *Tracker) {
			gone = gone || t.removed
			if !t.removed {
				left = append(left, t)
			}
		})
		if !gone {
			continue
		}
		s.untrack([]byte(key))
		for _, t := range left {
			s.track(t, []byte(key))
		}
	}
}
