// Package hyperloglog estimates how many different elements there were, in a few bytes.
//
// A sketch is the string that Redis keeps: a header of 16 bytes (the text HYLL, the encoding,
// three unused bytes, and the last estimate as a little-endian number whose highest bit says
// that it is out of date) and 16384 registers. An element belongs to one of them by its hash;
// the register keeps the place of the first bit that is set in the rest of it, the highest of
// all its elements.
//
// A dense sketch has 6 bits for each register, the lowest first. A sparse one has runs of equal
// registers:
//
//	00llllll           l+1 registers are 0
//	01llllll llllllll  so, up to 16384
//	1vvvvvll           l+1 registers are v+1
package hyperloglog

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// Count is how many registers there are.
const Count = 1 << 14

const (
	hashBits   = 50 // of a hash, besides the number of its register
	headerSize = 16
	encodingAt = 4
	estimateAt = 8
)

// Stale is the bit of an estimate that says that it is out of date.
const Stale = 1 << 63

// The encodings.
const (
	dense = iota
	sparse
)

// DefaultLimit is how many bytes a sparse sketch may have.
const DefaultLimit = 3000

// ErrCorrupt says that the registers of a sketch make no sense.
var ErrCorrupt = errors.New("hyperloglog: damaged registers")

// Sketch is a string that has the header of a sketch. Its registers may be damaged.
type Sketch []byte

// New is a sketch without elements.
func New() Sketch {
	s := make(Sketch, headerSize, headerSize+2)
	copy(s, "HYLL")
	s[encodingAt] = sparse
	return appendRun(s, 0, Count)
}

// Of takes a string for a sketch; ok is false if it is none.
func Of(b []byte) (s Sketch, ok bool) {
	if len(b) < headerSize || !bytes.HasPrefix(b, []byte("HYLL")) || b[encodingAt] > sparse || b[encodingAt] == dense && len(b) != denseSize {
		return nil, false
	}
	return b, true
}

// IsSparse reports whether the registers are kept as runs.
func (s Sketch) IsSparse() bool { return s[encodingAt] == sparse }

// Estimate is the last one that was kept, with Stale if it is out of date.
func (s Sketch) Estimate() uint64 { return binary.LittleEndian.Uint64(s[estimateAt:]) }

// AppendEstimate appends the bytes of an estimate, and says where in a sketch they belong.
func AppendEstimate(b []byte, n uint64) (at int, _ []byte) {
	return estimateAt, binary.LittleEndian.AppendUint64(b, n)
}

// Invalidate says that the estimate is out of date.
func (s Sketch) Invalidate() { binary.LittleEndian.PutUint64(s[estimateAt:], s.Estimate()|Stale) }

// Add notes an element. It returns the sketch, which is in other memory if it has grown, and
// whether a register has changed. A sparse sketch that would be longer than the limit
// becomes dense.
func (s Sketch) Add(element []byte, limit int) (_ Sketch, changed bool, err error) {
	register, rank := registerFor(element)
	return s.raise(register, rank, limit)
}

// raise makes a register at least what is given.
func (s Sketch) raise(register int, rank uint8, limit int) (_ Sketch, changed bool, err error) {
	if s.IsSparse() {
		return s.raiseSparse(register, rank, limit)
	}
	var scratch [2]byte
	at, b := s.densePatch(register, rank, &scratch)
	copy(s[at:], b)
	return s, len(b) > 0, nil
}
