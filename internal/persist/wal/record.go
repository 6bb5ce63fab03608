package wal

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/persist"
)

// MaxRecord is the maximum size in bytes of a record's effects.
const MaxRecord = math.MaxInt32 - 64

const (
	headSize = 14                                 // checksum, length, check
	minBody  = 3                                  // position, behind, clock
	maxHead  = headSize + 3*binary.MaxVarintLen64 // maximum record size, excluding the effects
)

// coder holds the delta-encoding state needed to encode or decode the next record of a segment.
type coder struct {
	salt    uint64
	begin   int64 // the segment's records start after this position
	last    int64 // the position of the last record
	clock   int64 // clock of the last record
	durable int64 // the last position that is known to be durable
}

func newCoder(h header) coder {
	return coder{salt: h.salt(), begin: h.position, last: h.position, durable: h.position}
}

// append appends the encoding of the record r to dst.
func (c *coder) append(dst []byte, r *persist.Record) []byte {
	return c.encode(dst, r, c.durable)
}

// appendMark appends to dst a durability marker, which states that all previous records are durable.
func (c *coder) appendMark(dst []byte) []byte {
	return c.encode(dst, &persist.Record{Position: c.last, Clock: c.clock}, c.last)
}

func (c *coder) encode(dst []byte, r *persist.Record, durable int64) []byte {
	start := len(dst)
	dst = c.appendUnsealed(dst, r, durable)
	c.seal(dst[start:])
	return dst
}

// appendUnsealed appends the encoding of r to dst, except for the checksum, which seal fills in.
func (c *coder) appendUnsealed(dst []byte, r *persist.Record, durable int64) []byte {
	return append(c.appendHead(dst, r, durable), r.Effects...)
}

// appendHead is like appendUnsealed, but omits the effects.
func (c *coder) appendHead(dst []byte, r *persist.Record, durable int64) []byte {
	start := len(dst)
	dst = slices.Grow(dst, maxHead)
	b := (*[maxHead]byte)(dst[start : start+maxHead])
	elapsed := r.Clock - c.clock
	n := putUvarint(b, headSize, uint64(r.Position-c.begin))
	n = putUvarint(b, n, uint64(r.Position-durable))
	n = putUvarint(b, n, uint64(elapsed<<1^elapsed>>63)) // as binary.PutVarint encodes it
	length := uint32(n - headSize + len(r.Effects))
	binary.LittleEndian.PutUint32(b[8:], length)
	binary.LittleEndian.PutUint16(b[12:], check(length, c.salt))
	c.last = r.Position
	c.clock = r.Clock
	return dst[:start+n]
}

// putUvarint writes v to b[at:] as a varint, and returns the offset that follows it. It takes half the instructions of
// binary.PutUvarint with a subslice.
func putUvarint(b *[maxHead]byte, at int, v uint64) int {
	for v >= 0x80 {
		b[at] = byte(v) | 0x80
		v >>= 7
		at++
	}
	b[at] = byte(v)
	return at + 1
}

// seal computes the checksums of the records in b. It is a separate pass because hashing bytes immediately after
// writing them stalls the processor until the writes have completed.
func (c *coder) seal(b []byte) {
	for len(b) > 0 {
		n := headSize + int(binary.LittleEndian.Uint32(b[8:]))
		binary.LittleEndian.PutUint64(b, xxhash.Sum64(b[8:n])^c.salt)
		b = b[n:]
	}
}

// sealHead computes the checksum of a record whose effects do not follow its head in memory.
func (c *coder) sealHead(head, effects []byte) {
	var sum xxhash.Digest
	sum.Reset()
	_, _ = sum.Write(head[8:]) // never fails
	_, _ = sum.Write(effects)
	binary.LittleEndian.PutUint64(head, sum.Sum64()^c.salt)
}

// check returns a 16-bit checksum of a record length. A random length has a 1 in 65,536 chance of matching.
func check(length uint32, salt uint64) uint16 {
	return uint16((uint64(length) + salt) * 0x9E3779B97F4A7C15 >> 48)
}

// parseLength returns the total size of a record, given its first headSize bytes in b. ok is false if the length
// field is invalid or the size exceeds remaining, the number of bytes left in the file.
func parseLength(b []byte, salt uint64, remaining int64) (n int64, ok bool) {
	length := binary.LittleEndian.Uint32(b[8:])
	n = headSize + int64(length)
	return n, length >= minBody && n <= remaining && binary.LittleEndian.Uint16(b[12:]) == check(length, salt)
}

// checksumOK reports whether the encoded record b has a valid checksum.
func (c *coder) checksumOK(b []byte) bool {
	return binary.LittleEndian.Uint64(b) == xxhash.Sum64(b[8:])^c.salt
}

// recordMeta holds the numeric fields of a record.
type recordMeta struct {
	position int64
	durable  int64 // last durable position when the record was written
	clock    int64 // relative to the previous record's clock
}

// parseMeta decodes the numeric fields at the start of a record body and returns them with their encoded size. n is
// 0 if they are invalid.
func (c *coder) parseMeta(body []byte) (m recordMeta, n int) {
	position, a := binary.Uvarint(body)
	behind, b := binary.Uvarint(body[max(a, 0):])
	clock, d := binary.Varint(body[max(a, 0)+max(b, 0):])
	if a <= 0 || b <= 0 || d <= 0 || position > math.MaxInt64-uint64(c.begin) {
		return m, 0
	}
	m.position = c.begin + int64(position)
	if behind > uint64(m.position) {
		return m, 0
	}
	return recordMeta{m.position, m.position - int64(behind), clock}, a + b + d
}

// next decodes the record b, whose checksum has been verified, into r; r.Effects aliases b. If b is a durability
// marker, r is left unchanged. why is the reason that b is invalid or out of sequence, or "" on success.
func (c *coder) next(b []byte, r *persist.Record) (why string) {
	m, n := c.parseMeta(b[headSize:])
	mark := n > 0 && m.durable == m.position
	switch {
	case n == 0:
		return "record header is invalid"
	case mark && (m.position != c.last || m.clock != 0 || headSize+n != len(b)):
		return "durability marker does not match the preceding record"
	case !mark && m.position != c.last+1:
		return "record is out of sequence"
	}
	c.last = m.position
	c.clock += m.clock
	c.durable = max(c.durable, m.durable)
	if !mark {
		*r = persist.Record{Position: c.last, Clock: c.clock, Effects: b[headSize+n:]}
	}
	return ""
}
