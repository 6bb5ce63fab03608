package rdbfile

import (
	"encoding/binary"
	"math/bits"
)

// bitmap is the layout of a Roaring bitmap of Redis 8.12, which is read as the string with the same bits:
//
//	| length of that string | string with the offsets of the bits that are 1 |
//
// The offsets have the 64-bit portable format of github.com/RoaringBitmap/RoaringFormatSpec. They are grouped into
// buckets by their high 32 bits, and then into containers by the next 16. All numbers are little-endian:
//
//	offsets     | buckets 8 B | high bits 4 B | bucket | ...
//	bucket      | cookie | (next bits 2 B, offsets-1 2 B) ... | position 4 B ... | container ... |
//	cookie      | 12346 4 B | containers 4 B |   or   | 12347 2 B | containers-1 2 B | 1 bit each: has runs |
//	container   | low bits 2 B ... |   or   | 65536 bits |   or   | runs 2 B | (first 2 B, length-1 2 B) ... |
type bitmap struct{}

func (bitmap) begin(v *value) {
	at := v.in.offset()
	n := v.in.count()
	if v.to == (discard{}) {
		v.in.skipString()
		return
	}
	if n > v.in.maxString || !v.in.expand(n) {
		v.in.skipString()
		v.unsupported = whatLongBitmap
		return
	}
	d := roaring{rest: v.in.str()}
	if v.in.err != nil {
		return
	}
	d.bits = make([]byte, n)
	d.decode()
	if d.bad {
		v.in.corruptAt(at, "Roaring bitmap is malformed")
		return
	}
	v.key(int64(n))
	if g, ok := v.to.(*collector); ok { // a copy would touch every page before RESTORE has checked the memory limit
		g.value.Elements = [][]byte{d.bits}
		return
	}
	v.bits = d.bits
	bitmap{}.step(v)
}

func (bitmap) step(v *value) {
	n := min(len(v.bits), stepBytes)
	v.put(v.bits[:n])
	v.bits = v.bits[n:]
	v.left = uint64(len(v.bits))
	if v.left == 0 {
		v.bits = nil
	}
}

// roaring decodes the offsets of a bitmap.
type roaring struct {
	rest []byte
	bits []byte
	next uint64 // the lowest offset that may follow; the order limits the work to the size of bits
	bad  bool
}

// take consumes the next n bytes. It returns nil if the data is too short.
func (d *roaring) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.bad = true
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

// number consumes an integer of size bytes.
func (d *roaring) number(size uint64) uint64 {
	var b [8]byte
	copy(b[:], d.take(size))
	return binary.LittleEndian.Uint64(b[:])
}

func (d *roaring) decode() {
	for n := d.number(8); n > 0 && !d.bad; n-- {
		d.bucket(d.number(4) << 32)
	}
	d.bad = d.bad || len(d.rest) > 0
}

// bucket decodes the offsets that share the high 32 bits of base.
func (d *roaring) bucket(base uint64) {
	const (
		plainCookie = 12346
		runsCookie  = 12347
		maxListed   = 4096 // offsets in a container that lists them
		minIndexed  = 4    // with runsCookie, fewer containers have no positions
	)
	var n uint64
	var hasRuns []byte
	switch cookie := d.number(4); {
	case cookie == plainCookie:
		n = d.number(4)
	case uint16(cookie) == runsCookie:
		n = cookie>>16 + 1
		hasRuns = d.take((n + 7) / 8)
	default:
		d.bad = true
	}
	headers := roaring{rest: d.take(4 * n)}
	if hasRuns == nil || n >= minIndexed {
		d.take(4 * n)
	}
	for i := uint64(0); i < n && !d.bad; i++ {
		start := base | headers.number(2)<<16
		count := headers.number(2) + 1
		switch {
		case hasRuns != nil && hasRuns[i/8]>>(i%8)&1 != 0:
			for runs := d.number(2); runs > 0 && !d.bad; runs-- {
				first := start + d.number(2)
				d.set(first, first+d.number(2))
			}
		case count <= maxListed:
			for ; count > 0 && !d.bad; count-- {
				offset := start + d.number(2)
				d.set(offset, offset)
			}
		default:
			d.bitset(start)
		}
	}
}

// claim reports whether the offsets from first to last are in order and inside the string.
func (d *roaring) claim(first, last uint64) bool {
	d.bad = d.bad || first < d.next || last < first || last/8 >= uint64(len(d.bits))
	d.next = last + 1
	return !d.bad
}

// set sets the bits from first to last. Redis numbers the bits of a byte from the highest.
func (d *roaring) set(first, last uint64) {
	if !d.claim(first, last) {
		return
	}
	for i := first / 8; i <= last/8; i++ {
		mask := byte(0xff)
		if i == first/8 {
			mask >>= first % 8
		}
		if i == last/8 {
			mask &= 0xff << (7 - last%8)
		}
		d.bits[i] |= mask
	}
}

// bitset decodes a container that has a bit for each offset from start.
func (d *roaring) bitset(start uint64) {
	for i, c := range d.take(1 << 16 / 8) {
		first := start + 8*uint64(i)
		if c != 0 && d.claim(first, first+7) {
			d.bits[first/8] = bits.Reverse8(c)
		}
	}
}
