package appendlog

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
	tailBlockSize       = 128 << 10 // bytes of a block
	tailEntryHeaderSize = 36        // bytes of a note before the effects
)

// tailHeader is how a margin begins.
type tailHeader struct {
	history string
	salt    uint64 // drawn: what checksums of notes are mixed with
	// segments are the checksums of the headers of two segments: the one that the log writes
	// to, and the one that comes next, as long as it is being made.
	segments [2]uint64
}

// Where the two stand, behind all that never changes and the checksum of that.
const tailSegmentsOffset = 48

// encode is the header as it stands in a file.
func (h tailHeader) encode() []byte {
	b := append(make([]byte, 0, tailSegmentsOffset+16), tailMagic...)
	b = binary.LittleEndian.AppendUint16(b, tailVersion)
	b = binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
	history, _ := hex.DecodeString(h.history) // Begin has checked it
	b = append(b, history...)
	b = binary.LittleEndian.AppendUint64(b, h.salt)
	b = binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
	b = binary.LittleEndian.AppendUint64(b, h.segments[0])
	return binary.LittleEndian.AppendUint64(b, h.segments[1])
}

// parseTailHeader reads a header; ok is false if it is none, as of a margin that was still
// being made.
func parseTailHeader(b []byte) (h tailHeader, ok bool, err error) {
	if len(b) < tailHeaderSize || string(b[:len(tailMagic)]) != tailMagic || binary.LittleEndian.Uint64(b[8:]) != xxhash.Sum64(b[:8]) {
		return h, false, nil
	}
	if v := binary.LittleEndian.Uint16(b[len(tailMagic):]); v > tailVersion {
		return h, false, fmt.Errorf("%w: file has version %d, but the newest supported version is %d", persist.ErrVersion, v, tailVersion)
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

// putTailEntry lays a note out in b, which is as long as that takes, and returns its checksum.
// before is the checksum of the note before, 0 if that is not known.
func putTailEntry(b []byte, r *persist.Record, before, salt uint64) (sum uint64) {
	binary.LittleEndian.PutUint64(b, before)
	binary.LittleEndian.PutUint32(b[16:], uint32(len(r.Effects)))
	binary.LittleEndian.PutUint64(b[20:], uint64(r.Position))
	binary.LittleEndian.PutUint64(b[28:], uint64(r.Clock))
	copy(b[tailEntryHeaderSize:], r.Effects)
	sum = xxhash.Sum64(b[16:]) ^ salt
	binary.LittleEndian.PutUint64(b[8:], sum)
	return sum
}

// tailEntry is a record in a margin.
type tailEntry struct {
	persist.Record
	extent      // in its file
	before, sum uint64
}

// parseTailEntry reads the note that b begins with; ok is false if there is none that is whole.
func parseTailEntry(b []byte, salt uint64) (n tailEntry, ok bool) {
	if len(b) < tailEntryHeaderSize {
		return n, false
	}
	length := int64(binary.LittleEndian.Uint32(b[16:]))
	if length > int64(len(b)-tailEntryHeaderSize) {
		return n, false
	}
	n.size = tailEntryHeaderSize + length
	n.before, n.sum = binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
	position := binary.LittleEndian.Uint64(b[20:])
	n.Record = persist.Record{
		Position: int64(position), Clock: int64(binary.LittleEndian.Uint64(b[28:])), Effects: b[tailEntryHeaderSize:n.size:n.size],
	}
	return n, position > 0 && position <= math.MaxInt64 && n.sum == xxhash.Sum64(b[16:n.size])^salt
}
