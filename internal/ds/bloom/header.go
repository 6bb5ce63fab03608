package bloom

import (
	"encoding/binary"
	"math"
)

// A Header describes a filter apart from its bits.
type Header struct {
	Options   uint32
	Expansion uint32
	Layers    []Layer
}

// A Layer describes one of the Bloom filters that a scalable filter consists of.
type Layer struct {
	Bytes       int64
	Items       uint64
	ErrorRate   float64
	BitsPerItem float64
	Hashes      uint32
	Capacity    uint64
	Log2        uint8 // if not 0, the layer uses 2^Log2 bits
}

// positions returns the number of bits that the layer uses.
func (l *Layer) positions() uint64 {
	if l.Log2 != 0 {
		return 1 << l.Log2
	}
	return 8 * uint64(l.Bytes)
}

func (l *Layer) pages() int { return int((l.Bytes + PageSize - 1) / PageSize) }

func (l *Layer) pageLen(i int) int { return int(min(l.Bytes-int64(i)*PageSize, PageSize)) }

// Scales reports whether the filter grows when it is full.
func (h *Header) Scales() bool { return h.Options&nonScaling == 0 }

func (h *Header) sum(of func(l *Layer) int64) (n int64) {
	for i := range h.Layers {
		n += of(&h.Layers[i])
	}
	return n
}

// Items returns the number of items that were new when they were added.
func (h *Header) Items() int64 { return h.sum(func(l *Layer) int64 { return int64(l.Items) }) }

// Capacity returns the number of items that fit in the current layers.
func (h *Header) Capacity() int64 { return h.sum(func(l *Layer) int64 { return int64(l.Capacity) }) }

// BitBytes returns the size of the bits of all layers.
func (h *Header) BitBytes() int64 { return h.sum(func(l *Layer) int64 { return l.Bytes }) }

// Pieces returns the number of pieces in the serialized filter: the header, and each page of each layer.
func (h *Header) Pieces() int {
	return 1 + int(h.sum(func(l *Layer) int64 { return int64(l.pages()) }))
}

// Valid reports whether New accepts the header.
func (h *Header) Valid() bool {
	const maxItems = 1 << 48 // so that sums do not overflow
	for _, l := range h.Layers {
		validSize := 1 <= l.Bytes && l.Bytes <= MaxBytes && l.Log2 <= 63 && l.positions() <= 8*uint64(l.Bytes)
		validRate := 0 < l.ErrorRate && l.ErrorRate < 1
		validHashes := 1 <= l.Hashes && l.Hashes <= maxHashes && float64(l.Hashes) == hashesFor(l.BitsPerItem)
		if !validSize || !validRate || !validHashes || l.Items > maxItems || l.Capacity > maxItems {
			return false
		}
	}
	return h.Options&^(exactSize|nonScaling) == wideHash && len(h.Layers) > 0 && len(h.Layers) <= maxHashes &&
		h.BitBytes() <= MaxBytes
}

// A header is encoded as in the first reply of BF.SCANDUMP, with little-endian numbers:
//
//	| items 8 | layers 4 | options 4 | expansion 4 | layer ... |
//
//	layer | bytes 8 | bits 8 | items 8 | error rate 8 | bits per item 8 | hashes 4 | capacity 8 | log2 1 |
const (
	headSize  = 20
	layerSize = 53
)

var le = binary.LittleEndian

// Append appends the encoding of h to dst.
func (h *Header) Append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint64(dst, uint64(h.Items())), uint32(len(h.Layers)))
	dst = le.AppendUint32(le.AppendUint32(dst, h.Options), h.Expansion)
	for _, l := range h.Layers {
		for _, n := range [...]uint64{uint64(l.Bytes), 8 * uint64(l.Bytes), l.Items, math.Float64bits(l.ErrorRate), math.Float64bits(l.BitsPerItem)} {
			dst = le.AppendUint64(dst, n)
		}
		dst = append(le.AppendUint64(le.AppendUint32(dst, l.Hashes), l.Capacity), l.Log2)
	}
	return dst
}

// ParseHeader decodes an untrusted header. ok is false if it is malformed or not valid.
func ParseHeader(b []byte) (h Header, ok bool) {
	if len(b) < headSize || len(b) > headSize+maxHashes*layerSize || uint64(len(b)-headSize) != layerSize*uint64(le.Uint32(b[8:])) {
		return h, false
	}
	h.Options = le.Uint32(b[12:])
	h.Expansion = le.Uint32(b[16:])
	ok = true
	for l := b[headSize:]; len(l) > 0; l = l[layerSize:] {
		ok = ok && le.Uint64(l[8:]) == 8*le.Uint64(l)
		h.Layers = append(h.Layers, Layer{int64(le.Uint64(l)), le.Uint64(l[16:]), math.Float64frombits(le.Uint64(l[24:])),
			math.Float64frombits(le.Uint64(l[32:])), le.Uint32(l[40:]), le.Uint64(l[44:]), l[52]})
	}
	return h, ok && h.Valid() && uint64(h.Items()) == le.Uint64(b)
}
