package dict

import (
	"slices"
	"unsafe"
)

// segments is the index of a dict: an extendible hash table of words.
type segments struct {
	one         segment    // the only segment while bits is 0
	dir         []*segment // indexed by the leading bits of a tag; several entries may point to one segment
	bits        uint8      // global depth: the number of bits that index dir
	list        []*segment // the distinct segments of dir, unordered
	capacity    int        // total number of slots
	maxOverflow int        // high-water mark of the length of an overflow list
	count       int

	churn  bool // see Index.ExpectChurn
	viewed bool // see Index.View
}

func (x *segments) segmentFor(tag uint32) *segment {
	if x.bits == 0 {
		return &x.one
	}
	return x.dir[tag>>(-x.bits&31)]
}

// insert adds the entry w to the index. If the segment for w is full, insert first grows or splits it.
func (x *segments) insert(w word) {
	if x.count == 0 {
		x.add(newSegment(minWords, 0, 0))
	}
	s := x.segmentFor(w.tag())
	for {
		crowded := s.full() || (x.churn && 4*s.count >= 3*int(s.homes))
		if !crowded || !x.growable(s) {
			break
		}
		x.grow(s)
		s = x.segmentFor(w.tag())
	}
	over := len(s.overflow)
	s.put(w)
	if over == 0 && len(s.overflow) > 0 {
		x.viewed = false
	}
	x.maxOverflow = max(x.maxOverflow, len(s.overflow))
	x.count++
}

// freeDirectoryLen is the length that the directory may reach regardless of the number of segments. Tags inserted
// in order, as from a scan of another dict, need the directory's final length from the start.
const freeDirectoryLen = 1 << 14

// growable reports whether the segment s may grow or split. It refuses a split that would make the extendible
// hashing directory too large for the number of segments. That happens when very many hashes share a prefix:
// splitting does not separate them, and would only double the directory again and again.
func (x *segments) growable(s *segment) bool {
	return len(s.words) < maxWords || s.depth < x.bits || 1<<x.bits <= 4*len(x.list)+freeDirectoryLen
}

// remove deletes the index entry at position p, and shrinks its segment if the segment has become sparse.
func (x *segments) remove(p slot) {
	p.segment.removeAt(p.index)
	x.count--
	if p.segment.sparse() {
		x.shrink(p.segment)
	}
}

// grow enlarges the segment s by a quarter. If s already has the maximum size, grow splits it in two by the next
// hash bit.
func (x *segments) grow(s *segment) {
	if n := len(s.words); n < maxWords {
		x.resize(s, n+max(n/4, minWords))
		return
	}
	if s.depth == x.bits {
		x.double()
	}
	bit := uint32(1) << (31 - s.depth)
	above := s.countWith(bit)
	low := newSegment(capacityFor(s.count-above), s.prefix, s.depth+1)
	high := newSegment(capacityFor(above), s.prefix|bit, s.depth+1)
	x.replace([]*segment{s}, low, high)
}

// capacityFor returns the number of slots that a segment needs to hold n entries with some headroom.
func capacityFor(n int) int { return min(n+n/3+n/16+minWords, maxWords) }

// shrink reduces the size of the segment s. If both s and its buddy (the segment whose prefix differs only in the
// last bit) are small, it merges them instead.
func (x *segments) shrink(s *segment) {
	if s.depth == 0 || len(s.words) > maxWords/2 {
		if len(s.words) > 2*minWords {
			x.resize(s, capacityFor(s.count))
		}
		return
	}
	bit := uint32(1) << (32 - s.depth)
	other := x.segmentFor(s.prefix ^ bit)
	if n := s.count + other.count; other.depth == s.depth && n <= maxWords/2 {
		if s.prefix > other.prefix {
			s, other = other, s
		}
		x.replace([]*segment{s, other}, newSegment(capacityFor(n), s.prefix, s.depth-1))
	}
}

