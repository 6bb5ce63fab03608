// Package dict implements a hash table from byte strings to byte strings. Its entries contain no pointers, so the
// garbage collector does not scan them. The table grows without long pauses, can be scanned with a stateless
// cursor, and supports uniform sampling in O(1).
//
// Each entry is one block of a slab.Heap:
//
//	key length | value length | meta | key | value
//
// where meta is a fixed number of bytes that the owner may modify in place. The index consists of segments. A
// segment is an open-addressing table with ordered linear probing, that is, a sorted array of 64-bit words with
// gaps:
//
//	word     | tag: 32 bits of the hash | reference to the block |
//
//	segment  [ 02.. 03.. - 41.. 44.. 45.. - - 93.. a0.. - ... | spare ]
//
// The home slot of a tag is the slot that it would occupy if all tags were evenly spaced. Its word is stored in
// that slot or shortly after it, and never after a word with a greater tag. A miss therefore reads only a few
// adjacent words, and a hit also reads one block. Because home slots are ordered by tag, so are all words.
//
// A lookup compares eight words from the home slot on, without branches, and then reads the block. That is two
// dependent cache misses. Entries stored in the index itself would save one, but every slot, used or not, would need
// space for an entry, and entries would move on every insertion, which references and snapshots do not allow.
//
// # Growth
//
// A segment grows by a quarter until it has 4096 words. Then it splits into two segments, each covering half of its
// tag range. A directory maps the leading bits of a tag to the segment (extendible hashing; Fagin, Nievergelt,
// Pippenger, Strong 1979). An insertion therefore moves the words of at most one segment, regardless of the number
// of entries, and rehashes no keys.
//
// Hashes are evenly distributed, so all segments split at about the same time. Each half is therefore sized for its
// contents; at full size, half of all slots would be empty. A dict with only one segment stores it inline, which
// saves two cache misses per lookup.
//
// # Scanning
//
// The cursor is a tag: all smaller tags have been visited. Its meaning does not depend on how segments were split
// or merged between calls, so an entry that exists throughout the scan is visited exactly once. The
// same holds if the scan continues in another dict with the same hash function, or in a container that skips the keys
// for which Scanned is true.
//
// # Batching
//
// Each, Scan and Join locate a few dozen blocks before they read the first, so that the cache misses overlap. Join is a
// merge join: both dicts store their words in tag order, so it reads both indexes sequentially and compares keys
// only where tags are equal.
//
// A Dict is not safe for concurrent use. A nil *Dict is empty.
package dict

import (
	"sync/atomic"

	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/ds/slab"
)

// Dict maps keys to values. The zero value is an empty set of keys, whose entries have neither meta bytes nor
// values.
type Dict struct {
	Layout
	heap slab.Heap
	segments
	released int64 // the bytes of all blocks freed since the last compaction began
	debt     int32 // the bytes that compaction has moved ahead of its pace; see compactStep
	eager    bool  // see CompactEagerly

	// Flag is for the owner, whose concurrent readers may set it. A clone does not have it.
	Flag atomic.Bool
}

// Layout describes the contents of an entry besides its key. It must be set before the first Put.
type Layout struct {
	Meta   int                     // number of meta bytes per entry
	Values bool                    // entries have values; if false, every value is empty
	Hash   func(key []byte) uint64 // the hash function that the owner uses; nil means Hash

	// Moved, if not nil, is called for each entry that compaction moves to a new reference. The old reference is
	// readable only during the call. Moved must not modify the dict.
	Moved func(from, to slab.Ref)
}

func (l *Layout) hashOf(block []byte) uint64 {
	key, _, _ := l.parse(blockOf(block))
	if l.Hash != nil {
		return l.Hash(key)
	}
	return Hash(key)
}

// Len returns the number of entries.
func (d *Dict) Len() int {
	if d == nil {
		return 0
	}
	return d.count
}

// Buckets returns the number of slots in the index, or 0 if the dict is empty.
func (d *Dict) Buckets() int {
	if d.Len() == 0 {
		return 0
	}
	return d.capacity
}

// Put sets the value of key and reports whether the key is new. It also returns the entry's meta bytes, a
// fixed-size area that the caller may write to; they are zero in a new entry. Amortized O(1).
func (d *Dict) Put(key []byte, hash uint64, value []byte) (meta []byte, added bool) {
	m := d.Find(key, hash)
	if !m.Found() {
		d.compactStep(len(key) + len(value))
		ref, meta := d.alloc(key, value)
		clear(meta)
		d.insert(wordOf(uint32(hash), ref))
		return meta, true
	}
	old := int(m.value.count)
	fits := old == len(value) || d.fits(len(key), old, len(value))
	if !fits || !d.heap.PrepareWrite(m.Ref, m.size()) {
		if d.compactStep(len(key) + len(value)) {
			m = d.Find(key, hash)
		}
		_, meta = d.realloc(wordOf(uint32(hash), m.Ref), key, value)
		return meta, false
	}
	if d.Values {
		if old != len(value) {
			putLen(m.block.slice(headerLen(len(key)), headerLen(old)), len(value))
		}
		short.Copy(m.block.slice(int(m.value.at), len(value)), value)
	}
	return m.Meta(), false
}

// fits reports whether an entry's value can be overwritten in place. k is the length of the key, old is the length
// of the current value, and v is the length of the new value.
func (d *Dict) fits(k, old, v int) bool {
	return headerLen(v) == headerLen(old) && slab.Size(d.length(k, v)) == slab.Size(d.length(k, old))
}

// Delete removes key and reports whether it existed. Amortized O(1).
func (d *Dict) Delete(key []byte, hash uint64) bool {
	m := d.Find(key, hash)
	if !m.Found() {
		return false
	}
	size := m.size()
	d.free(m.Ref, size)
	d.remove(d.slotOf(wordOf(uint32(hash), m.Ref)))
	if d.count == 0 {
		d.heap.Clear()
		*d = Dict{Layout: d.Layout}
		return true
	}
	d.compactStep(size)
	return true
}
