package rdbfile

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/residedb/reside/internal/ds/bloom"
)

// A Bloom filter is a module value with these items:
//
//	| items | layers | options | expansion, from version 4 on | layer ... |
//
//	layer | capacity | error rate | hashes | bits per item | bits | log2 of bits | the bits, a string | items |
//
// Effects carry a header with all the numbers first, and then the bits; see package bloom.
var bloomType = dataType{
	name: "MBbloom--", parts: 1,
	modules:        []layout{2: bloomLayout{}, 3: bloomLayout{}, 4: bloomLayout{expansion: true}},
	chooseEncoding: func(k *keyState, _ int64, _ [][]byte) valueEncoding { return moduleEncoding(k, 4) },
	element:        (*encoder).bloomPiece, end: (*encoder).endModule,
}

type bloomLayout struct{ expansion bool }

// begin reads the whole filter, because its header is complete only after the last layer.
func (l bloomLayout) begin(v *value) {
	defer v.in.skipModule()
	if v.to == (discard{}) {
		return
	}
	v.pages = nil
	if h, ok := l.read(v); ok {
		v.left = uint64(len(v.pages))
		v.key(int64(h.Pieces()))
		v.one(h.Append(nil))
	} else {
		v.unsupported = "a Bloom filter that is larger than 512 MiB or has an unknown layout"
		v.pages = nil
	}
}

func (l bloomLayout) read(v *value) (header bloom.Header, ok bool) {
	in := v.in
	items := in.moduleUint()
	layers := in.moduleUint()
	options := in.moduleUint()
	expansion := uint64(bloom.DefaultParams().Expansion)
	if l.expansion {
		expansion = in.moduleUint()
	}
	header.Options = uint32(options)
	header.Expansion = uint32(expansion)
	for range layers {
		capacity := in.moduleUint()
		rate := in.moduleDouble()
		hashes := in.moduleUint()
		perItem := in.moduleDouble()
		size := in.moduleUint()
		log2 := in.moduleUint()
		bits, ok := in.moduleString(uint64(bloom.MaxBytes - header.BitBytes()))
		if !ok || size != 8*uint64(len(bits)) || hashes > math.MaxUint32 || log2 > math.MaxUint8 {
			return header, false
		}
		for page := range slices.Chunk(bits, bloom.PageSize) {
			v.pages = append(v.pages, bytes.Clone(page))
		}
		header.Layers = append(header.Layers, bloom.Layer{Bytes: int64(len(bits)), Items: in.moduleUint(), ErrorRate: rate,
			BitsPerItem: perItem, Hashes: uint32(hashes), Capacity: capacity, Log2: uint8(log2)})
		if !header.Valid() {
			return header, false
		}
	}
	return header, header.Valid() && items == uint64(header.Items()) && max(options, expansion) <= math.MaxUint32
}

func (bloomLayout) step(v *value) {
	v.one(v.pages[0])
	v.pages[0] = nil
	v.pages = v.pages[1:]
	v.left--
}

// bloomWritten is the encoder's state for the filter being written.
type bloomWritten struct {
	layers  []bloom.Layer // those that are not complete
	written int64         // bytes of layers[0]
}

var errBloomPiece = fmt.Errorf("%w: malformed Bloom filter", ErrInvalid)

func (e *encoder) bloomPiece(parts [][]byte) error {
	written := &e.key.bloom
	piece := parts[0]
	if written.layers == nil {
		h, ok := bloom.ParseHeader(piece)
		if !ok || int64(h.Pieces()) != e.key.left+1 {
			return errBloomPiece
		}
		written.layers = h.Layers
		e.moduleUints(uint64(h.Items()), uint64(len(h.Layers)), uint64(h.Options), uint64(h.Expansion))
		return nil
	}
	l := &written.layers[0]
	if int64(len(piece)) != min(l.Bytes-written.written, bloom.PageSize) {
		return errBloomPiece
	}
	if written.written == 0 {
		e.moduleUints(l.Capacity)
		e.moduleDouble(l.ErrorRate)
		e.moduleUints(uint64(l.Hashes))
		e.moduleDouble(l.BitsPerItem)
		e.moduleUints(8*uint64(l.Bytes), uint64(l.Log2))
		e.buf = appendLength(append(e.buf, moduleString), uint64(l.Bytes))
	}
	e.buf = append(e.buf, piece...)
	written.written += int64(len(piece))
	if written.written == l.Bytes {
		e.moduleUints(l.Items)
		written.layers = written.layers[1:]
		written.written = 0
	}
	return nil
}
