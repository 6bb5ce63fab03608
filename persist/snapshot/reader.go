package snapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/internal/persist/filetype"
	"github.com/residedb/reside/persist"
)

// maxPrealloc is the most memory allocated for a payload before any of its bytes have been read.
const maxPrealloc = 1 << 20

// Reader reads and verifies a snapshot from a stream. It is not safe for concurrent use, except for Counts.
type Reader struct {
	src    *bufio.Reader
	name   string
	at     int64 // bytes read so far
	header header
	tally  counters
	sum    *xxhash.Digest
	packed []byte // reusable buffer for compressed payloads
	err    error  // sticky error
}

// NewReader reads the header of a snapshot and returns a Reader for its chunks. It returns persist.ErrVersion if
// the format is too new, and a *persist.CorruptionError if the input does not start with a valid header. Only zero
// padding may follow the snapshot in the stream.
func NewReader(from io.Reader, o Options) (*Reader, error) {
	r := &Reader{src: bufio.NewReader(from), name: o.name(), sum: xxhash.New()}
	if err := r.begin(); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Reader) begin() error {
	if err := r.readPrefix(); err != nil {
		return err
	}

	start := r.at
	h, err := r.head()
	if err != nil {
		return err
	}
	if h.kind != kindHeader || h.coding != plain || h.stored > maxHeader {
		return r.corrupt(start, "header frame is missing or invalid")
	}

	payload := r.at
	b, err := r.payload(h, nil)
	if err != nil {
		return err
	}
	var why string
	r.header, why = parseHeader(b)
	if why != "" {
		return r.corrupt(payload, why)
	}
	r.tally.bytes.Store(r.at)
	return nil
}

func (r *Reader) readPrefix() error {
	var b [prefixSize]byte
	if err := r.read(b[:]); err != nil {
		return err
	}

	// The checksum is verified before the version, so that corruption is not reported as a newer format.
	switch v := binary.LittleEndian.Uint16(b[len(magic):]); {
	case string(b[:len(magic)]) != magic:
		return r.corrupt(0, "not a snapshot file"+filetype.Hint(b[:]))
	case !bytes.Equal(b[:], prefix(v)):
		return r.corrupt(0, "format version checksum mismatch")
	case v > version:
		return fmt.Errorf("%w: %s has version %d, but the newest supported version is %d",
			persist.ErrVersion, r.name, v, version)
	case v < version:
		return r.corrupt(0, fmt.Sprintf("invalid format version %d", v))
	}
	r.hash(b[:])
	return nil
}

// About returns the snapshot's metadata.
func (r *Reader) About() persist.Snapshot { return r.header.about() }

// Creator returns the Options.Creator string with which the snapshot was written.
func (r *Reader) Creator() string { return r.header.Creator }

// Counts returns the amount of data read so far. It may be called concurrently with other methods.
func (r *Reader) Counts() Counts { return r.tally.counts() }

// Next returns the next chunk, whose bytes the caller owns. It returns io.EOF once the whole snapshot has been read
// and found intact, and a *persist.CorruptionError for corruption. I/O errors from the stream are wrapped and
// returned.
func (r *Reader) Next() (persist.Chunk, error) { return r.NextInto(nil) }

// NextInto is like Next but stores the chunk in buf if buf is large enough.
func (r *Reader) NextInto(buf []byte) (persist.Chunk, error) {
	if r.err != nil {
		return persist.Chunk{}, r.err
	}
	c, err := r.frame(buf)
	r.err = err
	return c, err
}

// Close makes later calls to Next fail. It does not close the underlying stream.
func (r *Reader) Close() error {
	if r.err == nil {
		r.err = fs.ErrClosed
	}
	return nil
}

// frame reads the next frame and returns its chunk, reusing dst if possible. It returns io.EOF after a valid
// trailer.
func (r *Reader) frame(dst []byte) (c persist.Chunk, err error) {
	start := r.at

	// The trailer's checksum excludes its own frame header, which head adds to r.sum.
	before := r.sum.Sum64()
	h, err := r.head()
	if err != nil {
		return c, err
	}
	switch h.kind {
	case kindChunk:
		return r.chunk(h, start, dst)
	case kindTrailer:
		return c, r.end(h, start, before)
	}
	return c, r.corrupt(start, fmt.Sprintf("unknown frame kind %d", h.kind))
}

