package cache

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// This file defines the format of a saved cache:
//
//	file    magic, version (1 byte), block with the header, blocks with entries, empty block
//	block   length (4), checksum (4), payload, checksum (4)
//	header  time saved, description of the types
//	entry   access count, end of the TTL, end of the stale period, end of the idle time, key, value
//
// Lengths and checksums of blocks are little-endian. A checksum is the CRC-32C of all lengths and payloads up to that
// point, so it also detects missing and reordered blocks. Other numbers are uvarints, times are in Unix milliseconds,
// and a key, value or description is preceded by its length. Entries are sorted by their value to the eviction policy,
// the most valuable first.

const (
	fileMagic   = "RESIDECACHE"
	fileVersion = 1
	blockSize   = 64 << 10 // a block ends after the entry that reaches this size
	maxBlock    = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A formatError describes input that is not a saved cache of the right types.
type formatError string

func (e formatError) Error() string { return string(e) }
func (e formatError) Unwrap() error { return ErrDecode }

const (
	errNotSaved  formatError = "the input is not a saved cache"
	errVersion   formatError = "the input was saved in a newer format"
	errTruncated formatError = "the input is truncated"
	errCorrupt   formatError = "the input is corrupt"
)

// A record is a saved entry.
type record struct {
	count                             int64
	freshUntil, staleUntil, idleUntil int64
	key, value                        []byte
}

func (r *record) append(b []byte) []byte {
	for _, n := range [...]int64{r.count, r.freshUntil, r.staleUntil, r.idleUntil} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return appendField(appendField(b, r.key), r.value)
}

func appendField(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// A parser reads the fields of a payload.
type parser struct {
	rest   []byte
	failed bool
}

func (p *parser) number() int64 {
	n, size := binary.Uvarint(p.rest)
	if size <= 0 {
		p.failed = true
		return 0
	}
	p.rest = p.rest[size:]
	return int64(n)
}

func (p *parser) field() (b []byte) {
	n := p.number()
	if n < 0 || n > int64(len(p.rest)) {
		p.failed = true
		return nil
	}
	b, p.rest = p.rest[:n:n], p.rest[n:]
	return b
}

func (p *parser) record() record {
	var r record
	r.count = p.number()
	r.freshUntil = p.number()
	r.staleUntil = p.number()
	r.idleUntil = p.number()
	r.key = p.field()
	r.value = p.field()
	return r
}

type blockWriter struct {
	w   io.Writer
	sum uint32
	buf []byte // precedes the next block
}

func newBlockWriter(w io.Writer) *blockWriter {
	return &blockWriter{w: w, buf: append([]byte(fileMagic), fileVersion)}
}

func (w *blockWriter) write(payload []byte) error {
	if len(payload) > maxBlock {
		return fmt.Errorf("an entry is larger than %d bytes", maxBlock)
	}
	for _, part := range [][]byte{binary.LittleEndian.AppendUint32(nil, uint32(len(payload))), payload} {
		w.sum = crc32.Update(w.sum, castagnoli, part)
		w.buf = binary.LittleEndian.AppendUint32(append(w.buf, part...), w.sum)
	}
	_, err := w.w.Write(w.buf)
	w.buf = w.buf[:0]
	return err
}

// A blockReader reads no further than the end of the saved cache.
type blockReader struct {
	r   io.Reader
	sum uint32
	buf bytes.Buffer
}

func (r *blockReader) readMagic() error {
	b, err := r.fill(int64(len(fileMagic)) + 1)
	switch {
	case !bytes.HasPrefix([]byte(fileMagic), b[:min(len(b), len(fileMagic))]):
		return errNotSaved
	case err == nil && b[len(fileMagic)] != fileVersion:
		return errVersion
	}
	return err
}

// fill reads n bytes, which are valid until the next call. The buffer grows only as data arrives.
func (r *blockReader) fill(n int64) ([]byte, error) {
	r.buf.Reset()
	_, err := io.CopyN(&r.buf, r.r, n)
	if errors.Is(err, io.EOF) {
		err = errTruncated
	}
	return r.buf.Bytes(), err
}

// checked reads n bytes and their checksum.
func (r *blockReader) checked(n int64) ([]byte, error) {
	b, err := r.fill(n + 4)
	if err != nil {
		return nil, err
	}
	r.sum = crc32.Update(r.sum, castagnoli, b[:n])
	if r.sum != binary.LittleEndian.Uint32(b[n:]) {
		return nil, errCorrupt
	}
	return b[:n], nil
}

// next returns the payload of the next block, which is valid until the next call.
func (r *blockReader) next() ([]byte, error) {
	b, err := r.checked(4)
	if err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(b)
	if n > maxBlock {
		return nil, errCorrupt
	}
	return r.checked(int64(n))
}
