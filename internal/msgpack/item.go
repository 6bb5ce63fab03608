package msgpack

import (
	"io"
	"math"
	"time"
)

// This file reads and writes values one item at a time, for conversions that have no Go type.

// An Item is a scalar, or the header of an array or a map.
type Item struct {
	Kind Kind
	Type int8   // of an extension
	Bits uint64 // the bits of a number or a bool, or the length of an array or a map
	Data []byte // of a string, bytes or an extension
}

// CutItem splits b after its first item, whose data aliases b. ok is false if that is malformed.
func CutItem(b []byte) (it Item, rest []byte, ok bool) {
	r := reader{buf: b}
	h, err := r.next()
	if err != nil {
		return Item{}, nil, false
	}
	it = Item{Kind: h.kind, Type: h.id, Bits: h.bits}
	switch it.Kind {
	case String, Bytes, Extension:
		it.Data = r.bytes(h)
	case Int:
		if int64(it.Bits) >= 0 {
			it.Kind = Uint
		}
	}
	return it, b[r.at:], true
}

// CutClippedItem is like CutItem for the start of an encoding, which need not contain all elements of an array or a map.
// If b ends within the item, the error is io.ErrUnexpectedEOF, and the item has the part of its data that is present.
func CutClippedItem(b []byte) (it Item, rest []byte, err error) {
	if it, rest, ok := CutItem(b); ok {
		return it, rest, nil
	}

	// Along with its error, next returns as much of the header as it has read.
	r := reader{buf: b}
	h, err := r.next()
	switch {
	case len(b) > 0 && h.kind == unknown:
		return Item{}, nil, err
	case h.bits == 0: // b ends before the number or the length is complete
		return Item{}, nil, io.ErrUnexpectedEOF
	case h.kind == Array || h.kind == Map:
		return Item{Kind: h.kind, Bits: h.bits}, b[r.at:], nil
	}
	return Item{Kind: h.kind, Type: h.id, Bits: h.bits, Data: b[r.at:]}, nil, io.ErrUnexpectedEOF
}

// Children returns the number of values that follow the header of an array or a map, which has two for each entry. It
// returns 0 for a scalar.
func (it Item) Children() uint64 {
	switch it.Kind {
	case Array:
		return it.Bits
	case Map:
		return 2 * it.Bits
	}
	return 0
}

// Time returns the time in it. ok is false unless it is a timestamp.
func (it Item) Time() (t time.Time, ok bool) {
	if it.Kind != Extension || it.Type != -1 {
		return t, false
	}
	return timeOf(it.Data)
}

// AppendItem appends the shortest encoding of it.
func AppendItem(dst []byte, it Item) []byte {
	w := writer{output: output{buf: dst}}
	switch it.Kind {
	case Nil:
		w.null()
	case Bool:
		w.truth(it.Bits != 0)
	case Int:
		w.signed(int64(it.Bits))
	case Uint:
		w.unsigned(it.Bits)
	case Float32:
		w.word(codeFloat, it.Bits, 4)
	case Float64:
		w.word(codeFloat+1, it.Bits, 8)
	case String:
		w.text(string(it.Data))
	case Bytes:
		w.octets(append([]byte{}, it.Data...)) // nil would be written as null
	case Array:
		w.list(int(it.Bits))
	case Map:
		w.dict(int(it.Bits))
	case Extension:
		w.extension(it.Type, it.Data)
	}
	return w.buf
}

// AppendTime appends the timestamp t.
func AppendTime(dst []byte, t time.Time) []byte { return appendTime(dst, t) }

// extension writes an extension of the type id. Five lengths have a format code of their own. The others follow the code.
func (w *writer) extension(id int8, data []byte) {
	switch n := len(data); {
	case n == 1:
		w.buf = append(w.buf, codeFixedExt1)
	case n == 2:
		w.buf = append(w.buf, codeFixedExt2)
	case n == 4:
		w.buf = append(w.buf, codeFixedExt4)
	case n == 8:
		w.buf = append(w.buf, codeFixedExt8)
	case n == 16:
		w.buf = append(w.buf, codeFixedExt16)
	case n <= math.MaxUint8:
		w.word(codeExt8, uint64(n), 1)
	default:
		w.buf = appendLong(w.buf, codeExt16, n)
	}
	w.buf = append(w.buf, byte(id))
	w.buf = append(w.buf, data...)
}
