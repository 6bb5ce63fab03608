package wal

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/persist"
)

const (
	tailMagic   = "RMARG\n"
	tailVersion = 1

	tailHeaderSize      = 64 << 10  // bytes before the first block
	tailBlockSize       = 128 << 10 // size of a block
	tailEntryHeaderSize = 36        // bytes of an entry before its effects
)

// tailHeader is the header of a tail buffer file.
type tailHeader struct {
	history string
	salt    uint64 // random value XORed into entry checksums
	// segments holds the header checksums of the active segment and, while it is being created, of the next
	// segment.
	segments [2]uint64
}

// tailSegmentsOffset is the file offset of tailHeader.segments, which follows the immutable fields and their
// checksum.
const tailSegmentsOffset = 48

// encode returns the on-disk form of the tail buffer header.
func (h tailHeader) encode() []byte {
	b := append(make([]byte, 0, tailSegmentsOffset+16), tailMagic...)
	b = binary.LittleEndian.AppendUint16(b, tailVersion)
	b = binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
	history, _ := hex.DecodeString(h.history) // validated by Begin
	b = append(b, history...)
	b = binary.LittleEndian.AppendUint64(b, h.salt)
	b = binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
	b = binary.LittleEndian.AppendUint64(b, h.segments[0])
	return binary.LittleEndian.AppendUint64(b, h.segments[1])
}

// parseTailHeader decodes the tail buffer header in b. ok is false if there is no valid header, as when the file
// was still being created. err is non-nil only if the format version is too new.
func parseTailHeader(b []byte) (h tailHeader, ok bool, err error) {
	if len(b) < tailHeaderSize || string(b[:len(tailMagic)]) != tailMagic {
		return h, false, nil
	}
	if binary.LittleEndian.Uint64(b[8:]) != xxhash.Sum64(b[:8]) {
		return h, false, nil
	}
	if v := binary.LittleEndian.Uint16(b[len(tailMagic):]); v > tailVersion {
		return h, false, fmt.Errorf("%w: file has version %d, but the newest supported version is %d",
			persist.ErrVersion, v, tailVersion)
	}
	if binary.LittleEndian.Uint64(b[tailSegmentsOffset-8:]) != xxhash.Sum64(b[:tailSegmentsOffset-8]) {
		return h, false, nil
	}
	h.history = hex.EncodeToString(b[16:32])
	h.salt = binary.LittleEndian.Uint64(b[32:])
	h.segments[0] = binary.LittleEndian.Uint64(b[tailSegmentsOffset:])
	h.segments[1] = binary.LittleEndian.Uint64(b[tailSegmentsOffset+8:])
	return h, true, nil
}

// putTailEntry encodes r as a tail buffer entry into b, which must have exactly the entry's size, and returns the
// entry's checksum. prevSum is the checksum of the previous entry, or 0 if unknown.
func putTailEntry(b []byte, r *persist.Record, prevSum, salt uint64) (sum uint64) {
	head := (*[tailEntryHeaderSize]byte)(b) // one bounds check for all fields
	binary.LittleEndian.PutUint64(head[:], prevSum)
	binary.LittleEndian.PutUint32(head[16:], uint32(len(r.Effects)))
	binary.LittleEndian.PutUint64(head[20:], uint64(r.Position))
	binary.LittleEndian.PutUint64(head[28:], uint64(r.Clock))
	copy(b[tailEntryHeaderSize:], r.Effects)
	sum = xxhash.Sum64(b[16:]) ^ salt
	binary.LittleEndian.PutUint64(head[8:], sum)
	return sum
}

// tailEntry is a record in a tail buffer.
type tailEntry struct {
	persist.Record
	extent      // location in the file
	before, sum uint64
}

// parseTailEntry decodes the tail buffer entry at the start of b. ok is false if the entry is incomplete or its
// checksum does not match.
func parseTailEntry(b []byte, salt uint64) (n tailEntry, ok bool) {
	if len(b) < tailEntryHeaderSize {
		return n, false
	}
	length := int64(binary.LittleEndian.Uint32(b[16:]))
	if length > int64(len(b)-tailEntryHeaderSize) {
		return n, false
	}
	n.size = tailEntryHeaderSize + length
	n.before = binary.LittleEndian.Uint64(b)
	n.sum = binary.LittleEndian.Uint64(b[8:])
	position := binary.LittleEndian.Uint64(b[20:])
	n.Record = persist.Record{
		Position: int64(position),
		Clock:    int64(binary.LittleEndian.Uint64(b[28:])),
		Effects:  b[tailEntryHeaderSize:n.size:n.size],
	}
	return n, position > 0 && position <= math.MaxInt64 && n.sum == xxhash.Sum64(b[16:n.size])^salt
}
