package rdbfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// Special string encodings.
const (
	codedInt8  = 0
	codedInt16 = 1
	codedInt32 = 2
	codedLZF   = 3
)

// length reads an RDB length prefix. If coded is true, n identifies a special string encoding instead of a length.
func (in *input) length() (n uint64, coded bool) {
	c := in.byte()
	switch {
	case c < 0x40:
		return uint64(c), false
	case c < 0x80:
		return uint64(c&0x3f)<<8 | uint64(in.byte()), false
	case c >= 0xc0:
		return uint64(c & 0x3f), true
	case c == 0x80:
		if b := in.take(4); b != nil {
			return uint64(binary.BigEndian.Uint32(b)), false
		}
	case c == 0x81:
		if b := in.take(8); b != nil {
			return binary.BigEndian.Uint64(b), false
		}
	default:
		in.corruptAt(in.offset()-1, fmt.Sprintf("invalid length prefix %#x", c))
	}
	return 0, false
}

// count reads an RDB length prefix, and treats a special string encoding as corruption.
func (in *input) count() uint64 {
	at := in.offset()
	n, coded := in.length()
	if coded {
		in.corruptAt(at, "expected a length, found an encoded string")
		return 0
	}
	return n
}

// size reads the element count of a collection, and treats an impossibly large count as corruption.
func (in *input) size() int64 {
	at := in.offset()
	n := in.count()
	if n > math.MaxInt64/16 {
		in.corruptAt(at, fmt.Sprintf("collection length %d is too large", n))
		return 0
	}
	return int64(n)
}

// str reads an RDB string in any encoding. The result is valid until the next read.
func (in *input) str() []byte {
	at := in.offset()
	n, coded := in.length()
	if !coded {
		return in.take(n)
	}
	return in.codedString(n, at)
}

// codedString reads the body of an integer-encoded or LZF-compressed string. The parameter how is the encoding
// given by the string's prefix, and the parameter at is the string's offset, for errors.
func (in *input) codedString(how uint64, at int64) []byte {
	switch how {
	case codedInt8:
		return in.text(int64(int8(in.byte())))
	case codedInt16:
		if b := in.take(2); b != nil {
			return in.text(int64(int16(binary.LittleEndian.Uint16(b))))
		}
	case codedInt32:
		if b := in.take(4); b != nil {
			return in.text(int64(int32(binary.LittleEndian.Uint32(b))))
		}
	case codedLZF:
		return in.decompress(in.count(), in.count(), at)
	default:
		in.corruptAt(at, fmt.Sprintf("unknown string encoding %d", how))
	}
	return nil
}

// text returns n in decimal. The result is valid until the next call.
func (in *input) text(n int64) []byte { return strconv.AppendInt(in.number[:0], n, 10) }

// decompress reads packed bytes of LZF data, and returns the n bytes that they encode. at is the offset of the string,
// for errors.
func (in *input) decompress(packed, n uint64, at int64) []byte {
	switch {
	case packed > in.maxString || n > packed*lzfMaxRatio:
		in.corruptAt(at, fmt.Sprintf("invalid LZF lengths: %d bytes compressed to %d", n, packed))
	case n > in.maxString:
		in.tooLong(n, packed)
	}
	b := in.take(packed)
	if in.err != nil {
		return nil
	}
	if cap(in.unpacked) > maxRetainedUnpacked && int(n) <= maxRetainedUnpacked {
		in.unpacked = nil
	}
	out, ok := lzfDecompress(slices.Grow(in.unpacked[:0], int(n)), b, int(n))
	in.unpacked = out
	if !ok {
		in.corruptAt(at, "cannot decompress LZF string")
		return nil
	}
	return out
}

// maxRetainedUnpacked is the capacity of the largest decompression buffer that is reused for a small string.
const maxRetainedUnpacked = 1 << 20
