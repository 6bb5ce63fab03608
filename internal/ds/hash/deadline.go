package hash

import (
	"maps"
	"math/bits"
	"strings"

	"github.com/google/btree"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// deadlines are the times at which fields expire: by field, and in order of time.
// A hash without any has nil.
type deadlines struct {
	byField map[string]int64
	most    int // that byField has ever had
	order   btreeref.Ref[deadline]
	size    int64
	visit   *Visit // that has to know of changes, nil for none
}

type deadline struct {
	at    int64 // unix ms
	field string
}

func sooner(a, b deadline) bool {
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

// deadlineSize estimates the memory of a field's deadline, without its slot in the map.
func deadlineSize(field []byte) int64 { return int64(len(field)+7)&^7 + deadlineOverhead }

// mapSize estimates the memory of a map that has held n deadlines. A map has a power of two of slots,
// and grows when seven eighths are in use.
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
		d.visit.keep(field, old)
	}
	if ok {
		btreeref.Get(d.order).Delete(deadline{old, string(field)})
		delete(d.byField, string(field))
		d.size -= deadlineSize(field)
		d.settle()
	}
	if at != 0 {
		f := string(field)
		d.byField[f] = at
		d.most = max(d.most, len(d.byField))
		btreeref.Get(d.order).ReplaceOrInsert(deadline{at, f})
		d.size += deadlineSize(field)
	}
}

// settle gives memory back where the map is nearly empty: Go's maps never shrink.
func (d *deadlines) settle() {
	if d.most < 64 || len(d.byField) > d.most/4 {
		return
	}
	d.most = len(d.byField)
	few := make(map[string]int64, d.most)
	maps.Copy(few, d.byField)
	d.byField = few
}

func (d *deadlines) bytes() int64 {
	if d == nil {
		return 0
	}
	return deadlinesOverhead + mapSize(d.most) + d.size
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
	return &deadlines{byField: map[string]int64{}, order: btreeref.To(btree.NewWithFreeListG(16, sooner, free))}
}

// Deadline is when a field expires, in unix milliseconds; 0 for never.
func (h *Hash) Deadline(field []byte) int64 {
	if h.due == nil {
		return 0
	}
	return h.due.byField[string(field)]
}

// SetDeadline makes a field that is there expire, or never if at is 0.
func (h *Hash) SetDeadline(field []byte, at int64) {
	if h.due == nil {
		if at == 0 {
			return
		}
		h.due = newDeadlines()
	}
	h.due.set(field, at)
}

// NextDeadline is when the next field expires, 0 if none does.
func (h *Hash) NextDeadline() int64 {
	if h.due == nil {
		return 0
	}
	first, ok := btreeref.Get(h.due.order).Min()
	if !ok {
		return 0
	}
	return first.at
}

// HasDeadlines reports whether any field expires.
func (h *Hash) HasDeadlines() bool { return h.due != nil && len(h.due.byField) > 0 }

// Expired calls fn with each field whose deadline is before now, until it returns
// false. fn must not change the hash.
func (h *Hash) Expired(now int64, fn func(field string) bool) {
	if h.due == nil {
		return
	}
	btreeref.Get(h.due.order).Ascend(func(d deadline) bool { return d.at < now && fn(d.field) })
}
