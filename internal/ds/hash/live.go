package hash

// Live is a read-only view of a hash that hides its expired fields. It is valid until the hash is modified. The zero
// value stands for a missing hash, and has no fields.
type Live struct {
	hash   *Hash
	cutoff int64 // fields whose expiration time is before it are hidden; 0 if there are none
	hidden int   // their number
}

// Live returns a view of the fields that have no TTL, or do not expire before cutoff. A cutoff of 0 hides none. If no
// field remains, the result is the zero Live. O(log n).
func (h *Hash) Live(cutoff int64) Live {
	if cutoff == 0 {
		return Live{hash: h}
	}
	switch hidden := h.CountExpired(cutoff); hidden {
	case 0:
		return Live{hash: h}
	case h.Len():
		return Live{}
	default:
		return Live{h, cutoff, hidden}
	}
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

// Len returns the number of fields.
func (v Live) Len() int {
	if v.hash == nil {
		return 0
	}
	return v.hash.Len() - v.hidden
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
	if v.cutoff == 0 {
		return v.hash.Scan(cursor, n, func(field, value []byte) { fn(field, value, false) })
	}
	return v.hash.Scan(cursor, n, func(field, value []byte) { fn(field, value, v.hides(field)) })
}

// Span is like [Hash.Span]. The slots of the hidden fields count as empty. The view must exist.
func (v Live) Span() int { return v.hash.Span() }

// Has is like [Hash.Has].
func (v Live) Has(i int) bool {
	if !v.hash.Has(i) {
		return false
	}
	if v.cutoff == 0 {
		return true
	}
	field, _ := v.hash.At(i)
	return !v.hides(field)
}

// At is like [Hash.At].
func (v Live) At(i int) (field, value []byte) { return v.hash.At(i) }
