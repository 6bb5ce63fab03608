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

// before reports whether the index slot w is occupied and its tag (32-bit hash) is less than tag.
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
	count     int    // number of words, including those in overflow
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

// home returns the home slot of the 32-bit hash tag, which is the slot where probing starts. Hashes map to slots
// linearly, so their order is preserved.
func (s *segment) home(tag uint32) int {
	return int(uint64(tag<<(s.depth&31)) * s.homes >> 32)
}

// lowerBound probes for the 32-bit hash tag. It returns the index of the first slot in the probe sequence that is
// empty or holds a hash greater than or equal to tag.
func (s *segment) lowerBound(tag uint32) int {
	i := s.home(tag)
	end := min(i+maxLinearProbe, len(s.words))
	for ; i < end; i++ {
		if !s.words[i].before(tag) {
			return i
		}
	}
	return s.lowerBoundFrom(i, tag)
}

// lowerBoundFrom returns the index of the first slot, from slot i on, that is empty or holds a hash greater than or
// equal to tag. It uses binary search, for the long clusters that form when hashes are inserted in order. Empty
// slots do not mislead the search: an entry after an empty slot also started probing after it, and so has a greater
// hash.
func (s *segment) lowerBoundFrom(i int, tag uint32) int {
	return i + sort.Search(len(s.words)-i, func(j int) bool { return !s.words[i+j].before(tag) })
}

// nearest searches eight slots for the 32-bit hash tag. It returns the word with the smallest tag that is greater than
// or equal to tag. If there is none, it returns 0 if a slot is empty, and otherwise a word with a smaller tag. If tag
// is 0, an empty slot takes precedence over all words.
//
// The search is branchless: after subtracting the tag, empty slots and smaller tags wrap around to the largest
// differences. If the calling function loads from an address that depends on the result, the compiler turns the
// conditional moves into branches, which are often mispredicted.
func nearest(w *[8]word, tag uint32) word {
	t := word(tag) << 32
	return t + min(min(min(w[0]-t, w[1]-t), min(w[2]-t, w[3]-t)), min(min(w[4]-t, w[5]-t), min(w[6]-t, w[7]-t)))
}

// full reports whether the segment must grow before another entry is inserted. The only segment of a small index has a
// lower maximum load: long probe sequences are a large part of its lookup time, which includes few cache misses.
func (s *segment) full() bool {
	if s.depth == 0 {
		return 5*s.count >= 4*int(s.homes)
	}
	return 8*s.count >= 7*int(s.homes)
}

// sparse reports whether the segment has so few entries that it should shrink. A small segment has a lower
// threshold, because shrinking it would save little.
func (s *segment) sparse() bool {
	homes := int(s.homes)
	return 8*s.count < max(3*homes, 4*homes-128)
}

// put inserts the index entry w into the segment in hash order, shifting the following entries toward the next
// empty slot. If no empty slot follows, it appends w to the overflow list.
func (s *segment) put(w word) {
	s.count++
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

// fill copies to s those index entries of src whose hashes begin with the prefix of s. All entries already in s
// must have smaller hashes.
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
		s.count++
	}
	for _, w := range src.overflow {
		if s.owns(w.tag()) {
			s.put(w)
		}
	}
}

// countWith returns the number of the segment's entries whose 32-bit hash has the given bit set.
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

// owns reports whether the 32-bit hash tag belongs in this segment, that is, whether it begins with the segment's
// prefix.
func (s *segment) owns(tag uint32) bool { return (tag^s.prefix)>>(32-s.depth) == 0 }

// removeAt removes the entry in slot i and shifts the following entries back toward the slots where their probing
// starts (backward-shift deletion).
func (s *segment) removeAt(i int) {
	s.count--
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
	segment *segment
	index   int // index in segment.words, or len(segment.words) plus an index in segment.overflow
}

func (p slot) word() word {
	if at := p.index - len(p.segment.words); at >= 0 {
		return p.segment.overflow[at]
	}
	return p.segment.words[p.index]
}

func (p slot) set(w word) {
	if at := p.index - len(p.segment.words); at >= 0 {
		p.segment.overflow[at] = w
		return
	}
	p.segment.words[p.index] = w
}
