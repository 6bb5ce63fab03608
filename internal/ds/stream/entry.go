package stream

import "github.com/residedb/reside/internal/ds/packed"

// Entry is one of a stream. It borrows the stream's memory until the next change.
type Entry struct {
	ID     ID
	fields int
	names  []byte // nil if they stand between the values
	values []byte
}

// EntryOf makes one of names and values that is in no stream.
func EntryOf(id ID, pairs [][]byte) Entry {
	e := Entry{ID: id, fields: len(pairs) / 2}
	for _, b := range pairs {
		e.values = packed.AppendElement(e.values, b)
	}
	return e
}

// Len is how many fields the entry has.
func (e *Entry) Len() int { return e.fields }

// Each calls fn with the fields in their order. One name may be there more than once.
func (e *Entry) Each(fn func(name, value packed.Element)) {
	names, values := e.names, e.values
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

// Append appends the names and values as text, one behind another, which are parts of room. It returns both.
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
