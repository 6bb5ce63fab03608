package stream

import (
	"slices"

	"github.com/residedb/reside/internal/ds/packed"
)

// Entry is a stream entry. It aliases the stream's memory and is valid until the stream is modified.
type Entry struct {
	ID     ID
	fields int
	names  []byte // nil if the names are interleaved with the values
	values []byte
}

// EntryOf returns a standalone entry with the given ID. pairs holds alternating field names and values.
func EntryOf(id ID, pairs [][]byte) Entry {
	e := Entry{ID: id, fields: len(pairs) / 2}
	for _, b := range pairs {
		e.values = packed.AppendElement(e.values, b)
	}
	return e
}

// Len returns the number of fields.
func (e *Entry) Len() int { return e.fields }

// Size returns the number of bytes that the entry's fields occupy, without the names that it shares with other entries.
func (e *Entry) Size() int { return len(e.values) }

// FullSize is like Size, but includes the shared names.
func (e *Entry) FullSize() int { return len(e.names) + len(e.values) }

// Append appends the entry's alternating field names and values to parts. A name may occur more than once. Integers
// are appended to scratch, and other elements alias the entry. It returns both extended slices.
func (e *Entry) Append(parts [][]byte, scratch []byte) ([][]byte, []byte) {
	from := len(parts)
	parts = slices.Grow(parts, 2*e.fields)[:from+2*e.fields]
	if e.names == nil || e.fields == 0 {
		return parts, packed.Texts(parts[from:], 1, e.values, scratch)
	}
	scratch = packed.Texts(parts[from:], 2, e.names, scratch)
	return parts, packed.Texts(parts[from+1:], 2, e.values, scratch)
}

// Detach moves the fields of the entries into one new allocation, so that they no longer alias their stream.
func Detach(entries []Entry) {
	size := 0
	var names []byte
	for i := range entries {
		e := &entries[i]
		size += len(e.values)
		if e.hasOtherNames(names) {
			names = e.names
			size += len(names)
		}
	}

	buf := make([]byte, 0, size)
	clone := func(b []byte) []byte {
		buf = append(buf, b...)
		return buf[len(buf)-len(b):]
	}
	names = nil
	var cloned []byte // the copy of names, which most entries of a block share
	for i := range entries {
		e := &entries[i]
		e.values = clone(e.values)
		if e.hasOtherNames(names) {
			names = e.names
			cloned = clone(names)
		}
		if e.names != nil {
			e.names = cloned
		}
	}
}

// hasOtherNames reports whether e uses the names of its block, and those are at another address than names.
func (e *Entry) hasOtherNames(names []byte) bool {
	return e.names != nil && (names == nil || &names[0] != &e.names[0])
}
