package dict

// Join calls fn with the keys that another dict has too, or with those that it has not,
// until fn returns false. Both hash alike; neither must change meanwhile.
//
// As the words of both are in the order of their tags, it reads them one behind another,
// and looks at the blocks of those only whose tags both have, many at a time, so that
// the processor waits for their memory at the same time. O(d.Len()).
func (d *Dict) Join(other *Dict, shared bool, fn func(key []byte) bool) {
	if d.Len() == 0 {
		return
	}
	m := mergeJoin{d: d, o: other, shared: shared, fn: fn}
	d.each(func(s *segment) bool { return m.visit(s.words) && m.visit(s.overflow) })
	m.flush()
}

// mergeJoin is a Meet under way.
type mergeJoin struct {
	d, o    *Dict
	shared  bool
	fn      func(key []byte) bool
	pairs   [32]wordPair
	n       int
	stopped bool // fn has returned false
}

// wordPair is a word and the first one of the other dict that has the same tag, 0 if
// none has.
type wordPair struct{ mine, other word }

func (m *mergeJoin) visit(words []word) bool {
	for _, w := range words {
		if w == 0 {
			continue
		}
		other, is := m.o.first(w.tag())
		if !is && m.shared {
			continue
		}
		m.pairs[m.n] = wordPair{w, other}
		if m.n++; m.n == len(m.pairs) && !m.flush() {
			return false
		}
	}
	return true
}

// flush looks at the blocks of the pairs.
func (m *mergeJoin) flush() bool {
	n := m.n
	m.n = 0
	for _, p := range m.pairs[:n] {
		key := m.d.Key(p.mine.ref())
		if m.has(key, p) == m.shared && !m.stopped {
			m.stopped = !m.fn(key)
		}
	}
	return !m.stopped
}

// has reports whether the other dict has a key.
func (m *mergeJoin) has(key []byte, p wordPair) bool {
	switch {
	case m.o.Len() == 0:
		return false
	case p.other != 0 && m.o.keyAt(m.o.block(p.other.ref()), key) > 0:
		return true
	}
	ref, _, _ := m.o.find(key, p.mine.tag())
	return ref != 0
}

// first is the first word of a tag; is also reports whether there may be any. It looks
// at no block.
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
