package rdbfile

import (
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/residedb/reside/persist"
)

// Valkey 9.2 can compress a whole file, also the base file of an AOF:
//
//	| "VCS" | version 1 | codec 1 B | 0 | kind 1 B | LZ4 or Zstandard frame |
//
// The RDB file in the frame has no CRC, because the frame has a checksum.
const (
	compressedMagic = "VCS"
	codecLZ4        = 1
	codecZstd       = 2

	// maxZstdWindow is the largest window that the zstd program accepts by default.
	maxZstdWindow = 128 << 20
)

// decompress makes r.in read the contents of the compressed file at whose start it is.
func (r *Reader) decompress() {
	const (
		envelopeSize = 7
		flagsAt      = envelopeSize + 4 // after the magic number of either frame
		hasChecksum  = 1 << 2           // in the flags of either frame
	)
	if !r.in.ensure(flagsAt + 1) {
		return
	}
	r.frameChecked = r.in.buf[flagsAt]&hasChecksum != 0
	r.compressed = new(r.in)
	r.in = input{name: r.in.name, maxString: r.in.maxString, about: r.in.about}

	switch format := r.compressed.take(envelopeSize)[len(compressedMagic):]; string(format) {
	case string([]byte{1, codecLZ4, 0, 1}):
		r.in.src = &lz4Reader{in: r.compressed}
	case string([]byte{1, codecZstd, 0, 1}):
		// With a concurrency of 1, the decoder starts no goroutine, so it needs no Close.
		d, err := zstd.NewReader(r.compressed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
		r.in.src = zstdReader{d, r.compressed}
		r.in.err = err
	default:
		r.in.fail(fmt.Errorf("%w: %s is compressed in the unknown format %x", persist.ErrVersion, r.in.name, format))
	}
}

// Read implements io.Reader for the bytes that have not been consumed.
func (in *input) Read(b []byte) (int, error) {
	if in.atEnd() {
		return 0, io.EOF
	}
	n := copy(b, in.take(uint64(min(len(b), in.end-in.pos))))
	return n, in.err
}

// zstdReader reports the errors of a decoder that reads from in as corruption, unless in has failed.
type zstdReader struct {
	decoder io.Reader
	in      *input
}

// Read implements io.Reader.
func (z zstdReader) Read(b []byte) (int, error) {
	n, err := z.decoder.Read(b)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	z.in.corrupt("cannot decompress Zstandard frame: " + err.Error())
	return 0, z.in.err
}
