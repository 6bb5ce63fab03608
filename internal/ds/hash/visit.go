package hash

import "github.com/residedb/reside/internal/ds/dict"

// Visit is an incremental iterator over a snapshot of a hash, which may change in the meantime. A packed hash is
// copied; for a hash table, see dict.Visit. Expiration times are looked up when their fields are read, and a write
// saves the old time first.
type Visit struct {
	small    *Hash            // the copy of a packed hash
	table    *dict.Visit      // nil for a packed hash
	expiries *deadlines       // the hash's expiration times, or nil if it had none
	saved    map[string]int64 // original expiration times of the fields whose TTLs have changed
	read     []int64          // expiration times of the fields in the current batch
}

// Visit starts an incremental iteration over a snapshot of the hash. Only one visit may be open at a time, and the
// caller must Close it. If fixed is true, the caller guarantees that the hash does not change during the visit.
// O(1), except that a packed hash is copied.
func (h *Hash) Visit(fixed bool) *Visit {
	if h.table == nil {
		return &Visit{small: h.Clone()}
	}
	v := &Visit{table: h.table.Visit(fixed)}
	if h.HasDeadlines() {
		v.expiries = h.expiries
		if !fixed {
			v.expiries.visit = v
		}
	}
	return v
}

// saveDeadline remembers the original expiration time of field for the snapshot, unless one is already saved. The
// hash calls it before it changes the field's TTL.
func (v *Visit) saveDeadline(field []byte, original int64) {
	if _, ok := v.saved[string(field)]; ok {
		return
	}
	if v.saved == nil {
		v.saved = map[string]int64{}
	}
	v.saved[string(field)] = original
}

// Len returns the number of fields in the snapshot.
func (v *Visit) Len() int {
	if v.table != nil {
		return v.table.Len()
	}
	return v.small.Len()
}

// Whole reports whether v holds a complete copy of the hash. If so, reading needs no lock, and later writes do not
// affect v.
func (v *Visit) Whole() bool { return v.table == nil }

// Read fetches the next batch of about n fields for Each, and reports whether more may follow. The caller must hold
// the lock that protects the hash.
func (v *Visit) Read(n int) (more bool) {
	if v.table == nil {
		return false
	}
	more = v.table.Read(n)
	if v.expiries != nil {
		v.read = v.read[:0]
		v.table.Each(func(f, _, _ []byte) { v.read = append(v.read, v.deadline(f)) })
	}
	return more
}

// deadline returns the expiration time that field had when the visit began.
func (v *Visit) deadline(field []byte) int64 {
	if was, ok := v.saved[string(field)]; ok {
		return was
	}
	return v.expiries.get(field)
}

// Each calls fn with the fields of the batch that Read fetched, in no particular order. They are valid until the
// next Read. Each needs no lock.
func (v *Visit) Each(fn func(field, value []byte, deadline int64)) {
	if v.small != nil {
		v.small.Each(func(f, value []byte) bool {
			fn(f, value, v.small.Deadline(f))
			return true
		})
		return
	}
	i := 0
	v.table.Each(func(f, value, _ []byte) {
		at := int64(0)
		if v.expiries != nil {
			at = v.read[i]
		}
		i++
		fn(f, value, at)
	})
}

// Close ends the snapshot iteration. The caller must hold the lock that protects the hash.
func (v *Visit) Close() {
	if v.table != nil {
		v.table.Close()
	}
	if v.expiries != nil && v.expiries.visit == v {
		v.expiries.visit = nil
	}
}
