package dict

import "github.com/residedb/reside/internal/ds/slab"

// Visit reads the entries that a dict had when the visit began, some at a time, while the
// dict changes. A change saves the one entry that it is about, if the visit has not
// read it yet; values of more than 16 KiB are not copied. See slab.Visit.
type Visit struct {
	layout Layout
	blocks *slab.Visit
	read   slab.Blocks
	n      int
}

// Visit begins a visit, which ends with Close; there is only one at a time. If fixed is
// set, the dict will not change meanwhile. O(1).
func (d *Dict) Visit(fixed bool) *Visit {
	v := &Visit{layout: d.Layout, n: d.count}
	v.blocks = d.heap.Visit(fixed, v.layout.lengthOf)
	return v
}

// Len is how many entries there were.
func (v *Visit) Len() int { return v.n }

// Read takes up to n more entries, with all that changes have saved meanwhile, and
// reports whether there may be more. It is called under the lock of the dict.
func (v *Visit) Read(n int) (more bool) {
	v.read, more = v.blocks.Next(v.read, n)
	return more
}

// Each calls fn with the entries that Read took, in no order, each of them borrowed
// until the next Read. It needs no lock.
func (v *Visit) Each(fn func(key, value, meta []byte)) {
	for b := range v.read.All(v.layout.lengthOf) {
		fn(v.layout.parse(blockOf(b)))
	}
}

// Close ends the visit's hold of the dict, under its lock.
func (v *Visit) Close() { v.blocks.Close() }

// PrepareWrite is called before the meta of an entry is written to: a visit reads it as it was.
// It returns the reference that the entry has then, and the meta to write to. O(1), but
// for an entry of more than 16 KiB, which is copied if a visit shares it.
func (d *Dict) PrepareWrite(ref slab.Ref, hash uint64) (slab.Ref, []byte) {
	key, value, meta := d.parse(d.block(ref))
	if d.heap.PrepareWrite(ref, d.length(len(key), len(value))) {
		return ref, meta
	}
	return d.realloc(wordOf(uint32(hash), ref), key, value)
}

// realloc gives the entry of a word another block.
func (d *Dict) realloc(w word, key, value []byte) (ref slab.Ref, meta []byte) {
	// The new block is made first: freeing writes into the old one.
	ref, meta = d.alloc(key, value)
	k, v, was := d.parse(d.block(w.ref()))
	copy(meta, was)
	d.heap.Free(w.ref(), d.length(len(k), len(v)))
	d.slotOf(w).set(wordOf(w.tag(), ref))
	return ref, meta
}
