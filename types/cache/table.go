package cache

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"unsafe"
)

// table is a Swiss-style open-addressing hash table for one writer and any number of lock-free readers. Readers are
// safe because an entry never moves, and a table is no longer modified once a resize has replaced it.
type table struct {
	groups    []group      // the length is a power of two
	minExpiry []int64      // per group, a lower bound of its expiration times; nil while no entry has a TTL
	minOfSpan []int64      // per span, a lower bound of minExpiry
	soonest   atomic.Int64 // a lower bound of minOfSpan
}

// group is one cache line of a table. An entry is stored in the first group that had a free slot, probing linearly
// from the group that its hash selects.
type group struct {
	// tags has one control byte per slot: 0 if the slot is empty, and otherwise 7 bits of the hash with the high
	// bit set. The top byte counts the entries that overflowed past this group.
	tags  atomic.Uint64
	slots [slots]atomic.Pointer[header]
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

// emptyTable is the table of every shard that has had no entry yet, or has been cleared. It is never modified.
var emptyTable = newTable(1)

func newTable(groups int) *table {
	t := &table{groups: make([]group, groups)}
	t.soonest.Store(never)
	return t
}

// groupFor returns the group at which the search for a hash begins. It saves the bounds check.
func (t *table) groupFor(hash uint64) *group {
	offset := (uintptr(hash) & uintptr(len(t.groups)-1)) * unsafe.Sizeof(group{})
	return (*group)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(t.groups)), offset))
}

// first is g.slots[firstSlot(set)].Load in fewer steps.
func (g *group) first(set uint64) *header {
	offset := uintptr(bits.TrailingZeros64(set)-7) / (8 / unsafe.Sizeof(g.slots[0]))
	return (*atomic.Pointer[header])(unsafe.Add(unsafe.Pointer(&g.slots), offset)).Load()
}

func tagOf(hash uint64) uint64 { return hash>>48&0x7f | 0x80 }

// matches searches tags, the eight control bytes of a Swiss table group, for the byte tag. It returns a mask with
// one bit set for each slot that may match; false positives are possible.
func matches(tags, tag uint64) uint64 {
	x := tags ^ tag*lows
	return (x - lows) &^ x & highs
}

func firstSlot(set uint64) int { return bits.TrailingZeros64(set) >> 3 }

// A position is the location of an entry in a table.
type position struct {
	entry       *header // nil if there is no such entry
	group, slot int
}

// findHash returns the position of any entry with the given hash. The caller must hold the lock of the shard or of its
// policy.
func (t *table) findHash(hash uint64) position {
	mask := len(t.groups) - 1
	for n := range t.groups {
		at := (int(hash) + n) & mask
		g := &t.groups[at]
		tags := g.tags.Load()
		for m := matches(tags, tagOf(hash)); m != 0; m &= m - 1 {
			if e := g.slots[firstSlot(m)].Load(); e != nil && e.hash == hash {
				return position{e, at, firstSlot(m)}
			}
		}
		if tags < overflowOne {
			break
		}
	}
	return position{}
}

// findFunc is like findHash for an entry that also satisfies match. Keys that differ only in the dynamic type of an
// interface have equal hashes.
func (t *table) findFunc(hash uint64, match func(*header) bool) position {
	if at := t.findHash(hash); at.entry == nil || match(at.entry) {
		return at
	}
	for n := range t.groups {
		at := (int(hash) + n) & (len(t.groups) - 1)
		g := &t.groups[at]
		for slot := range slots {
			if e := g.slots[slot].Load(); e != nil && match(e) {
				return position{e, at, slot}
			}
		}
		if g.tags.Load() < overflowOne {
			break
		}
	}
	return position{}
}

// find returns the position of the entry for key. The caller must hold the shard lock.
func find[K comparable](t *table, hash uint64, key K) position {
	mask := len(t.groups) - 1
	for n := range t.groups {
		at := (int(hash) + n) & mask
		g := &t.groups[at]
		tags := g.tags.Load()
		for m := matches(tags, tagOf(hash)); m != 0; m &= m - 1 {
			if e := g.slots[firstSlot(m)].Load(); e != nil && e.hash == hash && keyOf[K](e) == key {
				return position{e, at, firstSlot(m)}
			}
		}
		if tags < overflowOne {
			break
		}
	}
	return position{}
}

// holds reports whether p is the position of its entry in t.
func (t *table) holds(p position) bool {
	return p.group < len(t.groups) && t.groups[p.group].slots[p.slot].Load() == p.entry
}

// add inserts e and returns its position. The key must be new and the table must have a free slot.
func (t *table) add(e *header) position {
	mask := len(t.groups) - 1
	for at := int(e.hash) & mask; ; at = (at + 1) & mask {
		g := &t.groups[at]
		tags := g.tags.Load()
		if free := ^tags & highs; free != 0 {
			slot := firstSlot(free)
			storeReleasePointer(&g.slots[slot], e)
			storeRelease64(&g.tags, tags|tagOf(e.hash)<<(8*slot))
			return position{e, at, slot}
		}
		if tags < overflowMax {
			storeRelease64(&g.tags, tags+overflowOne)
		}
	}
}

// replace stores e, which must have the same key, in place of the entry at p.
func (t *table) replace(p position, e *header) {
	storeReleasePointer(&t.groups[p.group].slots[p.slot], e)
}

func (t *table) remove(p position) {
	g := &t.groups[p.group]
	mask := len(t.groups) - 1
	storeRelease64(&g.tags, g.tags.Load()&^(0xff<<(8*p.slot)))
	storeReleasePointer(&g.slots[p.slot], nil)
	for at := int(p.entry.hash) & mask; at != p.group; at = (at + 1) & mask {
		if tags := t.groups[at].tags.Load(); tags < overflowMax {
			storeRelease64(&t.groups[at].tags, tags-overflowOne)
		}
	}
}

// noteExpiry records the expiration time of the entry at position p, so that the next sweep after that time
// examines the entry's group of slots.
func (t *table) noteExpiry(p position, at int64) {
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
func (t *table) all(yield func(*header) bool) {
	for i := range t.groups {
		for slot := range slots {
			if e := t.groups[i].slots[slot].Load(); e != nil && !yield(e) {
				return
			}
		}
	}
}

// appendFrozen freezes the entries of s and appends them to list. The caller must hold the shard lock.
func (s *shard) appendFrozen(list []*header) []*header {
	list = slices.Grow(list, s.count)
	for e := range s.table.Load().all {
		e.freeze()
		list = append(list, e)
	}
	return list
}

// rehash replaces the table of s with one that has the given number of groups. The caller must hold the shard lock.
func (c *core) rehash(s *shard, groups int) *table {
	t := newTable(groups)
	for e := range s.table.Load().all {
		at := t.add(e)
		t.noteExpiry(at, c.expiresAt(e.view()))
	}
	c.setTable(s, t)
	return t
}

// setTable makes t the table of s. The caller must hold the shard lock.
func (c *core) setTable(s *shard, t *table) {
	s.table.Store(t)
	for i := s.index; i < len(c.routes); i += len(c.shards) {
		c.routes[i].table.Store(t)
	}
}

// shrinkTable replaces the table of s if it is too sparse. The caller must hold the shard lock.
func (c *core) shrinkTable(s *shard) {
	groups := len(s.table.Load().groups)
	if s.count >= groups/2 {
		return
	}
	for s.count < groups/2 {
		groups /= 2
	}
	c.rehash(s, groups)
}
