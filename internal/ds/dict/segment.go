package dict

import (
	"sort"

	"github.com/residedb/reside/internal/ds/slab"
)

// word is a tag and a reference; 0 is none, as no block has the reference 0.
type word uint64

func wordOf(tag uint32, ref slab.Ref) word { return word(tag)<<32 | word(ref) }

func (w word) tag() uint32   { return uint32(w >> 32) }
func (w word) ref() slab.Ref { return slab.Ref(w) }

// before reports whether there is a word, and its tag is less.
func (w word) before(tag uint32) bool { return w != 0 && w.tag() < tag }

const (
	minWords = 8
	maxWords = 4096 // of a segment: 32 KiB

	maxLinearProbe = 32 // places; tags that come in no order are seldom so far
)

// segment holds the words of all tags that begin with the same bits.
type segment struct {
	words     []word // sorted where they are not 0
	homes     uint64 // places where a word can be at home; the rest is room behind the last
	prefix    uint32 // the first bits, the others 0
	depth     uint8  // how many bits
	n         int    // words in use, over too
	overflow  []word // those that found no room; rare
	listIndex int    // in the list of segments
}

// newSegment has at least so many words: as many as fit the memory that Go gives for
// them.
func newSegment(words int, prefix uint32, depth uint8) *segment {
	room := append([]word(nil), make([]word, max(words, minWords))...)
	n := min(cap(room), maxWords)
	return &segment{words: room[:n:n], homes: uint64(n - n/32 - 2), prefix: prefix, depth: depth}
}

// home is the place of a tag if all were spread evenly.
func (s *segment) home(tag uint32) int {
	return int(uint64(tag<<(s.depth&31)) * s.homes >> 32)
}

// lowerBound is the place of the first word from the tag's home on that is free or not
// less than the tag.
func (s *segment) lowerBound(tag uint32) int {
	i := s.home(tag)
	for end := min(i+maxLinearProbe, len(s.words)); i < end; i++ {
		if !s.words[i].before(tag) {
			return i
		}
	}
	return s.lowerBoundFrom(i, tag)
}

// lowerBoundFrom goes on with lower by halving, for the long runs of tags that come in their order. That
// is right across gaps, as what stands behind one has its home behind it, and so is greater.
func (s *segment) lowerBoundFrom(i int, tag uint32) int {
	return i + sort.Search(len(s.words)-i, func(j int) bool { return !s.words[i+j].before(tag) })
}

// full reports whether the segment has to grow before another word.
func (s *segment) full() bool { return 8*s.n >= 7*int(s.homes) }

// sparse reports whether the segment has so few words that it should shrink.
// A small segment waits longer, because it would hardly get smaller.
func (s *segment) sparse() bool {
	homes := int(s.homes)
	return 8*s.n < max(3*homes, 4*homes-128)
}

// put adds a word behind those of the same tag, moving greater ones on to the next gap.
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

// fill takes over the words of another segment, as far as they belong to this one. What
// is there is less than all of them.
func (s *segment) fill(from *segment) {
	at := 0
	for _, w := range from.words {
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
	for _, w := range from.overflow {
		if s.owns(w.tag()) {
			s.put(w)
		}
	}
}

// countWith is how many tags have a bit.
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

// owns reports whether a tag begins with the segment's bits.
func (s *segment) owns(tag uint32) bool { return (tag^s.prefix)>>(32-s.depth) == 0 }

// removeAt takes the word at a place out, and moves those behind it back towards their
// homes.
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

// slot is where a word is.
type slot struct {
	s *segment
	i int // in words, or behind them in over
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
