package dict

// Join iterates over the intersection or the difference of two dicts. If shared is true, it calls fn with each key
// of d that is also in other; if shared is false, with each key of d that is not. It stops when fn returns false.
// Both dicts must use the same hash function, and neither may be modified during the call.
//
// Join is a merge join on the keys' 32-bit hashes. It reads both indexes sequentially and compares keys only where
// the hashes match, in batches so that the cache misses overlap. O(d.Len()).
func (d *Dict) Join(other *Dict, shared bool, fn func(key []byte) bool) {
	if d.Len() == 0 {
		return
	}
	m := mergeJoin{dict: d, other: other, shared: shared, fn: fn}
	d.each(func(s *segment) bool { return m.visit(s.words) && m.visit(s.overflow) })
	m.flush()
}

// mergeJoin holds the state of a call to Join.
type mergeJoin struct {
	dict, other *Dict
	shared      bool
	fn          func(key []byte) bool
	pairs       [32]wordPair
	pairCount   int
	stopped     bool // fn has returned false
}

// wordPair is a word and the first word with the same tag in the other dict, or 0 if there is none.
type wordPair struct{ mine, other word }

func (m *mergeJoin) visit(words []word) bool {
	for _, w := range words {
		if w == 0 {
			continue
		}
		other, found := m.other.first(w.tag())
		if !found && m.shared {
			continue
		}
		m.pairs[m.pairCount] = wordPair{w, other}
		m.pairCount++
		if m.pairCount == len(m.pairs) && !m.flush() {
			return false
		}
	}
	return true
}

// flush processes the keys that the join has batched: it looks for each in the other dict, and calls m.fn with
// those that belong in the result. It returns false once m.fn has returned false.
func (m *mergeJoin) flush() bool {
	n := m.pairCount
	m.pairCount = 0
	for _, p := range m.pairs[:n] {
		key := m.dict.Key(p.mine.ref())
		if m.has(key, p) == m.shared && !m.stopped {
			m.stopped = !m.fn(key)
		}
	}
	return !m.stopped
}

// has reports whether the join's other dict contains key. It first tries p.other, the index slot of that dict with
// the same hash, and falls back to a full lookup.
func (m *mergeJoin) has(key []byte, p wordPair) bool {
	switch {
	case m.other.Len() == 0:
		return false
	case p.other != 0:
		return m.other.match(key, p.other).Found()
	}
	return m.other.Find(key, uint64(p.mine.tag())).Found()
}

// first returns the contents of the first index slot that holds the 32-bit hash tag, or 0 if no slot does. maybe is
// false only if the dict certainly has no key with that hash, not even in an overflow list. first reads only the
// index, not the entries.
func (d *Dict) first(tag uint32) (w word, maybe bool) {
	if d.Len() == 0 {
		return 0, false
	}
	s := d.segmentFor(tag)
	if i := s.lowerBound(tag); i < len(s.words) && s.words[i].tag() == tag {
		w = s.words[i]
	}
	return w, w != 0 || len(s.overflow) > 0
}
