package zset

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/residedb/reside/internal/base/prefetch"
)

// A Batch collects changes of a set in the lexicographic encoding, and applies them together. For many changes that is
// several times as fast, because sorting them and rebuilding the tree accesses memory sequentially.
//
// The set must not be used until Apply is called.
type Batch struct {
	set *ZSet

	// Each change is a uvarint, followed by the member. The uvarint is twice the member's length, plus 1 for a removal.
	pages    [][]byte
	bytes    int // the capacity of the pages
	count    int
	removals int
}

// The sizes of a Batch's pages, in bytes. A page for a long member is larger.
const (
	minPageSize = 256
	maxPageSize = 64 << 10
)

// A change refers to a change in a Batch.
type change struct {
	head         uint64 // eight bytes of the member, for sorting
	page, offset uint32
}

// NewBatch returns an empty Batch for z, or nil if z does not have the lexicographic encoding.
func NewBatch(z *ZSet) *Batch {
	if z.lex == nil {
		return nil
	}
	return &Batch{set: z}
}

// Bytes returns the memory that b needs in order to apply its changes.
func (b *Batch) Bytes() int {
	const perChange = 32 // two values of type change
	return b.bytes + b.count*perChange
}

// Add records the addition of members with the score 0. It copies them.
func (b *Batch) Add(members [][]byte) { b.record(members, 0) }

// Remove records the removal of members, and reports whether it did. It declines if the set might become empty.
func (b *Batch) Remove(members [][]byte) bool {
	if b.removals+len(members) >= b.set.Len() {
		return false
	}
	b.removals += len(members)
	b.record(members, 1)
	return true
}

func (b *Batch) record(members [][]byte, removalBit uint64) {
	for _, member := range members {
		size := binary.MaxVarintLen32 + len(member)
		last := len(b.pages) - 1
		if last < 0 || len(b.pages[last])+size > cap(b.pages[last]) {
			capacity := max(size, minPageSize, min(b.bytes, maxPageSize))
			b.pages = append(b.pages, make([]byte, 0, capacity))
			b.bytes += capacity
			last++
		}
		page := binary.AppendUvarint(b.pages[last], uint64(len(member))<<1|removalBit)
		b.pages[last] = append(page, member...)
	}
	b.count += len(members)
}

// read returns the member of c, reports whether it is removed, and returns the offset of the page's next change.
func (b *Batch) read(c change) (member []byte, remove bool, next int) {
	page := b.pages[c.page]
	header, size := binary.Uvarint(page[c.offset:])
	start := int(c.offset) + size
	next = start + int(header>>1)
	return page[start:next], header&1 != 0, next
}

func (b *Batch) member(c change) []byte {
	member, _, _ := b.read(c)
	return member
}

// changes returns all changes in the order of their arrival.
func (b *Batch) changes() []change {
	all := make([]change, 0, b.count)
	for i, page := range b.pages {
		for offset := 0; offset < len(page); {
			c := change{page: uint32(i), offset: uint32(offset)}
			var member []byte
			member, _, offset = b.read(c)
			c.head = headOf(member)
			all = append(all, c)
		}
	}
	return all
}

// rebuildRatio is the greatest number of members per change for which rebuilding a tree is faster than changing it.
const rebuildRatio = 16

// Apply applies the changes with the result that they would have had in their order. b must not be used afterwards.
func (b *Batch) Apply() {
	t := b.set.lex
	changes := b.changes()
	if len(changes) >= t.root.count/rebuildRatio {
		b.sort(changes, make([]change, len(changes)), 0)
		b.rebuild(changes)
		return
	}
	for _, c := range changes {
		if member, remove, _ := b.read(c); remove {
			t.remove(member)
		} else {
			t.add(member)
		}
	}
}

// The limits beyond which sort uses a comparison sort.
const (
	minRadixLen    = 24
	maxRadixOffset = 128 // it also bounds the recursion
)

// sort is a stable radix sort of changes by their members, from the most significant byte. The members must be equal in
// their first offset bytes, and the heads must be the next eight. spare must be at least as long as changes.
func (b *Batch) sort(changes, spare []change, offset int) {
	if len(changes) < minRadixLen || offset > maxRadixOffset {
		slices.SortStableFunc(changes, b.compare)
		return
	}

	var differences uint64
	for _, c := range changes {
		differences |= c.head ^ changes[0].head
	}
	if differences == 0 { // the members of an index often have long common prefixes
		offset += 8
		for i, c := range changes {
			member := b.member(c)
			changes[i].head = headOf(member[min(offset, len(member)):])
		}
		b.sort(changes, spare, offset)
		return
	}

	// This is a counting sort by the first byte that differs. Afterwards, next holds the end of each bucket.
	shift := (bits.Len64(differences) - 1) &^ 7
	var next [256]int
	for _, c := range changes {
		next[byte(c.head>>shift)]++
	}
	start := 0
	for i, n := range &next {
		next[i] = start
		start += n
	}
	for _, c := range changes {
		bucket := byte(c.head >> shift)
		spare[next[bucket]] = c
		next[bucket]++
	}
	copy(changes, spare)

	start = 0
	for _, end := range &next {
		if end-start > 1 {
			b.sort(changes[start:end], spare, offset)
		}
		start = end
	}
}

// compare compares the members of two changes whose heads are from the same offset.
func (b *Batch) compare(x, y change) int {
	switch {
	case x.head < y.head:
		return -1
	case x.head > y.head:
		return 1
	}
	return bytes.Compare(b.member(x), b.member(y))
}

// rebuild replaces the tree by the result of merging its members with the sorted changes.
func (b *Batch) rebuild(changes []change) {
	// Only the visit refers to the old nodes, so they can be freed while the new ones are allocated.
	old := b.set.lex.visit(true)
	t := new(lexTree)
	b.set.lex = t

	const perAppend = 1024
	merged := make([][]byte, 0, min(perAppend, old.count+len(changes)))
	emit := func(member []byte) {
		if len(merged) == perAppend {
			t.appendSorted(merged, 1)
			merged = merged[:0]
		}
		merged = append(merged, member)
	}

	// emitChange consumes the next change. Among those of one member, only the last one counts.
	emitChange := func() {
		const prefetchDistance = 8
		if len(changes) > prefetchDistance {
			ahead := changes[prefetchDistance]
			prefetch.Range(&b.pages[ahead.page][ahead.offset], 64)
		}
		member, remove, _ := b.read(changes[0])
		changes = changes[1:]
		isLast := len(changes) == 0 || !bytes.Equal(member, b.member(changes[0]))
		if isLast && !remove {
			emit(member)
		}
	}

	for more := true; more; {
		more = old.read()
		for i := range old.leaf.len() {
			member := old.leaf.at(i)
			for len(changes) > 0 && bytes.Compare(b.member(changes[0]), member) < 0 {
				emitChange()
			}
			if isChanged := len(changes) > 0 && bytes.Equal(b.member(changes[0]), member); !isChanged {
				emit(member)
			}
		}
	}
	for len(changes) > 0 {
		emitChange()
	}
	t.appendSorted(merged, 1)
}
