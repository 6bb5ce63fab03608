// Package short compares, copies and formats byte strings that are usually short. Equal and Copy are inlined, and
// handle 8 to 16 bytes as two overlapping words. A call of the runtime's memequal or memmove would cost more than the
// work itself, because the caller must save its registers.
package short

import "encoding/binary"

// Equal reports whether a and b are equal.
func Equal(a, b []byte) bool {
	if n := len(b); n == len(a) && 8 <= n && n <= 16 {
		return binary.LittleEndian.Uint64(a) == binary.LittleEndian.Uint64(b) &&
			binary.LittleEndian.Uint64(a[n-8:n]) == binary.LittleEndian.Uint64(b[n-8:n])
	}
	return string(a) == string(b)
}

// Copy copies src to dst, which must have the same length. They may overlap.
func Copy(dst, src []byte) {
	if n := len(src); 8 <= n && n <= 16 {
		first := binary.LittleEndian.Uint64(src)
		last := binary.LittleEndian.Uint64(src[n-8 : n])
		binary.LittleEndian.PutUint64(dst, first)
		binary.LittleEndian.PutUint64(dst[n-8:n], last)
		return
	}
	copy(dst, src)
}
