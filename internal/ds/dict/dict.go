// Package dict maps byte strings to byte strings in memory without pointers, so that the
// garbage collector has nothing to follow. It grows without a pause, can be scanned with a
// stateless cursor, and sampled uniformly in O(1).
//
// Each entry is one block of a slab.Heap:
//
//	length of key | length of value | meta | key | value
//
// where meta is a fixed number of bytes that the owner may write in place. The
// entries are found through segments, sorted arrays of words with gaps:
//
//	word     | tag: 32 bits of the hash | reference to the block |
//
//	segment  [ 02.. 03.. - 41.. 44.. 45.. - - 93.. a0.. - ... | room ]
//
// A tag has a home, the place that it would have if all tags were spread evenly; its
// word stands there or a few places behind, and never behind a greater one. So a key
// that is not there costs one look at a few neighbouring words, and one that is there
// another at its block. Since homes are in the order of tags, so are all words.
//
// # Growth
//
// A segment grows by a fourth until it has 4096 words; then it splits into two, each with
// half of the tags: a directory finds the segment by the tag's first bits (extendible
// hashing; Fagin, Nievergelt, Pippenger, Strong 1979). So an insertion moves the words of
// one segment at most, however many entries there are, and reads no other entry for that.
//
// Hashes are spread evenly, so all segments split at about the same time. Each half is
// therefore made to measure: at full size half of all words would stand empty then. A dict
// of one segment keeps it in itself, which saves two misses of the cache a lookup.
//
// # Scanning
//
// The cursor is a tag: everything before it was visited. That means the same however
// the segments were split or joined since, so what is there throughout is visited
// once.
//
// # Many at a time
//
// What visits many entries (Each, Meet) finds some tens of blocks before it reads the
// first, so that the processor waits for their memory at the same time. Meet compares
// two dicts: both keep words in the order of tags, so it goes through the words of both
// one behind another and reads blocks only where tags are equal.
//
// A Dict is not safe for concurrent use. A nil one is empty.
package dict

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// Dict maps keys to values. Its zero value is an empty set of keys: without meta
// and values.
type Dict struct {
	Layout
	heap slab.Heap
	segments
}

// Layout says what an entry has beside its key. It is set before the first Put.
type Layout struct {
	Meta   int                     // bytes
	Values bool                    // or else every value is empty
	Hash   func(key []byte) uint64 // what the owner hashes with; Hash if nil

	// Moved, unless nil, hears of each entry that has another reference now. The
	// old one can still be read, but not kept. It must not change the dict.
	Moved func(from, to slab.Ref)
}

func (l *Layout) hashOf(block []byte) uint64 {
	key, _, _ := l.parse(blockOf(block))
	if l.Hash != nil {
		return l.Hash(key)
	}
	return Hash(key)
}

// Len is how many entries there are.
func (d *Dict) Len() int {
	if d == nil {
		return 0
	}
	return d.count
}

// Buckets is how many places there are for words of entries.
func (d *Dict) Buckets() int {
	if d.Len() == 0 {
		return 0
	}
	return d.capacity
}

// find is the reference of a key's block, the block, and where the key stands in it; the
// reference is 0 if there is none.
func (d *Dict) find(key []byte, tag uint32) (ref slab.Ref, b block, at int) {
	if d.count == 0 {
		return 0, b, 0
	}
	s := d.segmentFor(tag)
	if i := s.home(tag); i+8 <= len(s.words) {
		ref, ok := probe8((*[8]word)(unsafe.Pointer(&s.words[i])), tag)
		if ref != 0 {
			b = d.block(ref)
			if at = d.keyAt(b, key); at > 0 {
				return ref, b, at
			}
		} else if ok && len(s.overflow) == 0 {
			return 0, b, 0
		}
	}
	return d.search(s, key, tag)
}

