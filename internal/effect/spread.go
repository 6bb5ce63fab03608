package effect

import (
	"encoding/binary"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// KeyHash hashes a key, the same way in every process: the first bits say which stripe of an
// engine it is in, and which part of a snapshot, so that who loads a part needs few locks.
func KeyHash(key []byte) uint64 {
	var a, b uint64
	n := len(key)
	switch {
	case n > 16:
		return xxhash.Sum64(key)
	case n >= 8:
		a, b = binary.LittleEndian.Uint64(key), binary.LittleEndian.Uint64(key[n-8:])
	case n >= 4:
		a, b = uint64(binary.LittleEndian.Uint32(key)), uint64(binary.LittleEndian.Uint32(key[n-4:]))
	case n > 0:
		a, b = uint64(key[0])|uint64(key[n/2])<<8, uint64(key[n-1])
	}
	return KeyHashWords(a, b, n)
}

// KeyHashWords is KeyHash for a key of 8 to 16 bytes, of which the first 8 and the last 8 are given.
func KeyHashWords(first, last uint64, n int) uint64 {
	// The constants have no pattern: digits of pi and of e.
	high, low := bits.Mul64(first^0x243f6a8885a308d3, last^0xb7e151628aed2a6b^uint64(n)<<56)
	return high ^ low
}
