package dict

import "github.com/residedb/reside/internal/ds/slab"

// Add inserts key, which must not exist, with an empty value and zeroed meta bytes. It returns the entry's
// reference and meta bytes. Amortized O(1).
func (d *Dict) Add(key []byte, hash uint64) (ref slab.Ref, meta []byte) {
	d.compactStep(len(key))
	ref, meta = d.alloc(key, nil)
	clear(meta)
	d.insert(wordOf(uint32(hash), ref))
	return ref, meta
}

// Key returns the key of the entry ref. The result is valid until the dict is modified.
func (d *Dict) Key(ref slab.Ref) []byte {
	key, _ := d.Entry(ref)
	return key
}

// Entry returns the key and the meta bytes of the entry ref. They are valid until the dict is modified.
func (d *Dict) Entry(ref slab.Ref) (key, meta []byte) {
	key, _, meta = d.parse(d.block(ref))
	return key, meta
}
