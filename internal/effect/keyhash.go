package effect

import (
	"encoding/binary"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// KeyHash returns a hash of key that is the same in every process. Its high bits select both the key's stripe and
// the part of a snapshot that stores the key, so loading one part locks few stripes.
func KeyHash(key []byte) uint64 {
	var a, b uint64
	n := len(key)
	switch {
	case n > 16:
		return xxhash.Sum64(key)
	case n >= 8:
		a = binary.LittleEndian.Uint64(key)
		b = binary.LittleEndian.Uint64(key[n-8:])
	case n >= 4:
		a = uint64(binary.LittleEndian.Uint32(key))
		b = uint64(binary.LittleEndian.Uint32(key[n-4:]))
	case n > 0:
		a, b = uint64(key[0])|uint64(key[n/2])<<8, uint64(key[n-1])
	}
	return KeyHashWords(a, b, n)
}

// KeyHashWords returns KeyHash of a key of n bytes, 8 <= n <= 16, given its first and last 8 bytes as little-endian
// words.
func KeyHashWords(first, last uint64, n int) uint64 {
	// The constants are arbitrary: digits of pi and e.
	high, low := bits.Mul64(first^0x243f6a8885a308d3, last^0xb7e151628aed2a6b^uint64(n)<<56)
	return high ^ low
}
