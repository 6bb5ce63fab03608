package hash

import (
	"maps"
	"math/bits"
	"strings"

	"github.com/google/btree"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// deadlines holds the expiration times of fields, indexed by field in a map and by time in a B-tree. It is nil for
// a hash without field TTLs.
type deadlines struct {
	byField map[string]int64
	peak    int // high-water mark of len(byField)
	order   btreeref.Ref[deadline]
	size    int64
	visit   *Visit // the open visit to notify of changes, or nil
}

type deadline struct {
	at    int64 // Unix milliseconds
	field string
}

func deadlineLess(a, b deadline) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return strings.Compare(a.field, b.field) < 0
}

// Estimates of the memory of deadlines, in bytes.
const (
	deadlinesOverhead = 320 // the struct, and the headers of the map and the tree
	deadlineOverhead  = 56  // an item of the tree, whose nodes are about half full
	slotSize          = 27  // a slot of the map
)

// deadlineSize estimates the memory used by the expiration time of field, excluding its slot in the map.
func deadlineSize(field []byte) int64 { return int64(len(field)+7)&^7 + deadlineOverhead }

// mapSize estimates the memory of a map that has held n entries. The number of slots of a Go map is a power of two,
// and doubles when seven eighths are in use.
func mapSize(n int) int64 {
	const minSlots = 8
	if n <= minSlots {
		return minSlots * slotSize
	}
	return slotSize << bits.Len(uint((n-1)*8/7))
}

func (d *deadlines) set(field []byte, at int64) {
	if d == nil {
		return
	}
	old, ok := d.byField[string(field)]
	if d.visit != nil && old != at {
		d.visit.saveDeadline(field, old)
	}
	if ok {
		btreeref.Get(d.order).Delete(deadline{old, string(field)})
		delete(d.byField, string(field))
		d.size -= deadlineSize(field)
		d.shrinkMap()
	}
	if at != 0 {
		f := string(field)
		d.byField[f] = at
		d.peak = max(d.peak, len(d.byField))
		btreeref.Get(d.order).ReplaceOrInsert(deadline{at, f})
		d.size += deadlineSize(field)
	}
}

// shrinkMap rebuilds byField when it is mostly empty, because Go maps never release memory.
func (d *deadlines) shrinkMap() {
	if d.peak < 64 || len(d.byField) > d.peak/4 {
		return
	}
	d.peak = len(d.byField)
	few := make(map[string]int64, d.peak)
	maps.Copy(few, d.byField)
	d.byField = few
}

func (d *deadlines) bytes() int64 {
	if d == nil {
		return 0
	}
	return deadlinesOverhead + mapSize(d.peak) + d.size
}

func (d *deadlines) clone() *deadlines {
	if d == nil {
		return nil
	}
	c := newDeadlines()
	for f, at := range d.byField {
		c.set([]byte(f), at)
	}
	return c
}

func newDeadlines() *deadlines {
	free := btree.NewFreeListG[deadline](0)
	return &deadlines{byField: map[string]int64{}, order: btreeref.To(btree.NewWithFreeListG(16, deadlineLess, free))}
}

// Deadline returns the expiration time of field in Unix milliseconds, or 0 if it has none.
func (h *Hash) Deadline(field []byte) int64 {
	if h.expiries == nil {
		return 0
	}
	return h.expiries.byField[string(field)]
}

// SetDeadline sets the expiration time of field, which must exist, in Unix milliseconds. A time of 0 removes the
// TTL.
func (h *Hash) SetDeadline(field []byte, at int64) {
	if h.expiries == nil {
		if at == 0 {
			return
		}
		h.expiries = newDeadlines()
	}
	h.expiries.set(field, at)
}

// NextDeadline returns the earliest expiration time of any field, or 0 if no field has a TTL.
func (h *Hash) NextDeadline() int64 {
	if h.expiries == nil {
		return 0
	}
	first, ok := btreeref.Get(h.expiries.order).Min()
	if !ok {
		return 0
	}
	return first.at
}

// HasDeadlines reports whether any field has a TTL.
func (h *Hash) HasDeadlines() bool { return h.expiries != nil && len(h.expiries.byField) > 0 }

// Expired calls fn with each field whose expiration time is before now, until fn returns false. fn must not modify
// the hash.
func (h *Hash) Expired(now int64, fn func(field string) bool) {
	if h.expiries == nil {
		return
	}
	btreeref.Get(h.expiries.order).Ascend(func(d deadline) bool { return d.at < now && fn(d.field) })
}
