package rdbfile

import (
	"encoding/binary"
	"math/bits"
)

// The RDB checksum is the reflected CRC-64 with the Jones polynomial, an initial value of 0 and no final inversion.
// Package hash/crc64 inverts the value and is optimized only for two other polynomials.

// crcPoly is the Jones polynomial in reflected form.
const crcPoly = 0x95ac9329ac4bc9b5

// crcTables holds the slicing-by-16 tables. Table i is for a byte that is followed by i more bytes.
var crcTables = makeCRCTables()

func makeCRCTables() (t [16][256]uint64) {
	for i := range t[0] {
		c := uint64(i)
		for range 8 {
			c = c>>1 ^ crcPoly&-(c&1)
		}
		t[0][i] = c
	}
	for i := range t[0] {
		for j := 1; j < len(t); j++ {
			c := t[j-1][i]
			t[j][i] = c>>8 ^ t[0][byte(c)]
		}
	}
	return t
}

// crcUpdate returns the result of adding the bytes in b to crc.
func crcUpdate(crc uint64, b []byte) uint64 {
	t := &crcTables
	for len(b) >= 16 {
		x := crc ^ binary.LittleEndian.Uint64(b)
		y := binary.LittleEndian.Uint64(b[8:])
		crc = t[15][byte(x)] ^ t[14][byte(x>>8)] ^ t[13][byte(x>>16)] ^ t[12][byte(x>>24)] ^
			t[11][byte(x>>32)] ^ t[10][byte(x>>40)] ^ t[9][byte(x>>48)] ^ t[8][byte(x>>56)] ^
			t[7][byte(y)] ^ t[6][byte(y>>8)] ^ t[5][byte(y>>16)] ^ t[4][byte(y>>24)] ^
			t[3][byte(y>>32)] ^ t[2][byte(y>>40)] ^ t[1][byte(y>>48)] ^ t[0][byte(y>>56)]
		b = b[16:]
	}
	for _, c := range b {
		crc = crc>>8 ^ t[0][byte(crc)^c]
	}
	return crc
}

// crcShifts holds x^8, x^16, x^32 and so on, modulo the polynomial. Multiplying a checksum by entry i has the
// effect of appending 2^i zero bytes.
var crcShifts = makeCRCShifts()

func makeCRCShifts() (s [63]uint64) {
	s[0] = 1 << (63 - 8)
	for i := 1; i < len(s); i++ {
		s[i] = crcProduct(s[i-1], s[i-1])
	}
	return s
}

// crcProduct returns a times b modulo the CRC polynomial. The most significant bit is the coefficient of x^0.
func crcProduct(a, b uint64) (p uint64) {
	for ; a != 0; a <<= 1 {
		p ^= b & -(a >> 63)
		b = b>>1 ^ crcPoly&-(b&1)
	}
	return p
}

// crcCombine returns the checksum of two concatenated byte sequences, given the checksum of each and the length n
// of the second. It allows pieces to be checksummed in parallel. O(log n).
func crcCombine(first, second uint64, n int64) uint64 {
	for left := uint64(n); left != 0; left &= left - 1 {
		first = crcProduct(crcShifts[bits.TrailingZeros64(left)], first)
	}
	return first ^ second
}
