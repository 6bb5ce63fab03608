package bloom

import "bytes"

// This file reads and writes the bits of a filter in bulk. An offset counts the bytes of all layers in order.

// zeroPage holds the bits of a page that has never been written.
var zeroPage [PageSize]byte

func (f *Filter) readable(layer, i int) []byte {
	if bits := f.pages[layer][i].bits; bits != nil {
		return bits
	}
	return zeroPage[:f.Layers[layer].pageLen(i)]
}

// locate returns the layer that holds the byte at offset, and the position of that byte in the layer. layer is -1 if
// there is no such byte.
func (h *Header) locate(offset int64) (layer, at int) {
	for i := 0; offset >= 0 && i < len(h.Layers); i++ {
		if offset < h.Layers[i].Bytes {
			return i, int(offset)
		}
		offset -= h.Layers[i].Bytes
	}
	return -1, 0
}

// Rest returns the number of bytes from offset to the end of its layer, or 0 if offset is out of range.
func (h *Header) Rest(offset int64) int {
	layer, at := h.locate(offset)
	if layer < 0 {
		return 0
	}
	return int(h.Layers[layer].Bytes) - at
}

// ReadAt fills b, which must not be longer than Rest(offset), with the bits at offset.
func (f *Filter) ReadAt(b []byte, offset int64) {
	layer, at := f.locate(offset)
	for len(b) > 0 {
		n := copy(b, f.readable(layer, at/PageSize)[at%PageSize:])
		b = b[n:]
		at += n
	}
}

// WriteAt replaces the bits at offset with b, which must not be longer than Rest(offset).
func (f *Filter) WriteAt(b []byte, offset int64) {
	layer, at := f.locate(offset)
	for len(b) > 0 {
		n := copy(f.writable(layer, at/PageSize)[at%PageSize:], b)
		b = b[n:]
		at += n
	}
}

// Len returns the number of pieces that the filter has; see Header.Pieces.
func (f *Filter) Len() int {
	if len(f.Layers) == 0 {
		return 0
	}
	return f.Pieces() - f.missing
}

// pageOf returns the layer and the page that piece i holds. i must not be 0.
func (f *Filter) pageOf(i int) (layer, page int) {
	page = i - 1
	for page >= len(f.pages[layer]) {
		page -= len(f.pages[layer])
		layer++
	}
	return layer, page
}

// Piece returns piece i of the serialized filter, which the caller must not modify.
func (f *Filter) Piece(i int) []byte {
	if i == 0 {
		return f.Append(nil)
	}
	return f.readable(f.pageOf(i))
}

// AddPiece adds b, the next piece of a serialized filter, and reports whether it is valid. It does not retain b.
func (f *Filter) AddPiece(b []byte) bool {
	if len(f.Layers) == 0 {
		h, ok := ParseHeader(b)
		if ok {
			*f = *New(h)
			f.missing = h.Pieces() - 1
		}
		return ok
	}
	if f.missing == 0 {
		return false
	}
	layer, i := f.pageOf(f.Len())
	if len(b) != f.Layers[layer].pageLen(i) {
		return false
	}
	f.missing--
	if !IsZero(b) {
		copy(f.writable(layer, i), b)
	}
	return true
}

// IsZero reports whether piece, a page of a serialized filter, has no bit set.
func IsZero(piece []byte) bool {
	return len(piece) <= PageSize && bytes.Equal(piece, zeroPage[:len(piece)])
}
