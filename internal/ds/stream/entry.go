package stream

import "github.com/residedb/reside/internal/ds/packed"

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

// Each calls fn with every field in order. A name may occur more than once.
func (e *Entry) Each(fn func(name, value packed.Element)) {
	names := e.names
	values := e.values
	next := func(b *[]byte) packed.Element {
		v, size := packed.First(*b)
		*b = (*b)[size:]
		return v
	}
	for range e.fields {
		var name packed.Element
		if e.names != nil {
			name = next(&names)
		} else {
			name = next(&values)
		}
		fn(name, next(&values))
	}
}

// Append appends the entry's alternating field names and values to parts. Integers are formatted into scratch, and
// other elements alias the entry. It returns both extended slices.
func (e *Entry) Append(parts [][]byte, scratch []byte) ([][]byte, []byte) {
	add := func(v packed.Element) {
		if !v.IsInt {
			parts = append(parts, v.Bytes)
			return
		}
		at := len(scratch)
		scratch = v.Append(scratch)
		parts = append(parts, scratch[at:len(scratch):len(scratch)])
	}
	e.Each(func(name, value packed.Element) {
		add(name)
		add(value)
	})
	return parts, scratch
}
