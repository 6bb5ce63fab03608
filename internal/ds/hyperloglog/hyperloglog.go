// Package hyperloglog implements the HyperLogLog cardinality estimator in Redis's string format.
//
// A sketch consists of a 16-byte header and 16384 registers. The header holds the magic "HYLL", the encoding, three
// unused bytes, and the cached estimate as a little-endian number whose highest bit marks it as stale. The hash of
// an element selects a register. The element's rank is the position of the first set bit in the rest of the hash,
// and the register stores the highest rank of its elements.
//
// The dense encoding has 6 bits per register, least significant bit first. The sparse encoding is a run-length
// encoding:
//
//	00llllll           ZERO:  l+1 registers are 0
//	01llllll llllllll  XZERO: the same, for up to 16384 registers
//	1vvvvvll           VAL:   l+1 registers are v+1
package hyperloglog

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// Count is the number of registers.
const Count = 1 << 14

const (
	hashBits   = 50 // bits of a hash that remain after the register index
	headerSize = 16
	encodingAt = 4
	estimateAt = 8
)

// Stale is the bit that marks a cached estimate as out of date.
const Stale = 1 << 63

// Encodings.
const (
	dense = iota
	sparse
)

// DefaultLimit is the default maximum size of a sparse sketch in bytes (hll-sparse-max-bytes).
const DefaultLimit = 3000

// ErrCorrupt is returned when the runs of a sparse sketch are malformed.
var ErrCorrupt = errors.New("hyperloglog: corrupt sparse encoding")

// Sketch is a HyperLogLog string with a valid header. Its registers have not been validated.
type Sketch []byte

// New returns an empty sparse sketch.
func New() Sketch {
	s := make(Sketch, headerSize, headerSize+2)
	copy(s, "HYLL")
	s[encodingAt] = sparse
	return appendRun(s, 0, Count)
}

// Of returns b as a Sketch, without copying. ok is false if the header or the length is invalid.
func Of(b []byte) (s Sketch, ok bool) {
	if len(b) < headerSize || !bytes.HasPrefix(b, []byte("HYLL")) || b[encodingAt] > sparse {
		return nil, false
	}
	if b[encodingAt] == dense && len(b) != denseSize {
		return nil, false
	}
	return b, true
}

// IsSparse reports whether s uses the sparse encoding.
func (s Sketch) IsSparse() bool { return s[encodingAt] == sparse }

// Estimate returns the cached estimate. Its Stale bit is set if it is out of date.
func (s Sketch) Estimate() uint64 { return binary.LittleEndian.Uint64(s[estimateAt:]) }

// AppendEstimate appends the encoding of the cached estimate n to b. It also returns the offset at which these
// bytes belong in a sketch.
func AppendEstimate(b []byte, n uint64) (at int, _ []byte) {
	return estimateAt, binary.LittleEndian.AppendUint64(b, n)
}

// Invalidate marks the cached estimate as stale.
func (s Sketch) Invalidate() { binary.LittleEndian.PutUint64(s[estimateAt:], s.Estimate()|Stale) }

// Add adds element and reports whether a register changed. Like append, it returns the sketch, which may have been
// reallocated. A sparse sketch that would exceed limit bytes is converted to the dense encoding.
func (s Sketch) Add(element []byte, limit int) (_ Sketch, changed bool, err error) {
	register, rank := registerFor(element)
	return s.raise(register, rank, limit)
}

// raise sets a register to rank if its value is lower, and reports whether it changed. Like append, it returns the
// sketch, which may have been reallocated. A sparse sketch that would exceed limit bytes becomes dense.
func (s Sketch) raise(register int, rank uint8, limit int) (_ Sketch, changed bool, err error) {
	if s.IsSparse() {
		return s.raiseSparse(register, rank, limit)
	}
	var scratch [2]byte
	at, b := s.densePatch(register, rank, &scratch)
	copy(s[at:], b)
	return s, len(b) > 0, nil
}
