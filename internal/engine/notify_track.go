package engine

import (
	"maps"
	"slices"
	"sync/atomic"
)

// Tracker is a client that caches values and receives invalidations (Redis: CLIENT TRACKING). By default, each key
// that it reads is tracked until the key's next change, which sends one invalidation. In broadcast mode no keys are
// tracked, and it receives an invalidation for every change to a key with one of its prefixes.
type Tracker struct {
	// Invalidate receives the names of changed keys, in any database; nil means all keys. own is true if the
	// committing transaction is the tracker's own. served is true if another client's transaction made the change
	// while serving the tracker's blocked command, whose reply must be sent first.
	//
	// Invalidate runs while keys are locked. It must return immediately and must not call the engine.
	Invalidate func(keys []string, own, served bool)

	mode    TrackMode    // written under all stripes, read under any
	removed bool         // set by RemoveTracker; guarded like mode
	items   atomic.Int64 // keys tracked for this client
}

// TrackMode selects the invalidations that a tracker receives. The zero value turns tracking off.
type TrackMode struct {
	On        bool
	Broadcast bool
	NoLoop    bool     // skip the tracker's own changes
	Prefixes  []string // key prefixes for broadcast mode
}

// tracking is the engine-wide state of client tracking.
type tracking struct {
	known    map[*Tracker]struct{} // trackers that are or were on; written under all stripes, read under any
	prefixes map[string][]*Tracker // broadcast trackers by prefix; guarded like known
	lengths  []int                 // distinct prefix lengths, ascending; guarded like known
	byLength map[int]int           // number of registered prefixes of each length; guarded like known

	keys  atomic.Int64  // number of tracked keys
	bytes atomic.Int64  // estimated memory of the tracked keys
	items atomic.Int64  // number of (key, tracker) pairs
	stale atomic.Int64  // pairs whose tracker has been removed
	next  atomic.Uint32 // the stripe to trim next
}

// Track sets the client tracking mode of t, as CLIENT TRACKING does. The transaction must have locked all stripes.
//
// A new broadcast prefix does not cover the changes that leases have already made. The client cannot cache the old
// values of those keys, because its reads wait for the leases.
func (tx *Tx) Track(t *Tracker, mode TrackMode) {
	tr := &tx.eng.tracking
	tx.replacePrefixes(t, mode.Prefixes)
	t.mode = mode
	if tr.known == nil {
		tr.known = map[*Tracker]struct{}{}
	}
	tr.known[t] = struct{}{}
}

// RemoveTracker permanently ends tracking for t. The caller must not hold a transaction.
func (e *Engine) RemoveTracker(t *Tracker) {
	tx := e.LockAll()
	tr := &e.tracking
	tx.replacePrefixes(t, nil)
	t.mode = TrackMode{}
	t.removed = true
	delete(tr.known, t)
	stale := tr.stale.Add(t.items.Load())
	tooMany := 2*stale > tr.items.Load()
	tx.Commit()

	if tooMany {
		e.sweepTracked()
	}
}

// replacePrefixes registers the tracker t for broadcast invalidations (CLIENT TRACKING BCAST) on the given key
// prefixes, in place of the prefixes in t.mode.
func (tx *Tx) replacePrefixes(t *Tracker, prefixes []string) {
	tr := &tx.eng.tracking
	if tr.prefixes == nil {
		tr.prefixes = map[string][]*Tracker{}
		tr.byLength = map[int]int{}
	}

	for _, p := range t.mode.Prefixes {
		tr.prefixes[p] = slices.DeleteFunc(tr.prefixes[p], func(x *Tracker) bool { return x == t })
		if len(tr.prefixes[p]) == 0 {
			delete(tr.prefixes, p)
		}
		tr.byLength[len(p)]--
		if tr.byLength[len(p)] == 0 {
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

// SetTracker records that the transaction's later changes are made by the client whose tracker is t, or by a client
// without tracking if t is nil. If that client uses CLIENT TRACKING NOLOOP, it receives no invalidations for these
// changes.
func (tx *Tx) SetTracker(t *Tracker) { tx.tracker = t }

// invalidateAll notifies every active tracker that all keys may have changed. self is the tracker whose transaction
// is committing, or nil.
func (tr *tracking) invalidateAll(self *Tracker) {
	for t := range tr.known {
		if t.mode.On {
			t.Invalidate(nil, t == self, false)
		}
	}
}

// TrackStats holds the statistics of client tracking.
type TrackStats struct {
	Clients  int   // trackers that are on
	Keys     int64 // tracked keys
	Items    int64 // (key, tracker) pairs
	Prefixes int   // broadcast prefixes
}

// TrackStats returns the statistics of client tracking. The transaction must hold all stripes.
func (tx *Tx) TrackStats() TrackStats { return tx.eng.tracking.stats() }

// TrackStats returns the statistics of client tracking. It does not wait for scripts or user transactions.
func (e *Engine) TrackStats() (st TrackStats) {
	e.all[0].inspect(func() { st = e.tracking.stats() })
	return st
}

// stats returns the statistics of client tracking. The caller must hold at least one stripe. That keeps the
// trackers from changing, because a change requires all stripes.
func (tr *tracking) stats() TrackStats {
	st := TrackStats{Keys: tr.keys.Load(), Items: tr.items.Load(), Prefixes: len(tr.prefixes)}
	for t := range tr.known {
		if t.mode.On {
			st.Clients++
		}
	}
	return st
}
