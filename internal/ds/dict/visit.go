package dict

import "github.com/residedb/reside/internal/ds/slab"

// Visit is an incremental iterator over a snapshot of a dict: it returns the entries that existed when it began,
// while the dict continues to change. A write first saves a preimage of the affected entry if the visit has not
// read it yet. Entries larger than 16 KiB are shared instead of copied. See slab.Visit.
type Visit struct {
	layout Layout
	blocks *slab.Visit
	read   slab.Blocks
	count  int
}

// Visit starts an incremental iteration over a snapshot of the dict. Only one visit may be open at a time, and the
// caller must Close it. If fixed is true, the caller guarantees that the dict does not change during the visit.
// O(1).
func (d *Dict) Visit(fixed bool) *Visit {
	v := &Visit{layout: d.Layout, count: d.count}
	v.blocks = d.heap.Visit(fixed, v.layout.lengthOf)
	return v
}

// Len returns the number of entries in the snapshot.
func (v *Visit) Len() int { return v.count }

// Read fetches the next batch of the snapshot for v.Each, and reports whether more may follow. The batch has up to
// n entries, plus the old versions of entries that were modified since the last call. The caller must hold the lock
// that protects the dict.
func (v *Visit) Read(n int) (more bool) {
	v.read, more = v.blocks.Next(v.read, n)
	return more
}

// Each calls fn with the entries of the batch that Read fetched, in no particular order. They are valid until the
// next Read. Each needs no lock.
func (v *Visit) Each(fn func(key, value, meta []byte)) {
	for b := range v.read.All(v.layout.lengthOf) {
		fn(v.layout.parse(blockOf(b)))
	}
}

// Close ends the snapshot iteration. The caller must hold the lock that protects the dict.
func (v *Visit) Close() { v.blocks.Close() }

// PrepareWrite must be called before writing to the meta bytes of the entry ref, so that a snapshot iteration in
// progress (a Visit) still sees the old contents. It returns the entry's reference, which may have changed, and the
// meta bytes to write to. O(1), except that an entry larger than 16 KiB is copied if the iteration shares it.
func (d *Dict) PrepareWrite(ref slab.Ref, hash uint64) (slab.Ref, []byte) {
	key, value, meta := d.parse(d.block(ref))
	if d.heap.PrepareWrite(ref, d.length(len(key), len(value))) {
		return ref, meta
	}
	return d.realloc(wordOf(uint32(hash), ref), key, value)
}

// realloc moves the entry that the index slot w refers to into a new memory block, with the given key and value. It
// preserves the meta bytes and updates the index.
func (d *Dict) realloc(w word, key, value []byte) (ref slab.Ref, meta []byte) {
	// Allocate first, because freeing overwrites the old block.
	ref, meta = d.alloc(key, value)
	k, v, was := d.parse(d.block(w.ref()))
	copy(meta, was)
	d.free(w.ref(), d.length(len(k), len(v)))
	d.slotOf(w).set(wordOf(w.tag(), ref))
	return ref, meta
}
