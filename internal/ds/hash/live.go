package hash

import "github.com/residedb/reside/internal/ds/btreeref"

// Live is a read-only view of a hash that hides its expired fields. It is valid until the hash is modified. The zero
// value stands for a missing hash, and has no fields.
type Live struct {
	hash   *Hash
	cutoff int64 // fields whose expiration time is before it are hidden; 0 if there are none
}

// Live returns a view of the fields that have no TTL, or do not expire before cutoff. A cutoff of 0 hides none. If no
// field remains, the result is the zero Live. O(log n).
func (h *Hash) Live(cutoff int64) Live {
	if cutoff == 0 {
		return Live{hash: h}
	}
	if first := h.NextDeadline(); first == 0 || first >= cutoff {
		return Live{hash: h}
	}
	last, _ := btreeref.Get(h.expiries.order).Max()
	if last.at < cutoff && len(h.expiries.byField) == h.Len() {
		return Live{}
	}
	return Live{h, cutoff}
}

// Exists reports whether the view has any field.
func (v Live) Exists() bool { return v.hash != nil }

// Hash returns the underlying hash, which includes the expired fields, or nil for the zero Live.
func (v Live) Hash() *Hash { return v.hash }

func (v Live) hides(field []byte) bool {
	if v.cutoff == 0 {
		return false
	}
	at := v.hash.Deadline(field)
	return at != 0 && at < v.cutoff
}

// Len returns the number of fields. O(hidden fields).
func (v Live) Len() int {
	if v.hash == nil {
		return 0
	}
	n := v.hash.Len()
	if v.cutoff != 0 {
		v.hash.Expired(v.cutoff, func(string) bool {
			n--
			return true
		})
	}
	return n
}

// Get is like [Hash.Get].
func (v Live) Get(field []byte) (value []byte, ok bool) {
	if v.hash == nil || v.hides(field) {
		return nil, false
	}
	return v.hash.Get(field)
}

// Deadline is like [Hash.Deadline] for a field that the view has.
func (v Live) Deadline(field []byte) int64 { return v.hash.Deadline(field) }

// Each is like [Hash.Each]. The view must exist.
func (v Live) Each(fn func(field, value []byte) bool) {
	if v.cutoff == 0 {
		v.hash.Each(fn)
		return
	}
	v.hash.Each(func(field, value []byte) bool { return v.hides(field) || fn(field, value) })
}

// Scan is like [Hash.Scan], but also calls fn with the hidden fields, so that the caller can limit its work. The view
// must exist.
func (v Live) Scan(cursor uint64, n int, fn func(field, value []byte, hidden bool)) uint64 {
	return v.hash.Scan(cursor, n, func(field, value []byte) { fn(field, value, v.hides(field)) })
}

// Pruned returns a hash with exactly the fields of the view, or nil for the zero Live. It is the underlying hash if no
// field is hidden, and otherwise a copy. The caller must not modify it.
func (v Live) Pruned() *Hash {
	if v.cutoff == 0 {
		return v.hash
	}
	pruned := v.hash.Clone()
	v.hash.Expired(v.cutoff, func(field string) bool {
		pruned.Delete([]byte(field))
		return true
	})
	return pruned
}
