package short

import "unsafe"

// MaxShared is the size in bytes of the largest allocation that the strings of an Arena share.
const MaxShared = 256

// An Arena copies short strings into shared allocations. A string keeps its whole allocation alive, so that allocation
// has at most MaxShared bytes. The zero value is ready to use. An Arena must not be copied after its first use.
type Arena struct {
	block []byte
	used  int // the bytes of block that strings refer to, and that must never change
}

// String returns a copy of b. expected estimates the total length of b and of the strings that will follow it. It only
// determines the size of a new allocation.
func (a *Arena) String(b []byte, expected int) string {
	b = a.Bytes(b, expected)
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// Bytes is like String for a byte slice. The copy is never nil. It has no spare capacity, so appending to it cannot
// overwrite another copy.
func (a *Arena) Bytes(b []byte, expected int) []byte {
	if len(b) == 0 {
		return []byte{} // it must not retain the others
	}
	if len(b) > len(a.block)-a.used {
		size := min(expected, MaxShared)
		if len(b) > size/2 {
			// A new block would have little room for other strings.
			clone := make([]byte, len(b))
			copy(clone, b)
			return clone
		}
		a.block = make([]byte, size)
		a.used = 0
	}
	end := a.used + len(b)
	dst := a.block[a.used:end:end]
	a.used = end
	Copy(dst, b)
	return dst
}
