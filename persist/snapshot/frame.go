package snapshot

import (
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// MaxChunk is the maximum size in bytes of a chunk's effects.
const MaxChunk = 1<<31 - 1

const (
	magic   = "RSNAP\n" // distinct from any text file and from our other formats
	version = 1

	prefixSize  = 16 // magic, version, checksum of both
	headSize    = 36
	trailerSize = 32

	maxHeader = 64 << 10 // maximum size of the header frame's payload
)

// Kinds of frames.
const (
	kindHeader  = 'H'
	kindChunk   = 'C'
	kindTrailer = 'T'
)

// prefix returns the first 16 bytes of a snapshot file of the given format version.
func prefix(version uint16) []byte {
	b := make([]byte, 0, prefixSize)
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint16(b, version)
	return binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
}

// head is a frame header.
type head struct {
	kind   byte
	coding coding
	part   uint32
	keys   uint32
	stored uint32 // payload size in the file
	raw    uint32 // payload size after decompression
	sum    uint64 // checksum of the stored payload
}

// encode returns the on-disk form of the frame header. It ends with its own checksum, so that a corrupt length is
// never used.
func (h head) encode() (b [headSize]byte) {
	b[0] = h.kind
	b[1] = byte(h.coding)
	binary.LittleEndian.PutUint32(b[4:], h.part)
	binary.LittleEndian.PutUint32(b[8:], h.keys)
	binary.LittleEndian.PutUint32(b[12:], h.stored)
	binary.LittleEndian.PutUint32(b[16:], h.raw)
	binary.LittleEndian.PutUint64(b[20:], h.sum)
	binary.LittleEndian.PutUint64(b[28:], xxhash.Sum64(b[:28]))
	return b
}

// parseHead decodes the frame header b. why describes the corruption, or is "" if b is valid.
func parseHead(b *[headSize]byte) (h head, why string) {
	if binary.LittleEndian.Uint64(b[28:]) != xxhash.Sum64(b[:28]) {
		return h, "frame header checksum mismatch"
	}
	if b[2] != 0 || b[3] != 0 {
		return h, "reserved bytes of the frame header are not zero"
	}
	h = head{
		kind:   b[0],
		coding: coding(b[1]),
		part:   binary.LittleEndian.Uint32(b[4:]),
		keys:   binary.LittleEndian.Uint32(b[8:]),
		stored: binary.LittleEndian.Uint32(b[12:]),
		raw:    binary.LittleEndian.Uint32(b[16:]),
		sum:    binary.LittleEndian.Uint64(b[20:]),
	}
	return h, h.validate()
}

// validate returns the reason that the fields of the frame header are invalid, or "" if they are valid.
func (h head) validate() string {
	switch {
	case h.raw > MaxChunk:
		return fmt.Sprintf("frame of %d bytes is too large", h.raw)
	case h.coding == plain && h.raw != h.stored:
		return "uncompressed frame has different stored and raw lengths"
	case h.coding == packed && (h.raw > maxPacked || h.stored >= h.raw):
		return "compressed frame has invalid lengths"
	case h.coding > packed:
		return fmt.Sprintf("unknown frame encoding %d", h.coding)
	}
	return ""
}

// trailer is the payload of a file's last frame.
type trailer struct {
	chunks, keys, effects int64
	sum                   uint64 // checksum of the prefix and of all earlier frame headers
}

func (t trailer) encode() []byte {
	b := make([]byte, 0, trailerSize)
	b = binary.LittleEndian.AppendUint64(b, uint64(t.chunks))
	b = binary.LittleEndian.AppendUint64(b, uint64(t.keys))
	b = binary.LittleEndian.AppendUint64(b, uint64(t.effects))
	return binary.LittleEndian.AppendUint64(b, t.sum)
}

// parseTrailer decodes the trailer b, which must have trailerSize bytes.
func parseTrailer(b []byte) trailer {
	return trailer{
		chunks:  int64(binary.LittleEndian.Uint64(b)),
		keys:    int64(binary.LittleEndian.Uint64(b[8:])),
		effects: int64(binary.LittleEndian.Uint64(b[16:])),
		sum:     binary.LittleEndian.Uint64(b[24:]),
	}
}
