package hyperloglog

import (
	"encoding/binary"
	"math/bits"
)

// registerFor hashes element and returns its register index and its rank: the 1-based position of the lowest set
// bit in the rest of the hash.
func registerFor(element []byte) (register int, rank uint8) {
	h := hash(element)
	return int(h % Count), uint8(bits.TrailingZeros64(h/Count|1<<hashBits)) + 1
}

// hash returns the MurmurHash64A of b, with the seed that Redis uses.
func hash(b []byte) uint64 {
	const seed, m, r = 0xadc83b19, 0xc6a4a7935bd1e995, 47
	h := seed ^ uint64(len(b))*m
	for ; len(b) >= 8; b = b[8:] {
		k := binary.LittleEndian.Uint64(b) * m
		h = (h ^ (k^k>>r)*m) * m
	}
	if len(b) > 0 {
		var last [8]byte
		copy(last[:], b)
		h = (h ^ binary.LittleEndian.Uint64(last[:])) * m
	}
	h = (h ^ h>>r) * m
	return h ^ h>>r
}
