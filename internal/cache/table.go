package cache

import (
	"math/bits"
	"sync/atomic"
)

// Entry is a key with its value. Once it is in a table only access changes; a new value is a new entry.
type Entry[K comparable, V any] struct {
	Key    K
	V      V
	Absent bool // the source has no such key

	access     atomic.Uint32 // see package tinylfu
	hash       uint64
	freshUntil int64 // until then, in unix milliseconds
	weight     int64
}

// table finds entries by their hashes. One writes at a time, and readers need no lock: an entry never moves,
// and a table that was replaced by one of another size stays as it was.
type table[K comparable, V any] struct {
	groups    []group[K, V] // a power of two
	minExpiry []int64       // nothing in that group ends before; nil while nothing has a deadline
}

// group is a cache line of a table. An entry stands in the first group that had room, from that of its hash on.
type group[K comparable, V any] struct {
	// tags has a byte for each slot, 0 or a part of the hash. Its highest counts the entries that found no room here.
	tags  atomic.Uint64
	slots [slots]atomic.Pointer[Entry[K, V]]
}

const (
	slots       = 7
	maxLoad     = 5 // entries a group, on average
	lows        = 0x01010101010101
	highs       = lows << 7
	overflowOne = 1 << (8 * slots)
	// overflowMax is where a group stops counting those that passed it.
	overflowMax = 255 * overflowOne
)

func newTable[K comparable, V any](groups int) *table[K, V] {
	return &table[K, V]{groups: make([]group[K, V], groups)}
}

func tagOf(hash uint64) uint64 { return hash>>48&0x7f | 0x80 }

// matches has a bit for each slot that may have the tag.
func matches(tags, tag uint64) uint64 {
	x := tags ^ tag*lows
	return (x - lows) &^ x & highs
}

func firstSlot(set uint64) int { return bits.TrailingZeros64(set) >> 3 }

// slotPos is where an entry stands.
type slotPos struct{ group, slot int }

// find looks for a key, or for any with that hash if key is nil.
func (t *table[K, V]) find(hash uint64, key *K) (*Entry[K, V], slotPos) {
	tag, mask := tagOf(hash), len(t.groups)-1
	for n := range t.groups {
		at := (int(hash) + n) & mask
		g := &t.groups[at]
		tags := g.tags.Load()
		for m := matches(tags, tag); m != 0; m &= m - 1 {
			if e := g.slots[firstSlot(m)].Load(); e != nil && e.hash == hash && (key == nil || e.Key == *key) {
				return e, slotPos{at, firstSlot(m)}
			}
		}
		if tags < overflowOne {
			break
		}
	}
	return nil, slotPos{}
}

// add puts an entry of a new key into a table that has room.
func (t *table[K, V]) add(e *Entry[K, V]) slotPos {
	mask := len(t.groups) - 1
	for at := int(e.hash) & mask; ; at = (at + 1) & mask {
		g := &t.groups[at]
		tags := g.tags.Load()
		if free := ^tags & highs; free != 0 {
			slot := firstSlot(free)
			g.slots[slot].Store(e)
			g.tags.Store(tags | tagOf(e.hash)<<(8*slot))
			return slotPos{at, slot}
		}
		if tags < overflowMax {
			g.tags.Store(tags + overflowOne)
		}
	}
}

func (t *table[K, V]) remove(hash uint64, p slotPos) {
	g, mask := &t.groups[p.group], len(t.groups)-1
	g.tags.Store(g.tags.Load() &^ (0xff << (8 * p.slot)))
	g.slots[p.slot].Store(nil)
	for at := int(hash) & mask; at != p.group; at = (at + 1) & mask {
		if tags := t.groups[at].tags.Load(); tags < overflowMax {
			t.groups[at].tags.Store(tags - overflowOne)
		}
	}
}

// noteExpiry notes the deadline of an entry.
func (t *table[K, V]) noteExpiry(p slotPos, at int64) {
	if at == never {
		return
	}
	if t.minExpiry == nil {
		t.minExpiry = make([]int64, len(t.groups))
		for i := range t.minExpiry {
			t.minExpiry[i] = never
		}
	}
	t.minExpiry[p.group] = min(t.minExpiry[p.group], at)
}

// all yields the entries.
func (t *table[K, V]) all(yield func(*Entry[K, V]) bool) {
	for i := range t.groups {
		for slot := range slots {
			if e := t.groups[i].slots[slot].Load(); e != nil && !yield(e) {
				return
			}
		}
	}
}
