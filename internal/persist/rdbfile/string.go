package rdbfile

import "github.com/residedb/reside/internal/effect"

var stringType = dataType{
	name: "string", parts: 1,
	reads:  []layout{typeString: text{}, typeBitmap: bitmap{}},
	writes: typeString, element: (*encoder).piece,
}

// text is the layout of a string. A long string is read in pieces.
type text struct{}

func (text) begin(v *value) {
	at := v.in.offset()
	n, coded := v.in.length()
	if coded {
		b := v.in.codedString(n, at)
		v.key(int64(len(b)))
		v.put(b)
		return
	}
	v.key(int64(n))
	switch {
	case n > v.in.maxString && v.to != (discard{}):
		v.in.tooLong(n, n)
	case n <= stepBytes:
		b := v.in.take(n)
		v.put(b)
	default:
		v.left = n
	}
}

func (text) step(v *value) {
	n := min(v.left, stepBytes)
	if b := v.in.take(n); b != nil {
		v.put(b)
	}
	v.left -= n
}

// piece appends the next piece of a string whose length prefix has already been written.
func (e *encoder) piece(parts [][]byte) error {
	e.buf = append(e.buf, parts[0]...)
	return nil
}

// sizeOf returns how much one element, given as parts, adds to its key's length (effect.KeyInfo.Len). That is the
// number of bytes for a fragment of a string value, and 1 for an element of a collection.
func sizeOf(kind int64, parts [][]byte) int64 {
	if kind == effect.String {
		return int64(len(parts[0]))
	}
	return 1
}
