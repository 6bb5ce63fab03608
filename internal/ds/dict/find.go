package dict

import (
	"unsafe"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/ds/slab"
)

// Match is the result of a lookup. It is valid until the dict is modified. The zero Match means that the key does not
// exist.
//
// A Match must not grow: the compiler keeps a struct in registers only if it has at most four fields and 32 bytes.
type Match struct {
	Ref slab.Ref // valid until the entry is deleted, gets a new value or is moved; see Layout.Moved

	block       block
	meta, value extent
}

// extent is a range of n bytes at offset at of a block.
type extent struct{ at, count uint32 }

// Found reports whether the key exists.
func (m Match) Found() bool { return m.Ref != 0 }

// Value returns the entry's value, or nil if the key does not exist.
func (m Match) Value() []byte { return m.block.slice(int(m.value.at), int(m.value.count)) }

// Meta returns the entry's meta bytes, a fixed-size area for the caller's own use. See Dict.PrepareWrite for writing
// to them.
func (m Match) Meta() []byte { return m.block.slice(int(m.meta.at), int(m.meta.count)) }

// size returns the size of the entry in bytes.
func (m Match) size() int { return int(m.value.at) + int(m.value.count) }

// Find looks up key. O(1).
func (d *Dict) Find(key []byte, hash uint64) Match {
	// Find and match end with their calls, so they save no registers. They must remain separate functions; see nearest.
	tag := uint32(hash)
	s := d.segmentFor(tag)
	if i := s.home(tag); i+8 <= len(s.words) {
		w := nearest((*[8]word)(unsafe.Pointer(&s.words[i])), tag)
		if w.tag() == tag {
			if w != 0 {
				return d.match(key, w)
			}
		} else if w-1 >= wordOf(tag, 0) && len(s.overflow) == 0 { // w is empty or has a greater tag
			return Match{}
		}
	}
	return d.search(key, tag)
}

// PrefetchSlots prefetches the first slots that a lookup of hash reads.
func (d *Dict) PrefetchSlots(hash uint64) {
	s := d.segmentFor(uint32(hash))
	if i := s.home(uint32(hash)); i < len(s.words) {
		prefetch.Range(&s.words[i], 65)
	}
}

// PrefetchEntry prefetches the first n bytes of the entry that a lookup of hash will most likely find. It reads the
// slots, so call PrefetchSlots earlier if there is other work to do in between.
func (d *Dict) PrefetchEntry(hash uint64, n int) {
	tag := uint32(hash)
	s := d.segmentFor(tag)
	if i := s.home(tag); i+8 <= len(s.words) {
		if w := nearest((*[8]word)(unsafe.Pointer(&s.words[i])), tag); w.tag() == tag && w != 0 {
			prefetch.Range(d.heap.Start(w.ref()), n)
		}
	}
}

// match returns the entry that w refers to if it has the given key. Otherwise two keys have the same tag, and match
// falls back to search.
func (d *Dict) match(key []byte, w word) Match {
	b := block{d.heap.Start(w.ref())} // d.block is not inlined
	k, at := b.len(0)
	v := 0
	if d.Values {
		v, at = b.len(at)
	}
	if !short.Equal(b.slice(at+d.Meta, k), key) {
		return d.search(key, w.tag())
	}
	return Match{w.ref(), b, extent{uint32(at), uint32(d.Meta)}, extent{uint32(at + d.Meta + k), uint32(v)}}
}

// search is the slow path of Find: it looks up key, whose 32-bit hash is tag. It handles hash collisions, long probe
// sequences and overflow lists.
func (d *Dict) search(key []byte, tag uint32) Match {
	s := d.segmentFor(tag)
	for i := s.lowerBound(tag); i < len(s.words) && s.words[i] != 0 && s.words[i].tag() == tag; i++ {
		if w := s.words[i]; short.Equal(d.Key(w.ref()), key) {
			return d.match(key, w)
		}
	}
	for _, w := range s.overflow {
		if w.tag() == tag && short.Equal(d.Key(w.ref()), key) {
			return d.match(key, w)
		}
	}
	return Match{}
}
