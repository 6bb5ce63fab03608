package engine

// interest holds who wants to know of changes of a stripe's keys. It exists only
// while somebody does, so the write path pays a nil check.
type interest struct {
	watches map[keyID][]*watchItem
	waiters map[keyID]*waitQueue

	tracked  map[string]*trackers // keys remembered for trackers, by name alone
	prefixes *tracking            // nil while nobody wants to be told of prefixes
}

// keyID names a key in a map.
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

// dropIdleInterest drops the interest once nobody is left.
func (s *stripe) dropIdleInterest() {
	if i := s.interest; i != nil && len(i.watches) == 0 && len(i.waiters) == 0 && len(i.tracked) == 0 && len(s.eng.tracking.known) == 0 {
		s.interest = nil
	}
}

// contains reports whether anybody watches the key or waits for it.
func (i *interest) contains(k Key) bool {
	return len(i.watches[keyID{k.DB, string(k.B)}]) > 0 || i.waiters[keyID{k.DB, string(k.B)}] != nil
}

func (i *interest) hasWaiters() bool { return i != nil && len(i.waiters) > 0 }
