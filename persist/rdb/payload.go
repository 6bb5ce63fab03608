package rdb

import "github.com/residedb/reside/internal/persist/rdbfile"

// Value is the decoded form of a DUMP payload.
type Value struct {
	Kind Kind // the type of the value
	// Form is 1 for a hash with field TTLs.
	Form int64
	// Elements holds the value's elements, flattened as in effects. A string, list element or set member takes one
	// slice. A sorted set member takes two: the member and the bits of its score. A hash field takes three: the
	// name, the value and the expiration time, which is empty if there is none. A JSON document is one slice, its
	// text. A Bloom filter is its header as in BF.SCANDUMP, followed by the bits of each layer in slices of 32 KiB.
	Elements [][]byte
	// Newer is set by ReadPayload if the payload has a later version than this package knows; see Report.Newer.
	Newer bool
}

// ReadPayload decodes the DUMP payload b, which Redis or Valkey of any version may have produced. It does not check
// for duplicate elements and does not retain b. O(n).
//
// It returns ErrPayload if the checksum is wrong, ErrUnsupported for an unsupported type, persist.ErrTooLong for a
// string over 512 MiB, and persist.ErrCorrupt if b is otherwise malformed. If b has a newer version and contains
// unknown data, the error matches both ErrPayload and persist.ErrVersion.
func ReadPayload(b []byte) (Value, error) {
	v, err := rdbfile.ReadPayload(b)
	if err != nil {
		return Value{}, convertError(err)
	}
	return Value{Kind: Kind(v.Kind), Form: v.Form, Elements: v.Elements, Newer: v.Newer}, nil
}
