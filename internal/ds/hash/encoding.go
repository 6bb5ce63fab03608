package hash

import (
	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/packed"
)

// Encoding returns the name that OBJECT ENCODING reports.
func (h *Hash) Encoding() string {
	switch {
	case h.table != nil:
		return "hashtable"
	case h.expiries != nil:
		return "listpackex"
	}
	return "listpack"
}

// Restore converts the hash back to an earlier encoding during a rollback.
func (h *Hash) Restore(encoding string) {
	if h.table != nil && encoding != "hashtable" {
		h.shrink()
	}
	if encoding == "listpack" {
		h.expiries = nil
	}
}

// grow converts the hash from a packed sequence to a hash table.
func (h *Hash) grow() {
	table := &dict.Dict{Layout: dict.Layout{Values: true}}
	h.Each(func(f, v []byte) bool {
		table.Put(f, dict.Hash(f), v)
		return true
	})
	h.small = packed.Seq{}
	h.table = table
}

// shrink converts the hash from a hash table to a packed sequence.
func (h *Hash) shrink() {
	h.Each(func(f, v []byte) bool {
		h.small.PushPair(f, v)
		return true
	})
	h.table = nil
}

// PackedLen returns the length of the hash's packed form, or packed.TooLong for a hash table or a hash that has had a
// field with a TTL.
func (h *Hash) PackedLen() int {
	if h.table != nil || h.expiries != nil {
		return packed.TooLong
	}
	return h.small.PackedLen()
}

// Pack is like [packed.Seq.Pack].
func (h *Hash) Pack(b []byte) { h.small.Pack(b) }

// Unpack is like [packed.Seq.Unpack].
func (h *Hash) Unpack(b []byte, buf *packed.Buffer) {
	h.table = nil
	h.expiries = nil
	h.small.Unpack(b, buf)
}

// Detach is like [packed.Seq.Detach].
func (h *Hash) Detach() { h.small.Detach() }
