package dict

import (
	"sort"

	"github.com/residedb/reside/internal/ds/slab"
)

// word is the content of an index slot: a tag and a block reference. Zero marks an empty slot, because no block has
// reference 0.
type word uint64

func wordOf(tag uint32, ref slab.Ref) word { return word(tag)<<32 | word(ref) }

func (w word) tag() uint32   { return uint32(w >> 32) }
func (w word) ref() slab.Ref { return slab.Ref(w) }

// before reports whether w is not empty and its tag is less than tag.
func (w word) before(tag uint32) bool { return w != 0 && w.tag() < tag }

const (
	minWords = 8
	maxWords = 4096 // per segment: 32 KiB

	maxLinearProbe = 32 // slots; tags inserted in random order are rarely this far from their home slot
)

// segment holds the words of all tags that share a bit prefix.
type segment struct {
	words     []word // the nonzero words are sorted by tag
	homes     uint64 // number of home slots; the remaining slots take words displaced past the last one
	prefix    uint32 // the common leading bits of the tags; the other bits are 0
	depth     uint8  // number of bits in prefix
	n         int    // number of words, including those in overflow
	overflow  []word // words that did not fit in words; rarely used
	listIndex int    // index in segments.list
}

// newSegment returns an empty segment with at least the given number of slots, rounded up to fill Go's allocation
// size class.
func newSegment(words int, prefix uint32, depth uint8) *segment {
	buf := append([]word(nil), make([]word, max(words, minWords))...)
	n := min(cap(buf), maxWords)
	return &segment{words: buf[:n:n], homes: uint64(n - n/32 - 2), prefix: prefix, depth: depth}
}

// home returns the home slot of tag: the slot that it would occupy if all tags were evenly spaced.
func (s *segment) home(tag uint32) int {
	return int(uint64(tag<<(s.depth&31)) * s.homes >> 32)
}

// lowerBound returns the index of the first slot, starting at tag's home slot, that is empty or holds a tag that is
// not less than tag.
func (s *segment) lowerBound(tag uint32) int {
	i := s.home(tag)
	for end := min(i+maxLinearProbe, len(s.words)); i < end; i++ {
		if !s.words[i].before(tag) {
			return i
		}
	}
	return s.lowerBoundFrom(i, tag)
}

// lowerBoundFrom continues lowerBound from slot i by binary search. It handles the long clusters that form when
// tags are inserted in order. The search is correct across gaps, because a word after a gap has its home slot after
// the gap, and so a greater tag.
func (s *segment) lowerBoundFrom(i int, tag uint32) int {
	return i + sort.Search(len(s.words)-i, func(j int) bool { return !s.words[i+j].before(tag) })
}

// full reports whether the segment must grow before another word is inserted.
func (s *segment) full() bool { return 8*s.n >= 7*int(s.homes) }

// sparse reports whether the segment has so few words that it should shrink.
// A small segment waits longer, because it would hardly get smaller.
func (s *segment) sparse() bool {
	homes := int(s.homes)
	return 8*s.n < max(3*homes, 4*homes-128)
}

// put inserts w in tag order and shifts the following words toward the next gap. If there is no gap, it appends w
// to the overflow list.
func (s *segment) put(w word) {
	s.n++
	i := s.lowerBound(w.tag())
	end := i
	for end < len(s.words) && s.words[end] != 0 {
		end++
	}
	if end == len(s.words) {
		s.overflow = append(s.overflow, w)
		return
	}
	copy(s.words[i+1:end+1], s.words[i:end])
	s.words[i] = w
}

// fill copies the words of segment from that belong in s. All words already in s must have smaller tags.
func (s *segment) fill(src *segment) {
	at := 0
	for _, w := range src.words {
		if w == 0 || !s.owns(w.tag()) {
			continue
		}
		at = max(at, s.home(w.tag()))
		for at < len(s.words) && s.words[at] != 0 {
			at++
		}
		if at < len(s.words) {
			s.words[at] = w
		} else {
			s.overflow = append(s.overflow, w)
		}
		s.n++
	}
	for _, w := range src.overflow {
		if s.owns(w.tag()) {
			s.put(w)
		}
	}
}

// countWith returns the number of words whose tag has the given bit set.
func (s *segment) countWith(bit uint32) (n int) {
	for _, words := range [][]word{s.words, s.overflow} {
		for _, w := range words {
			if w.tag()&bit != 0 {
				n++
			}
		}
	}
	return n
}

// owns reports whether tag begins with the segment's prefix.
func (s *segment) owns(tag uint32) bool { return (tag^s.prefix)>>(32-s.depth) == 0 }

// removeAt removes the word in slot i and shifts the following words back toward their home slots (backward-shift
// deletion).
func (s *segment) removeAt(i int) {
	s.n--
	if at := i - len(s.words); at >= 0 {
		last := len(s.overflow) - 1
		s.overflow[at] = s.overflow[last]
		s.overflow = s.overflow[:last]
		return
	}
	end := i + 1
	for end < len(s.words) && s.words[end] != 0 && s.home(s.words[end].tag()) < end {
		end++
	}
	copy(s.words[i:], s.words[i+1:end])
	s.words[end-1] = 0
}

// slot is the position of a word.
type slot struct {
	s *segment
	i int // index in s.words, or len(s.words) plus an index in s.overflow
}

func (p slot) word() word {
	if at := p.i - len(p.s.words); at >= 0 {
		return p.s.overflow[at]
	}
	return p.s.words[p.i]
}

func (p slot) set(w word) {
	if at := p.i - len(p.s.words); at >= 0 {
		p.s.overflow[at] = w
		return
	}
	p.s.words[p.i] = w
}
