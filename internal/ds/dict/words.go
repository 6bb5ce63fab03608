package dict

import "github.com/residedb/reside/internal/ds/slab"

// Index are what a Dict finds its blocks by, for an owner that has blocks of its own:
// references by the low 32 bits of a hash. Its zero value is empty.
type Index struct{ segments }

// Slot is where the reference of a block stands, until the next change of the words.
type Slot struct{ slot }

// Found reports whether there is a reference.
func (p Slot) Found() bool { return p.s != nil }

// Ref is the reference at a place that has one.
func (p Slot) Ref() slab.Ref { return p.word().ref() }

// Set puts another reference there, of a block with the same hash.
func (p Slot) Set(r slab.Ref) { p.set(wordOf(p.word().tag(), r)) }

// Len is how many references there are.
func (x *Index) Len() int { return x.count }

// First is the place of the first reference of a hash. O(1).
func (x *Index) First(hash uint64) Slot {
	if x.count == 0 {
		return Slot{}
	}
	tag := uint32(hash)
	s := x.segmentFor(tag)
	i := s.home(tag)
	for words := s.words[:min(i+maxLinearProbe, len(s.words))]; i < len(words); i++ { // lower without its call
		w := words[i]
		if w == 0 || w.tag() > tag {
			return nextOverflow(s, 0, tag)
		}
		if w.tag() == tag {
			return Slot{slot{s, i}}
		}
	}
	return firstFrom(s, i, tag)
}

// firstFrom is First for a tag that is far from its home.
func firstFrom(s *segment, i int, tag uint32) Slot {
	if i = s.lowerBoundFrom(i, tag); i < len(s.words) && s.words[i] != 0 && s.words[i].tag() == tag {
		return Slot{slot{s, i}}
	}
	return nextOverflow(s, 0, tag)
}

// Next is the place of the next reference of the same hash.
func (x *Index) Next(p Slot, hash uint64) Slot {
	tag, i := uint32(hash), p.i+1
	if i < len(p.s.words) && p.s.words[i] != 0 && p.s.words[i].tag() == tag {
		return Slot{slot{p.s, i}}
	}
	return nextOverflow(p.s, max(i-len(p.s.words), 0), tag)
}

func nextOverflow(s *segment, from int, tag uint32) Slot {
	for j := from; j < len(s.overflow); j++ {
		if s.overflow[j].tag() == tag {
			return Slot{slot{s, len(s.words) + j}}
		}
	}
	return Slot{}
}

// Insert adds a reference. O(1) amortised.
func (x *Index) Insert(hash uint64, r slab.Ref) { x.insert(wordOf(uint32(hash), r)) }

// Remove takes out the reference at a place. O(1) amortised.
func (x *Index) Remove(p Slot) { x.remove(p.slot) }

// Span is Dict.Span for references.
func (x *Index) Span() int {
	if x.count == 0 {
		return 0
	}
	return x.span()
}

// At is the reference at a place in [0, Span), 0 if there is none.
func (x *Index) At(i int) slab.Ref { return x.wordAt(i).ref() }

// Scan is Dict.Scan for references.
func (x *Index) Scan(cursor uint64, emit func(slab.Ref)) (next uint64) {
	return x.scan(cursor, func(w word) { emit(w.ref()) })
}

// Clone copies the words.
func (x *Index) Clone() Index { return Index{x.clone()} }
