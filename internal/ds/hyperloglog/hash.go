package hyperloglog

import (
	"encoding/binary"
	"math/bits"
)

// registerFor is an element's register, and what that has to be at least.
func registerFor(element []byte) (register int, rank uint8) {
	h := hash(element)
	return int(h % Count), uint8(bits.TrailingZeros64(h/Count|1<<hashBits)) + 1
}

// hash is MurmurHash64A with the seed that Redis has for it.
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
