package list

import (
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/ds/packed"
)

// Visit is an incremental iterator over a snapshot of a list. It shares blocks with the list by copy-on-write.
//
// The blocks of a short list are all shared when the visit begins. Those of a long list are shared as the visit
// reaches them. Until then it tracks them as spans: ranges of blocks that are still adjacent. The list notifies the
// visit before it modifies a block, which the visit then saves, and whenever it inserts or removes blocks:
//
//	then   0 1 2 3 4 5 6 7 8 9
//	now    . 1 2 s 4 5 + 6 7       one was read, one saved, one is new, two were saved and removed
//	spans    └─────┘   └─┘
type Visit struct {
	list   *List               // the list that reports its changes; nil if the remaining blocks cannot change
	blocks packed.Deque[block] // used if list is nil
	spans  []span
	saved  map[int]block // by original index
	next   int           // original index of the next block
	end    int
	count  int // number of elements
	read   []block
}

// span is the range of blocks with current indexes [from, to). orig is the index that the first one had when the
// visit began.
type span struct{ from, to, orig int }

const (
	maxEagerBlocks = 32 // a list of up to this many blocks is shared when the visit begins
	maxReadBlocks  = 8  // maximum number of blocks read per lock acquisition
)

// Visit starts an incremental iteration over a snapshot of the list. Only one visit may be open at a time, and the
// caller must Close it. If fixed is true, the caller guarantees that the list does not change during the visit.
// O(1).
func (l *List) Visit(fixed bool) *Visit { return l.visitFrom(fixed, maxEagerBlocks) }

func (l *List) visitFrom(fixed bool, atOnce int) *Visit {
	n := l.blocks.Len()
	v := &Visit{count: l.count, end: n, spans: []span{{0, n, 0}}}
	switch {
	case fixed:
		v.blocks = l.blocks
	case n <= atOnce:
		for i := range n {
			l.blocks.At(i).Share()
		}
		v.blocks = l.blocks.Clone()
	default:
		v.list = l
		l.visit = v
	}
	return v
}

// Len returns the number of elements in the snapshot.
func (v *Visit) Len() int { return v.count }

// Copied returns the number of bytes of block headers that List.Visit copied when it created v.
func (v *Visit) Copied() int { return v.blocks.Len() * int(unsafe.Sizeof(block{})) }

// Whole reports whether v already holds all blocks of the snapshot. If so, reading needs no lock, and later writes
// to the list do not affect v.
func (v *Visit) Whole() bool { return v.list == nil }

// Read fetches the next n blocks, at most 8, for Each, and reports whether more may follow. The caller must hold
// the lock that protects the list, unless Whole returns true.
func (v *Visit) Read(n int) (more bool) {
	clear(v.read)
	v.read = v.read[:0]
	for len(v.read) < min(n, maxReadBlocks) && v.next < v.end {
		v.read = append(v.read, v.take())
	}
	return v.next < v.end
}

// take returns the next block of the snapshot and advances the visit.
func (v *Visit) take() block {
	b, isSaved := v.saved[v.next]
	if isSaved {
		delete(v.saved, v.next)
	}
	if len(v.spans) > 0 && v.spans[0].orig == v.next {
		s := &v.spans[0]
		if !isSaved {
			b = v.share(s.from)
		}
		s.from++
		s.orig++
		if s.from == s.to {
			v.spans = v.spans[1:]
		}
	}
	v.next++
	return b
}

// share returns block i of the list for the snapshot to read, without copying its data. If the list can still
// change, it marks the block as copy-on-write.
func (v *Visit) share(i int) block {
	if v.list == nil {
		return *v.blocks.At(i)
	}
	b := v.list.blocks.At(i)
	b.Share()
	return *b
}

// Each calls fn with the elements of the blocks that Read fetched, in order. An element is valid only during the
// call. Each needs no lock.
func (v *Visit) Each(fn func(element []byte)) {
	for i := range v.read {
		v.read[i].Each(0, true, func(b []byte) bool {
			fn(b)
			return true
		})
	}
}

// Close ends the snapshot's tracking of changes to the list. The caller must hold the lock that protects the list.
// v remains readable as long as the list is not modified in place.
func (v *Visit) Close() {
	if v.list != nil {
		v.blocks = v.list.blocks
		v.list.visit = nil
		v.list = nil
	}
}

// save preserves the contents of block i for the snapshot, unless v has already read it. The list calls save before
// it modifies the block.
func (v *Visit) save(i int) {
	for _, s := range v.spans {
		if i < s.from || i >= s.to {
			continue
		}
		was := s.orig + i - s.from
		if _, ok := v.saved[was]; !ok {
			if v.saved == nil {
				v.saved = map[int]block{}
			}
			v.saved[was] = v.share(i)
		}
	}
}

// inserted adjusts v.spans, the index ranges of the blocks still to be read, after the list has inserted a block at
// index i.
func (v *Visit) inserted(i int) {
	for k := 0; k < len(v.spans); k++ {
		s := &v.spans[k]
		if s.from >= i {
			s.from, s.to = s.from+1, s.to+1
		} else if s.to > i {
			rest := span{i + 1, s.to + 1, s.orig + i - s.from}
			s.to = i
			k++
			v.spans = slices.Insert(v.spans, k, rest)
		}
	}
}

// deleted adjusts v.spans, the index ranges of the blocks still to be read, after the list has removed n blocks
// starting at index i. The blocks must have been saved first.
func (v *Visit) deleted(i, n int) {
	spans := make([]span, 0, len(v.spans)+1)
	for _, s := range v.spans {
		if to := min(s.to, i); s.from < to {
			spans = append(spans, span{s.from, to, s.orig})
		}
		if from := max(s.from, i+n); from < s.to {
			spans = append(spans, span{from - n, s.to - n, s.orig + from - s.from})
		}
	}
	v.spans = spans
}

// saveAll preserves all blocks that the snapshot iteration has not read yet, so that v no longer depends on the
// list.
func (v *Visit) saveAll() {
	for _, s := range v.spans {
		for i := s.from; i < s.to; i++ {
			v.save(i)
		}
	}
	v.spans = nil
	v.Close()
}
