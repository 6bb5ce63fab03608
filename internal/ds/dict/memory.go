package dict

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// This file accounts for a dict's memory, and compacts it.

// countedSlack is the number of bytes that removals can free before Bytes shrinks. A small dict thus counts in full.
const countedSlack = 64 << 10

// Bytes returns the memory used by the dict, in bytes. It omits what removals have freed beyond countedSlack, although
// only a compaction releases that. Otherwise a full store would not gain room until most of a large dict is gone. O(1).
func (d *Dict) Bytes() int64 {
	if d == nil {
		return 0
	}
	return int64(unsafe.Sizeof(*d)) + d.heap.Reserved() - d.freed() + d.bytes()
}

// freed returns the number of bytes that Bytes omits. The ends of chunks are unused even after a compaction, so only
// frees can raise that number. One compaction therefore never causes the next.
func (d *Dict) freed() int64 {
	unused := d.heap.Reserved() - d.heap.Used()
	if !d.heap.Compacting() {
		unused = min(unused, d.released)
	}
	return max(unused-countedSlack, 0)
}

// free frees the block ref of n bytes.
func (d *Dict) free(ref slab.Ref, n int) {
	used := d.heap.Used()
	d.heap.Free(ref, n)
	d.released += used - d.heap.Used()
}

// CompactEagerly makes d compact as soon as the memory that Bytes omits exceeds a sixth of that in use. By default it
// waits until it is mostly empty, because a compaction slows writes down. d may be nil.
func (d *Dict) CompactEagerly() {
	if d != nil {
		d.eager = true
	}
}

// A compaction moves compactionRatio bytes for each byte that is written or deleted. An entry counts as at least
// minPacedSize bytes.
const (
	compactionRatio = 16
	minPacedSize    = 32
)

// compactStep is called for each write or deletion of an entry of about size bytes. If the dict's slab heap needs it,
// it performs one step of incremental compaction: it moves the entries out of one memory chunk and updates the index.
// It reports whether entries may have moved.
func (d *Dict) compactStep(size int) bool {
	shrunk := d.eager && d.freed() > d.heap.Used()/6 && !d.heap.Visited()
	if !shrunk && !d.heap.NeedsCompaction() {
		return false
	}
	if !d.heap.Compacting() {
		d.StartCompaction()
	}

	// With a step for each write, a command that writes a few hundred entries would move tens of megabytes.
	if earned := compactionRatio * int64(max(size, minPacedSize)); earned < int64(d.debt) {
		d.debt -= int32(earned)
		return false
	}
	d.debt = 0
	d.heap.Evacuate(d.lengthOf, func(from, to slab.Ref, b []byte) {
		d.debt += int32(len(b))
		tag := uint32(d.hashOf(b))
		d.slotOf(wordOf(tag, from)).set(wordOf(tag, to))
		if d.Moved != nil {
			d.Moved(from, to)
		}
	})
	return true
}

// Fragmented reports whether much of the dict's memory is in free blocks, and no compaction is in progress.
func (d *Dict) Fragmented() bool { return !d.heap.Compacting() && d.heap.Fragmented(6) }

// StartCompaction starts a compaction, which the following writes carry out. The dict must be Fragmented.
func (d *Dict) StartCompaction() {
	d.released = 0
	d.heap.StartCompaction()
}
