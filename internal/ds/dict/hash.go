package dict

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
)

var (
	seed    = maphash.MakeSeed()
	secrets = [3]uint64{maphash.String(seed, "first"), maphash.String(seed, "last"), maphash.String(seed, "length")}
)

// Hash returns the hash of key. It uses random per-process seeds to prevent hash flooding. Keys of up to 16 bytes
// use the multiplicative mix that Go's maps use on processors without AES, which is cheaper than calling the AES
// version.
func Hash(key []byte) uint64 {
	switch n := len(key); {
	case n > 16 || n == 0:
		return maphash.Bytes(seed, key)
	case n >= 8:
		return HashWords(binary.LittleEndian.Uint64(key), binary.LittleEndian.Uint64(key[n-8:]), n)
	case n >= 4:
		return HashWords(uint64(binary.LittleEndian.Uint32(key)), uint64(binary.LittleEndian.Uint32(key[n-4:])), n)
	default:
		return HashWords(uint64(key[0])|uint64(key[n/2])<<8|uint64(key[n-1])<<16, 0, n)
	}
}

// HashWords returns the same result as Hash for a key of n bytes, 8 <= n <= 16. The parameters first and last hold
// the key's first 8 and last 8 bytes.
//
// Hash also calls HashWords for keys shorter than 8 bytes. It packs such a key into the two words so that different
// keys of equal length never give the same words.
func HashWords(first, last uint64, n int) uint64 {
	return mix(uint64(n)^secrets[2], mix(first^secrets[0], last^secrets[1]))
}

func mix(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}
