package dict

import (
	"math/bits"
	"slices"
)

// Scan performs one step of a SCAN-style iteration. It calls emit with the entries of whole hash buckets, from the
// cursor on, until it has passed n entries or the end of a segment. It returns the next cursor, or 0 when the scan is
// complete. n must be positive, and emit must not modify the dict.
func (d *Dict) Scan(cursor uint64, n int, emit func(key, value, meta []byte)) (next uint64) {
	return d.scan(cursor, n, func(words []word) {
		d.eachOf(words, func(key, value, meta []byte) bool {
			emit(key, value, meta)
			return true
		})
	})
}

// cursorLimit is greater than every cursor that a scan returns.
const cursorLimit = 1 << 32

// Scanned reports whether a scan that has reached cursor has passed key, in a dict that uses Hash. With it, a container
// can finish a scan in another encoding. It returns false for a cursor that no scan returns.
func Scanned(cursor uint64, key []byte) bool {
	return cursor != 0 && cursor < cursorLimit && uint32(Hash(key)) < uint32(cursor)
}

// scan implements Scan. It calls visit with runs of slots, some of which may be empty.
func (x *segments) scan(cursor uint64, n int, visit func([]word)) (next uint64) {
	if x.count == 0 || cursor >= cursorLimit {
		return 0
	}
	from := uint32(cursor)
	s := x.segmentFor(from)

	// If the segment has been resized since the previous step, the cursor may be in the middle of a bucket. The smaller
	// tags of that bucket have been visited, so they are skipped here and in the overflow list.
	start := s.lowerBound(from)
	end := start
	for ; end < len(s.words) && n > 0; end++ {
		if s.words[end] != 0 {
			n--
		}
	}
	last := int(s.homes) - 1 // the last bucket of this step
	if n == 0 {
		last = s.home(s.words[end-1].tag())
	}
	for end < len(s.words) && s.words[end] != 0 && s.home(s.words[end].tag()) == last {
		end++
	}
	visit(s.words[start:end])
	for i, w := range s.overflow {
		if w.tag() >= from && s.home(w.tag()) <= last {
			visit(s.overflow[i : i+1])
		}
	}
	return s.nextCursor(last)
}

// nextCursor returns the scan cursor that follows the bucket with index home: the smallest 32-bit hash that maps to
// a later bucket. It returns 0 if there is none.
func (s *segment) nextCursor(home int) uint64 {
	scaled := (uint64(home+1)<<32 + s.homes - 1) / s.homes
	step := uint64(1)<<s.depth - 1
	next := uint64(s.prefix) + (scaled+step)>>s.depth
	return next & (1<<32 - 1)
}

// Span returns the number of slots, including empty ones, that Has and At accept. It is at most about ten times
// Len. To sample an entry uniformly, pick random slots until one is occupied.
func (d *Dict) Span() int { return d.span() }

// Has reports whether slot i, in [0, Span), holds an entry.
func (d *Dict) Has(i int) bool { return d.wordAt(i) != 0 }

// At returns the entry in slot i, which must be occupied. The results are valid until the dict is modified. O(1).
func (d *Dict) At(i int) (key, value, meta []byte) {
	return d.parse(d.block(d.wordAt(i).ref()))
}

// Each calls fn with every entry, in hash order, until fn returns false. fn must not modify the dict.
func (d *Dict) Each(fn func(key, value, meta []byte) bool) {
	if d.Len() == 0 {
		return
	}
	d.each(func(s *segment) bool { return d.eachOf(s.words, fn) && d.eachOf(s.overflow, fn) })
}

// eachOf calls fn with the entry of each occupied index slot in words. If fn returns false, eachOf stops and
// returns false. It parses a batch of entries before it calls fn, so that the cache misses overlap.
func (d *Dict) eachOf(words []word, fn func(key, value, meta []byte) bool) bool {
	var batch [32]struct{ key, value, meta []byte }
	for len(words) > 0 {
		n := 0
		at := 0
		for ; at < len(words) && n < len(batch); at++ {
			if w := words[at]; w != 0 {
				b := &batch[n]
				b.key, b.value, b.meta = d.parse(d.block(w.ref()))
				n++
			}
		}
		words = words[at:]
		for i := range batch[:n] {
			if e := &batch[i]; !fn(e.key, e.value, e.meta) {
				return false
			}
		}
	}
	return true
}

// Clone returns a deep copy of the dict. O(n), with bulk memory copies.
func (d *Dict) Clone() *Dict {
	if d == nil {
		return nil
	}
	return &Dict{Layout: d.Layout, heap: d.heap.Clone(), segments: d.clone()}
}

func (x *segments) clone() segments {
	c := segments{bits: x.bits, count: x.count}
	c.dir = make([]*segment, len(x.dir))
	x.each(func(s *segment) bool {
		twin := *s
		twin.words = slices.Clone(s.words)
		twin.overflow = slices.Clone(s.overflow)
		c.add(&twin)
		return true
	})
	c.maxOverflow = x.maxOverflow
	return c
}

// AnyKey returns a key of a dictionary that is not empty. It returns the same one until the dictionary changes.
func (d *Dict) AnyKey() []byte {
	// Removals can empty a long run of slots. Steps of the golden ratio spread evenly, and reach every slot.
	for position := uint64(0); ; position += 0x9e3779b97f4a7c15 {
		slot, _ := bits.Mul64(position, uint64(d.Span()))
		if d.Has(int(slot)) {
			key, _, _ := d.At(int(slot))
			return key
		}
	}
}
