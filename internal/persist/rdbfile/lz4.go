package rdbfile

import (
	"encoding/binary"
	"io"
	"math/bits"
)

// An LZ4 frame is a header and a sequence of blocks. A block is a sequence of literals and back-references, which may
// reach into earlier blocks. All numbers are little-endian:
//
//	frame      | magic 4 B | flags 1 B | block limit 1 B | [size 8 B] | check 1 B | block ... | 0 4 B | [xxHash 4 B] |
//	block      | size 4 B, highest bit set if not compressed | sequence ... | [xxHash 4 B] |
//	sequence   | LLLLMMMM | [more L] | L literals | distance 2 B | [more M] |         copies M+4 bytes
//
// The last sequence of a block ends after its literals.
const (
	lz4Magic  = "\x04\x22\x4d\x18"
	lz4Window = 64 << 10

	lz4Version         = 1 << 6
	lz4Independent     = 1 << 5
	lz4BlockChecksums  = 1 << 4
	lz4HasSize         = 1 << 3
	lz4ContentChecksum = 1 << 2
)

// lz4Reader decompresses an LZ4 frame, which only padding may follow. It records its errors in its input.
type lz4Reader struct {
	in       *input
	flags    byte
	maxBlock int    // 0 until the header has been read
	buf      []byte // the window, followed by the current block
	pos      int    // of the next byte in buf to return
	sum      xxh32
	ended    bool
}

// Read implements io.Reader.
func (z *lz4Reader) Read(b []byte) (int, error) {
	if z.maxBlock == 0 {
		z.header()
	}
	for z.pos == len(z.buf) && !z.ended && z.in.err == nil {
		z.block()
	}
	switch {
	case z.in.err != nil:
		return 0, z.in.err
	case z.ended:
		return 0, io.EOF
	}
	n := copy(b, z.buf[z.pos:])
	z.pos += n
	return n, nil
}

func (z *lz4Reader) header() {
	const options = lz4Independent | lz4BlockChecksums | lz4HasSize | lz4ContentChecksum
	at := z.in.offset()
	magic := string(z.in.take(uint64(len(lz4Magic))))
	z.flags = z.in.byte()
	limit := z.in.byte()
	descriptor := []byte{z.flags, limit}
	if z.flags&lz4HasSize != 0 {
		descriptor = append(descriptor, z.in.take(8)...)
	}
	intact := z.in.byte() == byte(sumXXH32(descriptor)>>8)
	if magic != lz4Magic || !intact || z.flags&^options != lz4Version || limit&^0x30 != 0x40 {
		z.in.corruptAt(at, "invalid LZ4 frame header")
		return
	}
	z.maxBlock = 1 << (8 + 2*(limit>>4))
}

func (z *lz4Reader) uint32() uint32 {
	if b := z.in.take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// block decodes the next block into z.buf, or reads the end of the frame.
func (z *lz4Reader) block() {
	const uncompressed = 1 << 31
	at := z.in.offset()
	head := z.uint32()
	if head == 0 {
		if z.flags&lz4ContentChecksum != 0 && z.uint32() != z.sum.sum() {
			z.in.corruptAt(at, "checksum mismatch in LZ4 frame")
		}
		z.in.expectEnd()
		z.ended = true
		return
	}
	size := int(head &^ uncompressed)
	if size > z.maxBlock {
		z.in.corruptAt(at, "LZ4 block is too long")
		return
	}

	// The window moves only after much output, so that short blocks do not each cost a copy of it.
	if len(z.buf) > 4*lz4Window {
		z.buf = append(z.buf[:0], z.buf[len(z.buf)-lz4Window:]...)
		z.pos = len(z.buf)
	}
	data := z.in.take(uint64(size))
	ok := true
	if head&uncompressed != 0 {
		z.buf = append(z.buf, data...)
	} else {
		z.buf, ok = lz4Decompress(z.buf, data, z.maxBlock)
	}
	if ok && z.flags&lz4BlockChecksums != 0 {
		sum := sumXXH32(data) // the next read invalidates data
		ok = z.uint32() == sum
	}
	if !ok {
		z.in.corruptAt(at, "cannot decompress LZ4 block")
	}
	z.sum.write(z.buf[z.pos:])
}

// lz4Decompress appends the decompressed form of the block src to dst, which ends with the preceding output. It reports
// false if src is malformed or decompresses to more than limit bytes.
func lz4Decompress(dst, src []byte, limit int) ([]byte, bool) {
	end := len(dst) + limit
	for len(src) > 0 {
		token := src[0]
		literals, rest := lz4Length(token>>4, src[1:])
		if literals > len(rest) || len(dst)+literals > end {
			return dst, false
		}
		dst = append(dst, rest[:literals]...)
		rest = rest[literals:]
		if len(rest) < 2 {
			return dst, len(rest) == 0
		}

		distance := int(binary.LittleEndian.Uint16(rest))
		length, rest := lz4Length(token&15, rest[2:])
		length += 4
		if distance == 0 || distance > len(dst) || len(dst)+length > end {
			return dst, false
		}
		dst = copyBack(dst, len(dst)-distance, length)
		src = rest
	}
	return dst, false
}

// lz4Length returns the length that begins with four bits of a token and may continue in src, and the rest of src.
func lz4Length(short byte, src []byte) (n int, rest []byte) {
	n = int(short)
	more := short == 15
	for more && len(src) > 0 {
		n += int(src[0])
		more = src[0] == 255
		src = src[1:]
	}
	return n, src
}

// xxh32 computes the 32-bit xxHash with seed 0, which cespare/xxhash lacks. The zero value is ready to use.
type xxh32 struct {
	lanes  [4]uint32
	stripe [16]byte // the input that is not yet in lanes
	total  uint64
}

const (
	xxPrime1 = 2654435761
	xxPrime2 = 2246822519
	xxPrime3 = 3266489917
	xxPrime4 = 668265263
	xxPrime5 = 374761393
)

func sumXXH32(b []byte) uint32 {
	var h xxh32
	h.write(b)
	return h.sum()
}

func (h *xxh32) write(b []byte) {
	if h.total == 0 {
		h.lanes = [4]uint32{(xxPrime1 + xxPrime2) % (1 << 32), xxPrime2, 0, 1<<32 - xxPrime1}
	}
	for len(b) > 0 {
		n := copy(h.stripe[h.total%16:], b)
		b = b[n:]
		h.total += uint64(n)
		if h.total%16 != 0 {
			return
		}
		for i, lane := range h.lanes {
			h.lanes[i] = bits.RotateLeft32(lane+binary.LittleEndian.Uint32(h.stripe[4*i:])*xxPrime2, 13) * xxPrime1
		}
	}
}

func (h *xxh32) sum() uint32 {
	sum := uint32(xxPrime5)
	if h.total >= 16 {
		sum = 0
		for i, rotation := range [4]int{1, 7, 12, 18} {
			sum += bits.RotateLeft32(h.lanes[i], rotation)
		}
	}
	sum += uint32(h.total)

	rest := h.stripe[:h.total%16]
	for ; len(rest) >= 4; rest = rest[4:] {
		sum = bits.RotateLeft32(sum+binary.LittleEndian.Uint32(rest)*xxPrime3, 17) * xxPrime4
	}
	for _, c := range rest {
		sum = bits.RotateLeft32(sum+uint32(c)*xxPrime5, 11) * xxPrime1
	}
	sum = (sum ^ sum>>15) * xxPrime2
	sum = (sum ^ sum>>13) * xxPrime3
	return sum ^ sum>>16
}
