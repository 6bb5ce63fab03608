package xxh3

import "math/bits"

// Sum128 returns the two halves of the 128-bit hash of b.
func Sum128(b []byte) (low, high uint64) {
	length := len(b)
	switch {
	case length == 0:
		return avalanche64(load64(secret, 64) ^ load64(secret, 72)), avalanche64(load64(secret, 80) ^ load64(secret, 88))
	case length <= 3:
		combined := uint32(b[length-1]) | uint32(length)<<8 | uint32(b[0])<<16 | uint32(b[length/2])<<24
		swapped := bits.RotateLeft32(bits.ReverseBytes32(combined), 13)
		return avalanche64(uint64(combined) ^ load32(secret, 0) ^ load32(secret, 4)),
			avalanche64(uint64(swapped) ^ load32(secret, 8) ^ load32(secret, 12))
	case length <= 8:
		high, low = bits.Mul64((load32(b, 0)|load32(b, length-4)<<32)^load64(secret, 16)^load64(secret, 24), prime64a+uint64(length)<<2)
		high += low << 1
		low ^= high >> 3
		low = (low ^ low>>35) * primeMixB
		return low ^ low>>28, avalanche(high)
	case length <= 16:
		last := load64(b, length-8)
		high, low = bits.Mul64(load64(b, 0)^last^load64(secret, 32)^load64(secret, 40), prime64a)
		last ^= load64(secret, 48) ^ load64(secret, 56)
		high += last + uint64(uint32(last))*(prime32b-1)
		carry, product := bits.Mul64((low+uint64(length-1)<<54)^bits.ReverseBytes64(high), prime64b)
		return avalanche(product), avalanche(carry + high*prime64b)
	case length <= 240:
		return sumMedium128(b)
	}
	acc := accumulateAll(b)
	return merge(&acc, uint64(length)*prime64a, 11), merge(&acc, ^(uint64(length) * prime64b), len(secret)-stripeLen-11)
}

// sumMedium128 returns the 128-bit hash of 17 to 240 bytes.
func sumMedium128(b []byte) (low, high uint64) {
	n := len(b)
	low = uint64(n) * prime64a
	step := func(x, y []byte, offset int) {
		low = (low + mix(x, offset)) ^ (load64(y, 0) + load64(y, 8))
		high = (high + mix(y, offset+16)) ^ (load64(x, 0) + load64(x, 8))
	}
	if n <= 128 {
		for i := (n - 1) / 32; i >= 0; i-- {
			step(b[16*i:], b[n-16*(i+1):], 32*i)
		}
	} else {
		for at := 0; at < 128; at += 32 {
			step(b[at:], b[at+16:], at)
		}
		low = avalanche(low)
		high = avalanche(high)
		for at := 128; at+32 <= n; at += 32 {
			step(b[at:], b[at+16:], at-128+3)
		}
		step(b[n-16:], b[n-32:], 103)
	}
	return avalanche(low + high), -avalanche(low*prime64a + high*prime64d + uint64(n)*prime64b)
}
