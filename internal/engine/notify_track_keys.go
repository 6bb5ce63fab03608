package engine

import "slices"

// trackers are those for whom a key is remembered.
type trackers struct {
	one  *Tracker
	more map[*Tracker]struct{} // all of them, if there are more than one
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

// invalidate tells them that the key was changed, by whomever, in a transaction of me.
func (x *trackers) invalidate(key string, by, me *Tracker) {
	x.each(func(t *Tracker) {
		if t.mode.On && !t.mode.Broadcast && (!t.mode.NoLoop || t != by) {
			t.Invalidate([]string{key}, t == me, t == by)
		}
	})
}

// TrackKeys remembers keys that the tracker has read in this transaction, which
// holds them: of their next change it is told. O(1) a key.
func (tx *Tx) TrackKeys(t *Tracker, keys []Key) {
	for i := range keys {
		tx.eng.stripe(keys[i].Hash).track(t, keys[i].B)
	}
}

func (s *stripe) track(t *Tracker, key []byte) {
	in, tr := s.ensureInterest(), &s.eng.tracking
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

// trackedSize estimates the memory of a remembered key.
func trackedSize(key []byte) int64 { return 64 + int64(len(key)) }

// untrack forgets a key and returns for whom it was remembered; nil for a key that
// was not.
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

// untrack is stripe.untrack for a key that the transaction changes: rollback
// remembers it again.
func (tx *Tx) untrack(s *stripe, k Key) *trackers {
	x := s.untrack(k.B)
	if x != nil && tx.keepUndo {
		key := slices.Clone(k.B)
		tx.onUndo(func() { x.each(func(t *Tracker) { s.track(t, key) }) })
	}
	return x
}

// untrackAll forgets every key. At commit all trackers are told that all keys may
// have changed. The transaction holds the whole store.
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

// trimBatch is how many keys are forgotten under one lock.
const trimBatch = 16

// TrackedKeys is how many keys are remembered for trackers. O(1).
func (e *Engine) TrackedKeys() int64 { return e.tracking.keys.Load() }

// TrimTracked forgets keys, in no particular order, until no more than most are
// remembered and they fit DefaultBudget, and sends an invalidation for each. The caller, which may be a
// tracker, holds no transaction.
func (e *Engine) TrimTracked(limit int64, me *Tracker) {
	excess := func() int64 {
		if e.tracking.bytes.Load() > e.DefaultBudget() {
			return max(e.TrackedKeys()-limit, 1)
		}
		return e.TrackedKeys() - limit
	}
	for n := excess(); n > 0; n = excess() {
		s := &e.stripes[int(e.tracking.next.Add(1))%len(e.stripes)]
		l := s.lockMeta()
		s.trimTracked(min(n, trimBatch), me)
		s.unlockMeta(l)
	}
}

func (s *stripe) trimTracked(n int64, me *Tracker) {
	if s.interest == nil {
		return
	}
	for key := range s.interest.tracked {
		if n == 0 {
			break
		}
		n--
		s.untrack([]byte(key)).invalidate(key, nil, me)
	}
	s.dropIdleInterest()
}

// sweepTracked forgets what is remembered for trackers that are gone. It is
// called when that is more than half, so it costs O(1) for each key remembered.
func (e *Engine) sweepTracked() {
	for i := range e.stripes {
		s := &e.stripes[i]
		l := s.lockMeta()
		if s.interest != nil {
			s.sweepTracked()
			s.dropIdleInterest()
		}
		s.unlockMeta(l)
	}
}

func (s *stripe) sweepTracked() {
	for key, x := range s.interest.tracked {
		gone, left := false, []*Tracker(nil)
		x.each(func(t *Tracker) {
			if gone = gone || t.removed; !t.removed {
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