// resize replaces s with a segment that has the same contents and at least the given number of slots.
func (x *segments) resize(s *segment, words int) {
	x.replace([]*segment{s}, newSegment(words, s.prefix, s.depth))
}

// replace removes the segments in old from the index and installs the replacements, which receive all their
// entries. It updates the directory to point to the replacements.
func (x *segments) replace(old []*segment, replacements ...*segment) {
	for _, s := range replacements {
		for _, o := range old {
			s.fill(o)
		}
	}
	for _, o := range old {
		x.drop(o)
	}
	for _, s := range replacements {
		x.add(s)
	}
}

// add appends s to the segment list, and points all directory entries for its hash prefix to s.
func (x *segments) add(s *segment) {
	if s.depth == 0 {
		*x = segments{one: *s, capacity: len(s.words), maxOverflow: len(s.overflow), count: x.count, churn: x.churn}
		return
	}
	x.viewed = false
	s.listIndex = len(x.list)
	x.list = append(x.list, s)
	x.capacity += len(s.words)
	x.maxOverflow = max(x.maxOverflow, len(s.overflow))
	first := int(s.prefix >> (32 - x.bits))
	for i := range 1 << (x.bits - s.depth) {
		x.dir[first+i] = s
	}
}

// drop removes s from the segment list. It does not update the directory.
func (x *segments) drop(s *segment) {
	x.capacity -= len(s.words)
	if s.depth == 0 {
		x.one = segment{}
		return
	}
	last := len(x.list) - 1
	x.list[s.listIndex] = x.list[last]
	x.list[s.listIndex].listIndex = s.listIndex
	x.list[last] = nil
	x.list = x.list[:last]
}

// double doubles the length of the directory.
func (x *segments) double() {
	dir := make([]*segment, 2<<x.bits)
	for i, s := range x.dir {
		dir[2*i] = s
		dir[2*i+1] = s
	}
	x.dir = dir
	x.bits++
}

// slotOf returns the position of w, which must be in the index.
func (x *segments) slotOf(w word) slot {
	s := x.segmentFor(w.tag())
	for i := s.lowerBound(w.tag()); i < len(s.words) && s.words[i].tag() == w.tag(); i++ {
		if s.words[i] == w {
			return slot{s, i}
		}
	}
	return slot{s, len(s.words) + slices.Index(s.overflow, w)}
}

// each calls fn with every segment, in tag order, until fn returns false.
func (x *segments) each(fn func(s *segment) bool) {
	if x.bits == 0 {
		fn(&x.one)
		return
	}
	for i := 0; i < len(x.dir); {
		s := x.dir[i]
		if !fn(s) {
			return
		}
		i += 1 << (x.bits - s.depth)
	}
}

// stride returns how many slot numbers each segment takes up when the slots of the whole index are numbered
// consecutively, as they are for wordAt. Every segment takes up the same amount, enough for the largest segment and
// its overflow list.
func (x *segments) stride() int {
	if x.bits == 0 {
		return len(x.one.words) + x.maxOverflow
	}
	return maxWords + x.maxOverflow
}

// span returns the total number of slot numbers that wordAt accepts.
func (x *segments) span() int { return max(len(x.list), 1) * x.stride() }

// wordAt returns the contents of slot i, or 0 if the slot is empty. Slots are numbered across all segments, from 0
// to x.span()-1.
func (x *segments) wordAt(i int) word {
	s := &x.one
	n := x.stride()
	if x.bits > 0 {
		s = x.list[i/n]
	}
	at := i % n
	switch {
	case at < len(s.words):
		return s.words[at]
	case at-len(s.words) < len(s.overflow):
		return s.overflow[at-len(s.words)]
	}
	return 0
}

// bytes returns the memory used by the segments and the directory.
func (x *segments) bytes() int64 {
	return int64(x.capacity)*8 + int64(len(x.list))*segmentSize + int64(len(x.dir)+cap(x.list))*8
}

const segmentSize = int64(unsafe.Sizeof(segment{}))
