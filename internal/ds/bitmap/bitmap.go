// Package bitmap implements population count and bitwise operations on byte slices. It uses AVX2 on amd64. On other
// processors, and with the purego build tag, it processes four words at a time.
package bitmap

import (
	"encoding/binary"
	"math/bits"
)

// Count returns the number of set bits in b.
func Count(b []byte) int64 {
	ones, done := countVectors(b)
	return ones + count(b[done:])
}

// And sets dst to dst AND src. The slices must have the same length.
func And(dst, src []byte) {
	done := andVectors(dst, src)
	and(dst[done:], src[done:])
}

// Or sets dst to dst OR src. The slices must have the same length.
func Or(dst, src []byte) {
	done := orVectors(dst, src)
	or(dst[done:], src[done:])
}

func count(b []byte) int64 {
	n := 0
	for ; len(b) >= 32; b = b[32:] {
		n += bits.OnesCount64(load(b)) + bits.OnesCount64(load(b[8:])) + bits.OnesCount64(load(b[16:])) + bits.OnesCount64(load(b[24:]))
	}
	for ; len(b) >= 8; b = b[8:] {
		n += bits.OnesCount64(load(b))
	}
	for _, c := range b {
		n += bits.OnesCount8(c)
	}
	return int64(n)
}

func and(dst, src []byte) {
	for len(dst) >= 32 && len(src) >= 32 {
		a := load(dst) & load(src)
		b := load(dst[8:]) & load(src[8:])
		c := load(dst[16:]) & load(src[16:])
		d := load(dst[24:]) & load(src[24:])
		store4(dst, a, b, c, d)
		dst, src = dst[32:], src[32:]
	}
	for i := range dst {
		dst[i] &= src[i]
	}
}

func or(dst, src []byte) {
	for len(dst) >= 32 && len(src) >= 32 {
		a := load(dst) | load(src)
		b := load(dst[8:]) | load(src[8:])
		c := load(dst[16:]) | load(src[16:])
		d := load(dst[24:]) | load(src[24:])
		store4(dst, a, b, c, d)
		dst, src = dst[32:], src[32:]
	}
	for i := range dst {
		dst[i] |= src[i]
	}
}

// Invert flips all bits of b.
func Invert(b []byte) {
	for ; len(b) >= 32; b = b[32:] {
		store4(b, ^load(b), ^load(b[8:]), ^load(b[16:]), ^load(b[24:]))
	}
	for i := range b {
		b[i] = ^b[i]
	}
}

func load(b []byte) uint64 { return binary.NativeEndian.Uint64(b) }

func store4(to []byte, a, b, c, d uint64) {
	_ = to[31]
	binary.NativeEndian.PutUint64(to, a)
	binary.NativeEndian.PutUint64(to[8:], b)
	binary.NativeEndian.PutUint64(to[16:], c)
	binary.NativeEndian.PutUint64(to[24:], d)
}