func (r *Reader) chunk(h head, start int64, into []byte) (c persist.Chunk, err error) {
	if int64(h.part) >= r.header.Parts {
		return c, r.corrupt(start, fmt.Sprintf("chunk part %d is out of range (snapshot has %d parts)", h.part, r.header.Parts))
	}
	b, err := r.payload(h, into)
	if err != nil {
		return c, err
	}
	r.tally.chunk(h)
	return persist.Chunk{Part: int(h.part), Keys: int(h.keys), Effects: b}, nil
}

// end reads the snapshot's trailer, whose frame has header h and begins at offset start. It checks the trailer
// against the amount of data read and against sum, the checksum of the file so far. It returns io.EOF if the
// snapshot is intact.
func (r *Reader) end(h head, start int64, sum uint64) error {
	if h.coding != plain || h.raw != trailerSize {
		return r.corrupt(start, "trailer has the wrong size")
	}
	b, err := r.payload(h, nil)
	if err != nil {
		return err
	}

	n := r.Counts()
	switch want := (trailer{n.Chunks, n.Keys, n.Effects, sum}); {
	case parseTrailer(b) != want:
		return r.corrupt(start, "trailer mismatch: chunks are missing or reordered")
	case n.Keys != r.header.Keys:
		return r.corrupt(start, fmt.Sprintf("snapshot has %d keys, but its header declares %d", n.Keys, r.header.Keys))
	}
	return r.expectEOF()
}

// expectEOF returns io.EOF if the rest of the stream is empty or only zero padding, and an error otherwise.
func (r *Reader) expectEOF() error {
	end := r.at
	for {
		switch c, err := r.src.ReadByte(); {
		case errors.Is(err, io.EOF):
			r.tally.bytes.Store(r.at)
			return io.EOF
		case err != nil:
			return r.readError(err)
		case c != 0:
			return r.corrupt(end, "unexpected data after the trailer")
		}
		r.at++
	}
}

func (r *Reader) hash(b []byte) {
	_, _ = r.sum.Write(b) // never fails
}

// head reads and verifies the next frame header.
func (r *Reader) head() (head, error) {
	var b [headSize]byte
	start := r.at
	if err := r.read(b[:]); err != nil {
		return head{}, err
	}
	h, why := parseHead(&b)
	if why != "" {
		return h, r.corrupt(start, why)
	}
	r.hash(b[:])
	return h, nil
}

// payload reads the payload of the frame with header h and decompresses it if necessary, reusing dst if possible.
func (r *Reader) payload(h head, dst []byte) (b []byte, err error) {
	start := r.at
	if h.coding == plain {
		return r.stored(h, dst)
	}
	if r.packed, err = r.stored(h, r.packed); err != nil {
		return nil, err
	}
	b, ok := unpack(r.packed, int(h.raw), dst)
	if !ok {
		return nil, r.corrupt(start, "cannot decompress chunk")
	}
	return b, nil
}

// stored reads the payload of the frame with header h, without decompressing it, and verifies its checksum. It
// reuses dst, and grows the buffer only as data arrives.
func (r *Reader) stored(h head, dst []byte) ([]byte, error) {
	start := r.at
	n := int(h.stored)
	b := slices.Grow(dst[:0], min(n, maxPrealloc))
	for len(b) < n {
		if len(b) == cap(b) {
			b = slices.Grow(b, min(n-len(b), len(b)))
		}
		had := len(b)
		b = b[:min(n, cap(b))]
		if err := r.read(b[had:]); err != nil {
			return b[:0], err
		}
	}
	if xxhash.Sum64(b) != h.sum {
		return b[:0], r.corrupt(start, "frame checksum mismatch")
	}
	return b, nil
}

// read fills b from the stream. It reports an early EOF as corruption.
func (r *Reader) read(b []byte) error {
	n, err := io.ReadFull(r.src, b)
	r.at += int64(n)
	switch {
	case err == nil:
		return nil
	case r.at == 0 && errors.Is(err, io.EOF):
		return r.corrupt(0, "file is empty (the disk may have been full)")
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return r.corrupt(r.at, "unexpected end of file")
	default:
		return r.readError(err)
	}
}

func (r *Reader) corrupt(offset int64, reason string) error {
	return &persist.CorruptionError{File: r.name, Offset: offset, Reason: reason}
}

func (r *Reader) readError(err error) error {
	return fmt.Errorf("snapshot: cannot read %s at offset %d: %w", r.name, r.at, err)
}
