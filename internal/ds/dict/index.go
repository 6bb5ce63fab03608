package dict

import (
	"slices"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/slab"
)

// Index is the hash index of a Dict, for owners that manage their own blocks. It maps the low 32 bits of a hash to
// slab references. The zero value is an empty index.
type Index struct{ segments }

// Slot is the position of a reference in an Index. It is valid until the index is modified.
type Slot struct{ slot }

// Found reports whether the lookup that returned p found a reference.
func (p Slot) Found() bool { return p.segment != nil }

// Ref returns the reference stored in the slot. Found must be true.
func (p Slot) Ref() slab.Ref { return p.word().ref() }

// Set replaces the slot's reference with r, which must refer to a block with the same hash.
func (p Slot) Set(r slab.Ref) { p.set(wordOf(p.word().tag(), r)) }

// Item is a reference with the low 32 bits of its hash. Unlike a Slot, it stays valid when the index is modified.
type Item word

// ItemOf returns the Item for the reference r under hash.
func ItemOf(hash uint64, r slab.Ref) Item { return Item(wordOf(uint32(hash), r)) }

// Ref returns the item's reference.
func (t Item) Ref() slab.Ref { return word(t).ref() }

// Hash returns the low 32 bits of the item's hash.
func (t Item) Hash() uint64 { return uint64(word(t).tag()) }

// SlotOf returns the slot of t, which must be in the index. O(1).
func (x *Index) SlotOf(t Item) Slot { return Slot{x.slotOf(word(t))} }

// Len returns the number of references in the index.
func (x *Index) Len() int { return x.count }

// First returns the slot of the first reference stored for hash, or the zero Slot if there is none. O(1).
func (x *Index) First(hash uint64) Slot {
	if x.count == 0 {
		return Slot{}
	}
	tag := uint32(hash)
	s := x.segmentFor(tag)
	i := s.home(tag)
	words := s.words[:min(i+maxLinearProbe, len(s.words))]
	for ; i < len(words); i++ { // lowerBound, inlined by hand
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

// FirstRef returns the reference in the slot that First returns, or 0 if there is none. O(1).
func (x *Index) FirstRef(hash uint64) slab.Ref {
	tag := uint32(hash)
	s := x.segmentFor(tag)
	i := s.home(tag)
	for _, w := range s.words[i:min(i+maxLinearProbe, len(s.words))] {
		if w.tag() == tag && w != 0 {
			return w.ref()
		}
		if !w.before(tag) && len(s.overflow) == 0 {
			return 0
		}
	}
	if at := x.First(hash); at.Found() {
		return at.Ref()
	}
	return 0
}

// firstFrom returns the first slot of segment s that holds the 32-bit hash tag, searching from slot i, or the zero
// Slot if there is none. It is the slow path of Index.First, for long probe sequences.
func firstFrom(s *segment, i int, tag uint32) Slot {
	i = s.lowerBoundFrom(i, tag)
	if i < len(s.words) && s.words[i] != 0 && s.words[i].tag() == tag {
		return Slot{slot{s, i}}
	}
	return nextOverflow(s, 0, tag)
}

// Next returns the slot of the next reference after p that is stored for hash, or the zero Slot if there is none.
func (x *Index) Next(p Slot, hash uint64) Slot {
	tag := uint32(hash)
	i := p.index + 1
	if i < len(p.segment.words) && p.segment.words[i] != 0 && p.segment.words[i].tag() == tag {
		return Slot{slot{p.segment, i}}
	}
	return nextOverflow(p.segment, max(i-len(p.segment.words), 0), tag)
}

func nextOverflow(s *segment, from int, tag uint32) Slot {
	for j := from; j < len(s.overflow); j++ {
		if s.overflow[j].tag() == tag {
			return Slot{slot{s, len(s.words) + j}}
		}
	}
	return Slot{}
}

// Insert adds the reference r under hash. Amortized O(1).
func (x *Index) Insert(hash uint64, r slab.Ref) { x.insert(wordOf(uint32(hash), r)) }

// Remove deletes the reference in slot p. Amortized O(1).
func (x *Index) Remove(p Slot) { x.remove(p.slot) }

// ExpectChurn lowers the maximum load to three quarters, for an index whose references are replaced all the time.
// Insertions and removals then shift a quarter as many words.
func (x *Index) ExpectChurn() { x.churn = true }

// Span returns the number of slots, including empty ones, that At accepts. See Dict.Span.
func (x *Index) Span() int {
	if x.count == 0 {
		return 0
	}
	return x.span()
}

// At returns the reference in slot i, in [0, Span), or 0 if the slot is empty.
func (x *Index) At(i int) slab.Ref { return x.wordAt(i).ref() }

// Prefetch prefetches the first slots that a lookup of hash reads.
func (x *Index) Prefetch(hash uint64) {
	if x.count > 0 {
		s := x.segmentFor(uint32(hash))
		prefetch.Range(&s.words[s.home(uint32(hash))], 65)
	}
}

// groupSize is the number of slots in a group, which fill a cache line.
const groupSize = 8

// Groups returns the number of groups of adjacent slots. Each reference is in exactly one group.
func (x *Index) Groups() int {
	if x.bits == 0 {
		return (len(x.one.words) + groupSize - 1) / groupSize
	}
	return len(x.list) * (maxWords / groupSize)
}

// group returns the slots of group i. The first group of a segment also has its overflow list.
func (x *Index) group(i int) (words, overflow []word) {
	s := &x.one
	at := i * groupSize % maxWords
	if x.bits > 0 {
		s = x.list[i/(maxWords/groupSize)]
	}
	if at == 0 {
		overflow = s.overflow
	}
	return s.words[min(at, len(s.words)):min(at+groupSize, len(s.words))], overflow
}

// PrefetchGroup prefetches group i, and the slots after it, which a removal may shift.
func (x *Index) PrefetchGroup(i int) {
	if words, _ := x.group(i); len(words) > 0 {
		prefetch.Range(&words[0], 65)
	}
}

// AppendGroup appends the items of group i, in [0, Groups), to items.
func (x *Index) AppendGroup(items []Item, i int) []Item {
	words, overflow := x.group(i)
	n := len(items)
	items = slices.Grow(items, groupSize)[:n+groupSize]
	for _, w := range words {
		items[n] = Item(w)
		n += int((uint64(w.ref()) + 1<<32 - 1) >> 32) // 1 unless the slot is empty; a branch would be mispredicted
	}
	items = items[:n]
	for _, w := range overflow {
		items = append(items, Item(w))
	}
	return items
}

// Scan is like Dict.Scan, but calls emit with references. It calls prepare with all of them first, so that the owner can
// prefetch the blocks.
func (x *Index) Scan(cursor uint64, n int, prepare, emit func(slab.Ref)) (next uint64) {
	return x.scan(cursor, n, func(words []word) {
		for _, fn := range [...]func(slab.Ref){prepare, emit} {
			for _, w := range words {
				if w != 0 {
					fn(w.ref())
				}
			}
		}
	})
}

// Clone returns a deep copy of the index.
func (x *Index) Clone() Index { return Index{x.clone()} }
