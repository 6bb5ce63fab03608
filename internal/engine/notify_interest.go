package engine

// interest holds the watchers, waiters, trackers and cursors of a stripe's keys. It exists only while there are any,
// so the write path otherwise pays just a nil check.
type interest struct {
	watches map[keyID][]*watchItem
	waiters map[keyID]*waitQueue
	counts  [32]int32 // the keys of both maps, counted by hash, so that most other keys need no lookup

	tracked  map[string]*trackers // tracked keys, by name without the database
	prefixes *tracking            // nil unless a tracker has broadcast prefixes

	cursors map[string]map[Collection][]*LoopCursor // by name without the database, and then by value
}

// keyID is a comparable form of Key, for use in maps.
type keyID struct {
	db  int
	key string
}

func idOf(k Key) keyID { return keyID{k.DB, string(k.B)} }

func (s *stripe) ensureInterest() *interest {
	if s.interest == nil {
		s.interest = &interest{watches: map[keyID][]*watchItem{}, waiters: map[keyID]*waitQueue{}}
	}
	return s.interest
}

// dropIdleInterest frees s.interest, the stripe's registry of watched, awaited and client-cached keys, if it is
// empty.
func (s *stripe) dropIdleInterest() {
	i := s.interest
	if i == nil || len(i.watches) > 0 || len(i.waiters) > 0 || len(i.cursors) > 0 {
		return
	}
	if len(i.tracked) == 0 && len(s.eng.tracking.known) == 0 {
		s.interest = nil
	}
}

// contains reports whether a client watches k (WATCH) or is blocked on it.
func (i *interest) contains(k Key) bool {
	return *i.count(k.Hash) != 0 &&
		(len(i.watches[keyID{k.DB, string(k.B)}]) > 0 || i.waiters[keyID{k.DB, string(k.B)}] != nil)
}

// count returns the element of i.counts for a key's hash.
func (i *interest) count(hash uint64) *int32 { return &i.counts[hash%uint64(len(i.counts))] }

// observes reports whether a change to k must be reported to a watcher, waiter, tracker or cursor.
func (i *interest) observes(k *Key) bool {
	if *i.count(k.Hash) != 0 && i.contains(*k) {
		return true
	}
	if len(i.tracked) > 0 && i.tracked[string(k.B)] != nil {
		return true
	}
	if len(i.cursors) > 0 && i.cursors[string(k.B)] != nil {
		return true
	}
	return i.prefixes != nil && i.prefixes.matchesPrefix(k.B)
}

func (i *interest) hasWaiters() bool { return i != nil && len(i.waiters) > 0 }
