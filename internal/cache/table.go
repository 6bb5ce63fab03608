package cache

import (
	"math/bits"
	"slices"
	"sync/atomic"
)

// Entry is a key and its value. Storing a new value creates a new Entry, so the exported fields never change.
type Entry[K comparable, V any] struct {
	Key    K
	V      V
	Absent bool // negative entry: the loader reported that the key does not exist

	queued     bool          // a refresh is waiting for its turn; guarded by the shard lock
	failures   uint8         // consecutive failed refreshes; guarded by the shard lock
	staleCut   uint8         // shortens the stale period by this many 255ths; see limitExpiry
	access     atomic.Uint32 // see package tinylfu; with Options.LRU, the index of the entry's lruNode
	hash       uint64
	freshUntil int64        // end of the TTL, in Unix milliseconds
	idleUntil  atomic.Int64 // end of Options.IdleTTL, in Unix milliseconds; unused without that option
	weight     int64
}

// table is a Swiss-style open-addressing hash table for one writer and any number of lock-free readers. Readers are
// safe because an entry never moves, and a table is no longer modified once a resize has replaced it.
type table[K comparable, V any] struct {
	groups    []group[K, V] // the length is a power of two
	minExpiry []int64       // per group, a lower bound of its expiration times; nil while no entry has a TTL
	minOfSpan []int64       // per span, a lower bound of minExpiry
	soonest   atomic.Int64  // a lower bound of minOfSpan
}

// group is one cache line of a table. An entry is stored in the first group that had a free slot, probing linearly
// from the group that its hash selects.
type group[K comparable, V any] struct {
	// tags has one control byte per slot: 0 if the slot is empty, and otherwise 7 bits of the hash with the high
	// bit set. The top byte counts the entries that overflowed past this group.
	tags  atomic.Uint64
	slots [slots]atomic.Pointer[Entry[K, V]]
}

const (
	slots       = 7
	maxLoad     = 5  // maximum average number of entries per group
	spanGroups  = 32 // number of groups in a span, the unit of a sweep
	lows        = 0x01010101010101
	highs       = lows << 7
	overflowOne = 1 << (8 * slots)
	// overflowMax is the value at which a group's overflow counter saturates.
	overflowMax = 255 * overflowOne
)

func newTable[K comparable, V any](groups int) *table[K, V] {
	t := &table[K, V]{groups: make([]group[K, V], groups)}
	t.soonest.Store(never)
	return t
}

func tagOf(hash uint64) uint64 { return hash>>48&0x7f | 0x80 }

// matches searches tags, the eight control bytes of a Swiss table group, for the byte tag. It returns a mask with
// one bit set for each slot that may match; false positives are possible.
func matches(tags, tag uint64) uint64 {
	x := tags ^ tag*lows
	return (x - lows) &^ x & highs
}

func firstSlot(set uint64) int { return bits.TrailingZeros64(set) >> 3 }

// slotPos is the position of an entry in a table.
type slotPos struct{ group, slot int }

// find returns the entry for key and its position, or nil. If key is nil, it returns any entry with the given hash.
func (t *table[K, V]) find(hash uint64, key *K) (*Entry[K, V], slotPos) {
	tag := tagOf(hash)
	mask := len(t.groups) - 1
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

// add inserts e and returns its position. The key must be new and the table must have a free slot.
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
	g := &t.groups[p.group]
	mask := len(t.groups) - 1
	g.tags.Store(g.tags.Load() &^ (0xff << (8 * p.slot)))
	g.slots[p.slot].Store(nil)
	for at := int(hash) & mask; at != p.group; at = (at + 1) & mask {
		if tags := t.groups[at].tags.Load(); tags < overflowMax {
			t.groups[at].tags.Store(tags - overflowOne)
		}
	}
}

// noteExpiry records the expiration time of the entry at position p, so that the next sweep after that time
// examines the entry's group of slots.
func (t *table[K, V]) noteExpiry(p slotPos, at int64) {
	if at == never {
		return
	}
	if t.minExpiry == nil {
		t.minExpiry = slices.Repeat([]int64{never}, len(t.groups))
		t.minOfSpan = slices.Repeat([]int64{never}, (len(t.groups)-1)/spanGroups+1)
	}
	if at < t.minExpiry[p.group] {
		span := &t.minOfSpan[p.group/spanGroups]
		t.minExpiry[p.group] = at
		*span = min(*span, at)
		lower(&t.soonest, at)
	}
}

// lower sets n to the minimum of itself and to.
func lower(n *atomic.Int64, to int64) {
	for was := n.Load(); to < was && !n.CompareAndSwap(was, to); {
		was = n.Load()
	}
}

// all yields every entry of the table.
func (t *table[K, V]) all(yield func(*Entry[K, V]) bool) {
	for i := range t.groups {
		for slot := range slots {
			if e := t.groups[i].slots[slot].Load(); e != nil && !yield(e) {
				return
			}
		}
	}
}
