// Package xxh3 implements the XXH3 hash with the default secret and no seed, which Redis uses for the digests of
// strings and stream entries. The algorithm is specified in doc/xxhash_spec.md of the xxHash project.
//
// Libraries with vectorized implementations are faster, but every program that imports Reside would have to compile
// them.
package xxh3

import (
	"encoding/binary"
	"math/bits"
)

const (
	prime32a = 0x9e3779b1
	prime32b = 0x85ebca77
	prime32c = 0xc2b2ae3d

	prime64a = 0x9e3779b185ebca87
	prime64b = 0xc2b2ae3d27d4eb4f
	prime64c = 0x165667b19e3779f9
	prime64d = 0x85ebca77c2b2ae63
	prime64e = 0x27d4eb2f165667c5

	primeMixA = 0x165667919e3779f9
	primeMixB = 0x9fb21c651e98df25

	stripeLen = 64
	blockLen  = 16 * stripeLen
)

// secret is the default secret of the specification.
var secret = []byte("" +
	"\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe\x7c\x01\x81\x2c\xf7\x21\xad\x1c\xde\xd4\x6d\xe9\x83\x90\x97\xdb" +
	"\x72\x40\xa4\xa4\xb7\xb3\x67\x1f\xcb\x79\xe6\x4e\xcc\xc0\xe5\x78\x82\x5a\xd0\x7d\xcc\xff\x72\x21" +
	"\xb8\x08\x46\x74\xf7\x43\x24\x8e\xe0\x35\x90\xe6\x81\x3a\x26\x4c\x3c\x28\x52\xbb\x91\xc3\x00\xcb" +
	"\x88\xd0\x65\x8b\x1b\x53\x2e\xa3\x71\x64\x48\x97\xa2\x0d\xf9\x4e\x38\x19\xef\x46\xa9\xde\xac\xd8" +
	"\xa8\xfa\x76\x3f\xe3\x9c\x34\x3f\xf9\xdc\xbb\xc7\xc7\x0b\x4f\x1d\x8a\x51\xe0\x4b\xcd\xb4\x59\x31" +
	"\xc8\x9f\x7e\xc9\xd9\x78\x73\x64\xea\xc5\xac\x83\x34\xd3\xeb\xc3\xc5\x81\xa0\xff\xfa\x13\x63\xeb" +
	"\x17\x0d\xdd\x51\xb7\xf0\xda\x49\xd3\x16\x55\x26\x29\xd4\x68\x9e\x2b\x16\xbe\x58\x7d\x47\xa1\xfc" +
	"\x8f\xf8\xb8\xd1\x7a\xd0\x31\xce\x45\xcb\x3a\x8f\x95\x16\x04\x28\xaf\xd7\xfb\xca\xbb\x4b\x40\x7e")

// Sum64 returns the hash of b.
func Sum64(b []byte) uint64 {
	n := len(b)
	switch {
	case n == 0:
		return avalanche64(load64(secret, 56) ^ load64(secret, 64))
	case n <= 3:
		combined := uint64(b[n-1]) | uint64(n)<<8 | uint64(b[0])<<16 | uint64(b[n/2])<<24
		return avalanche64(combined ^ load32(secret, 0) ^ load32(secret, 4))
	case n <= 8:
		h := (load32(b, 0)<<32 | load32(b, n-4)) ^ load64(secret, 8) ^ load64(secret, 16)
		h = (h ^ bits.RotateLeft64(h, 49) ^ bits.RotateLeft64(h, 24)) * primeMixB
		h = (h ^ (h>>35 + uint64(n))) * primeMixB
		return h ^ h>>28
	case n <= 16:
		low := load64(b, 0) ^ load64(secret, 24) ^ load64(secret, 32)
		high := load64(b, n-8) ^ load64(secret, 40) ^ load64(secret, 48)
		return avalanche(uint64(n) + bits.ReverseBytes64(low) + high + fold(low, high))
	case n <= 240:
		return sumMedium(b)
	}
	return sumLarge(b)
}

// sumMedium returns the hash of 17 to 240 bytes.
func sumMedium(b []byte) uint64 {
	n := len(b)
	h := uint64(n) * prime64a
	if n <= 128 {
		for i := 0; 32*i < n; i++ {
			h += mix(b[16*i:], 32*i) + mix(b[n-16*(i+1):], 32*i+16)
		}
		return avalanche(h)
	}
	for at := 0; at < 128; at += 16 {
		h += mix(b[at:], at)
	}
	h = avalanche(h)
	for at := 128; at+16 <= n; at += 16 {
		h += mix(b[at:], at-128+3)
	}
	return avalanche(h + mix(b[n-16:], 119))
}

// sumLarge returns the hash of more than 240 bytes.
func sumLarge(b []byte) uint64 {
	acc := accumulateAll(b)
	return merge(&acc, uint64(len(b))*prime64a, 11)
}

// accumulateAll returns the accumulators for more than 240 bytes.
func accumulateAll(b []byte) [8]uint64 {
	acc := [8]uint64{prime32c, prime64a, prime64b, prime64c, prime64d, prime32b, prime64e, prime32a}
	lastKey := secret[len(secret)-stripeLen:]
	for at := 0; at+stripeLen < len(b); at += stripeLen {
		accumulate(&acc, b[at:], secret[at%blockLen/8:])
		if (at+stripeLen)%blockLen == 0 {
			for i, a := range acc {
				acc[i] = (a ^ a>>47 ^ load64(lastKey, 8*i)) * prime32a
			}
		}
	}
	accumulate(&acc, b[len(b)-stripeLen:], secret[len(secret)-stripeLen-7:])
	return acc
}

// merge combines h, the accumulators and the secret from the given offset on into a hash.
func merge(acc *[8]uint64, h uint64, offset int) uint64 {
	for i := 0; i < len(acc); i += 2 {
		h += fold(acc[i]^load64(secret, offset+8*i), acc[i+1]^load64(secret, offset+8*i+8))
	}
	return avalanche(h)
}

// accumulate adds the first stripe of b to acc.
func accumulate(acc *[8]uint64, b, key []byte) {
	b = b[:stripeLen]
	key = key[:stripeLen]
	for i := range acc {
		word := load64(b, 8*i)
		keyed := word ^ load64(key, 8*i)
		acc[i^1] += word
		acc[i] += uint64(uint32(keyed)) * (keyed >> 32)
	}
}

// mix combines the first 16 bytes of b with those at the given offset of the secret.
func mix(b []byte, offset int) uint64 {
	return fold(load64(b, 0)^load64(secret, offset), load64(b, 8)^load64(secret, offset+8))
}

// fold returns the XOR of the two halves of the 128-bit product of x and y.
func fold(x, y uint64) uint64 {
	high, low := bits.Mul64(x, y)
	return high ^ low
}

func avalanche(h uint64) uint64 {
	h = (h ^ h>>37) * primeMixA
	return h ^ h>>32
}

// avalanche64 is the final step of XXH64.
func avalanche64(h uint64) uint64 {
	h = (h ^ h>>33) * prime64b
	h = (h ^ h>>29) * prime64c
	return h ^ h>>32
}

func load32(b []byte, at int) uint64 { return uint64(binary.LittleEndian.Uint32(b[at:])) }
func load64(b []byte, at int) uint64 { return binary.LittleEndian.Uint64(b[at:]) }