// search is find for where several keys have a tag, or a word found no room at home.
func (d *Dict) search(s *segment, key []byte, tag uint32) (ref slab.Ref, b block, at int) {
	for i := s.lowerBound(tag); i < len(s.words) && s.words[i] != 0 && s.words[i].tag() == tag; i++ {
		ref = s.words[i].ref()
		b = d.block(ref)
		if at = d.keyAt(b, key); at > 0 {
			return ref, b, at
		}
	}
	for _, w := range s.overflow {
		if w.tag() != tag {
			continue
		}
		b = d.block(w.ref())
		if at = d.keyAt(b, key); at > 0 {
			return w.ref(), b, at
		}
	}
	return 0, b, 0
}

// Get is the value of a key and the entry's meta, borrowed until the next change;
// meta may be written to. O(1).
func (d *Dict) Get(key []byte, hash uint64) (value, meta []byte, ok bool) {
	ref, b, at := d.find(key, uint32(hash))
	if ref == 0 {
		return nil, nil, false
	}
	return b.slice(at+len(key), d.valueLen(b, len(key))), b.slice(at-d.Meta, d.Meta), true
}

// Contains reports whether there is a key. O(1).
func (d *Dict) Contains(key []byte, hash uint64) bool {
	ref, _, _ := d.find(key, uint32(hash))
	return ref != 0
}

// Put gives a key a value, and reports whether the key is new. meta is the entry's, for
// the owner to write; that of a new entry is zero. O(1) amortised.
func (d *Dict) Put(key []byte, hash uint64, value []byte) (meta []byte, added bool) {
	ref, b, at := d.find(key, uint32(hash))
	if ref == 0 {
		d.compactStep()
		ref, meta = d.alloc(key, value)
		clear(meta)
		d.insert(wordOf(uint32(hash), ref))
		return meta, true
	}
	end, v := at+len(key), d.valueLen(b, len(key))
	if v != len(value) && !d.fits(len(key), v, len(value)) || !d.heap.PrepareWrite(ref, end+v) {
		if d.compactStep() {
			ref, _, _ = d.find(key, uint32(hash))
		}
		_, meta = d.realloc(wordOf(uint32(hash), ref), key, value)
		return meta, false
	}
	if d.Values {
		putLen(b.slice(headerLen(len(key)), headerLen(v)), len(value))
		copy(b.slice(end, len(value)), value)
	}
	return b.slice(at-d.Meta, d.Meta), false
}

// fits reports whether a block with a value has just the room for another one.
func (d *Dict) fits(k, old, v int) bool {
	return headerLen(v) == headerLen(old) && slab.Size(d.length(k, v)) == slab.Size(d.length(k, old))
}

// Delete removes a key and reports whether it was there. O(1) amortised.
func (d *Dict) Delete(key []byte, hash uint64) bool {
	ref, b, _ := d.find(key, uint32(hash))
	if ref == 0 {
		return false
	}
	d.heap.Free(ref, d.length(len(key), d.valueLen(b, len(key))))
	d.remove(d.slotOf(wordOf(uint32(hash), ref)))
	if d.count == 0 {
		d.heap.Clear()
		*d = Dict{Layout: d.Layout}
		return true
	}
	d.compactStep()
	return true
}

// compactStep goes on with what was put off: the move of a sparse heap, a chunk at a time.
// It reports whether blocks may have moved.
func (d *Dict) compactStep() bool {
	if !d.heap.NeedsCompaction() {
		return false
	}
	if !d.heap.Compacting() {
		d.heap.StartCompaction()
	}
	d.heap.Evacuate(d.lengthOf, func(from, to slab.Ref, b []byte) {
		tag := uint32(d.hashOf(b))
		d.slotOf(wordOf(tag, from)).set(wordOf(tag, to))
		if d.Moved != nil {
			d.Moved(from, to)
		}
	})
	return true
}

// Bytes is the memory of the dict. O(1).
func (d *Dict) Bytes() int64 {
	if d == nil {
		return 0
	}
	return int64(unsafe.Sizeof(*d)) + d.heap.Reserved() + d.bytes()
}
