package stream

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
)

// ID identifies a stream entry: a time in Unix milliseconds and a sequence number within that millisecond.
type ID struct{ Ms, Seq uint64 }

// Max is the greatest possible ID.
var Max = ID{math.MaxUint64, math.MaxUint64}

// Compare returns -1, 0 or +1 depending on whether id is less than, equal to or greater than other.
func (id ID) Compare(other ID) int {
	if id.Ms != other.Ms {
		return cmp.Compare(id.Ms, other.Ms)
	}
	return cmp.Compare(id.Seq, other.Seq)
}

// Before reports whether id is less than other.
func (id ID) Before(other ID) bool {
	return id.Ms < other.Ms || (id.Ms == other.Ms && id.Seq < other.Seq)
}

// Next returns the successor of id. ok is false if id is Max.
func (id ID) Next() (next ID, ok bool) {
	id.Seq++
	if id.Seq == 0 {
		id.Ms++
	}
	return id, id != ID{}
}

// Previous returns the predecessor of id. ok is false if id is 0-0.
func (id ID) Previous() (previous ID, ok bool) {
	if id == (ID{}) {
		return Max, false
	}
	id.Seq--
	if id.Seq == math.MaxUint64 {
		id.Ms--
	}
	return id, true
}

// Append appends the ID to dst as text, such as "1526919030474-55".
func (id ID) Append(dst []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(dst, id.Ms, 10), '-'), id.Seq, 10)
}

// String returns the ID as text, such as "1526919030474-55".
func (id ID) String() string { return string(id.Append(make([]byte, 0, 41))) }

// Size is the length of a binary-encoded ID in bytes.
const Size = 16

// AppendBinary appends the 16-byte big-endian encoding of the ID that RDB files use. Encoded IDs sort in the same
// order as IDs.
func (id ID) AppendBinary(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

// IDOf decodes an ID encoded by AppendBinary from the start of b.
func IDOf(b []byte) ID { return ID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])} }
