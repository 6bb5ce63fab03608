package engine

import (
	"maps"
	"slices"
	"sync/atomic"
)

// Tracker is a client that keeps copies of values and is told when they are out of
// date (Redis: CLIENT TRACKING). Every key that it has read is remembered for it,
// until the key's next change, of which it is told; a broadcasting one is told
// of every change of the keys with some prefixes, and nothing is remembered.
type Tracker struct {
	// Invalidate takes the names of changed keys, of whatever database; nil stands for all
	// keys. own says that it is the tracker's transaction that ends, served that another's
	// has served it as a waiter: it is to hear of that first.
	// It runs while keys are locked: it returns at once and calls no engine.
	Invalidate func(keys []string, own, served bool)

	mode    TrackMode    // changed under all stripes, read under any
	removed bool         // it will never be on again; as mode
	items   atomic.Int64 // keys remembered for it
}

// TrackMode is what a tracker wants to be told of. The zero value is nothing.
type TrackMode struct {
	On        bool
	Broadcast bool
	NoLoop    bool     // not of its own changes
	Prefixes  []string // of the keys to broadcast
}

// Shared returns what all have in common who serve the engine's trackers. The first of them
// makes it.
func (e *Engine) Shared(first func() any) any {
	e.configMu.Lock()
	defer e.configMu.Unlock()
	if e.shared == nil {
		e.shared = first()
	}
	return e.shared
}

// tracking is what an engine knows of its trackers.
type tracking struct {
	known    map[*Tracker]struct{} // on, or once on; changed under all stripes, read under any
	prefixes map[string][]*Tracker // that are broadcast, and to whom; as known
	lengths  []int                 // of the prefixes, ascending, each once; as known
	byLength map[int]int           // how many prefixes of all trackers have each length; as known

	keys  atomic.Int64  // remembered
	bytes atomic.Int64  // estimated memory of those
	items atomic.Int64  // pairs of a remembered key and a tracker
	stale atomic.Int64  // those of trackers that are gone
	next  atomic.Uint32 // the stripe to trim next
}

// Track gives the tracker a new mode. The transaction holds the whole store.
func (tx *Tx) Track(t *Tracker, mode TrackMode) {
	tr := &tx.eng.tracking
	tx.replacePrefixes(t, mode.Prefixes)
	t.mode = mode
	if tr.known == nil {
		tr.known = map[*Tracker]struct{}{}
	}
	tr.known[t] = struct{}{}
}

// RemoveTracker ends the tracking of one that will not come back. The caller holds no
// transaction.
func (e *Engine) RemoveTracker(t *Tracker) {
	tx := e.beginAll(false)
	tr := &e.tracking
	tx.replacePrefixes(t, nil)
	t.mode, t.removed = TrackMode{}, true
	delete(tr.known, t)
	tooMany := 2*tr.stale.Add(t.items.Load()) > tr.items.Load()
	tx.Commit()
	if tooMany {
		e.sweepTracked()
	}
}

// replacePrefixes replaces the prefixes of t's current mode in the index of broadcasts.
func (tx *Tx) replacePrefixes(t *Tracker, prefixes []string) {
	tr := &tx.eng.tracking
	if tr.prefixes == nil {
		tr.prefixes, tr.byLength = map[string][]*Tracker{}, map[int]int{}
	}
	for _, p := range t.mode.Prefixes {
		if tr.prefixes[p] = slices.DeleteFunc(tr.prefixes[p], func(x *Tracker) bool { return x == t }); len(tr.prefixes[p]) == 0 {
			delete(tr.prefixes, p)
		}
		if tr.byLength[len(p)]--; tr.byLength[len(p)] == 0 {
			delete(tr.byLength, len(p))
		}
	}
	for _, p := range prefixes {
		tr.prefixes[p] = append(tr.prefixes[p], t)
		tr.byLength[len(p)]++
	}
	tr.lengths = slices.Sorted(maps.Keys(tr.byLength))
	for _, s := range tx.held {
		if len(tr.prefixes) > 0 {
			s.ensureInterest().prefixes = tr
		} else if s.interest != nil {
			s.interest.prefixes = nil
			s.dropIdleInterest()
		}
	}
}

// SetTracker says for whom the transaction works from now on, who may not want to be told
// of its own changes. nil is nobody who tracks.
func (tx *Tx) SetTracker(t *Tracker) { tx.tracker = t }

// invalidateAll tells every tracker that all keys may have changed, by a transaction of me.
func (tr *tracking) invalidateAll(me *Tracker) {
	for t := range tr.known {
		if t.mode.On {
			t.Invalidate(nil, t == me, false)
		}
	}
}

// TrackStats counts what is tracked.
type TrackStats struct {
	Clients  int   // trackers that are on
	Keys     int64 // remembered
	Items    int64 // pairs of a remembered key and a tracker
	Prefixes int   // that are broadcast
}

// TrackStats counts what is tracked. The transaction holds the whole store.
func (tx *Tx) TrackStats() TrackStats { return tx.eng.tracking.stats() }

// TrackStats is Tx.TrackStats outside a transaction. It waits for no script and no Update.
func (e *Engine) TrackStats() (st TrackStats) {
	e.all[0].inspect(func() { st = e.tracking.stats() })
	return st
}

// stats needs any one stripe, because trackers change under all of them.
func (tr *tracking) stats() TrackStats {
	st := TrackStats{Keys: tr.keys.Load(), Items: tr.items.Load(), Prefixes: len(tr.prefixes)}
	for t := range tr.known {
		if t.mode.On {
			st.Clients++
		}
	}
	return st
}
