package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/internal/wire/bufpool"
	"github.com/residedb/reside/persist"
)

// blockSize is the number of bytes read from a segment at a time.
const blockSize = 256 << 10

// block is a portion of a segment and the records decoded from it. The records' effects alias bytes.
type block struct {
	bytes   []byte
	records []persist.Record
	extents []extent // locations of the records, if the reader's wantExtents is set
}

// extent is a byte range in a file.
type extent struct{ offset, size int64 }

// reader reads the records of a segment, block by block.
type reader struct {
	coder
	file        file
	name        string
	head        header
	size        int64  // file size at open
	offset      int64  // offset of the next record
	skip        int64  // records up to this position are not returned
	limit       int64  // reading stops after this position
	why         string // why the data at offset is not a valid record
	carry       []byte // bytes already read from offset onward
	wantExtents bool   // fill in block.extents
	tip         extent // location of the last record's effects
}

// openReader opens a segment and reads its header.
func openReader(from files, name fileName) (r *reader, err error) {
	f, err := from.open(name.String())
	if err != nil {
		return nil, err
	}
	r = &reader{file: f, name: name.String(), limit: math.MaxInt64}
	if r.head, err = readHeader(f, name); err == nil {
		r.size, err = f.Size()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r.coder = newCoder(r.head)
	r.offset = headerSize
	return r, nil
}

// close closes the segment file.
func (r *reader) close() error { return r.file.Close() }

// read fills blk with the next records. more is false at the end of the file, at r.limit, or at an invalid record, in
// which case r.why gives the reason.
func (r *reader) read(blk *block) (more bool, err error) {
	blk.records = blk.records[:0]
	blk.extents = blk.extents[:0]
	if r.last >= r.limit {
		return false, nil
	}
	if err := r.fetch(blk, blockSize); err != nil {
		return false, err
	}

	at := 0
	for {
		n := r.parse(blk.bytes[at:])
		if n > len(blk.bytes)-at && at == 0 {
			if err := r.fetchLarge(blk, n); err != nil {
				return false, err
			}
			n = r.parse(blk.bytes)
		}
		switch {
		case n == 0:
			return false, nil
		case n > len(blk.bytes)-at:
			r.carry = append(r.carry[:0], blk.bytes[at:]...)
			return true, nil
		}
		r.take(blk, at, n)
		at += n
		if r.why != "" || r.last >= r.limit {
			return false, nil
		}
	}
}

// fetch fills b.bytes with up to size bytes of the file, starting at r.offset.
func (r *reader) fetch(b *block, size int) error {
	size = int(min(int64(size), r.size-r.offset))
	if cap(b.bytes) < size || cap(b.bytes) > max(4*blockSize, size) {
		b.bytes = bufpool.Make(size)
	}
	b.bytes = b.bytes[:size]
	n := copy(b.bytes, r.carry)
	r.carry = r.carry[:0]
	return readFull(r.file, b.bytes[n:], r.offset+int64(n))
}

// fetchLarge loads a single record of size bytes, which is larger than a block, into b. It verifies the checksum
// first, so that a corrupt length cannot cause a large allocation.
func (r *reader) fetchLarge(b *block, size int) error {
	sum, err := r.sumAt(r.offset, int64(size), b.bytes)
	switch {
	case err != nil:
		return err
	case sum:
		return r.fetch(b, size)
	}
	r.bad("record checksum mismatch")
	b.bytes = b.bytes[:0]
	return nil
}

// sumAt reports whether the record of the given size at offset has a valid checksum. It uses scratch as a read
// buffer.
func (r *reader) sumAt(offset, size int64, scratch []byte) (bool, error) {
	var sum uint64
	digest := xxhash.New()
	for at := int64(0); at < size; {
		b := scratch[:min(int64(len(scratch)), size-at)]
		if err := readFull(r.file, b, offset+at); err != nil {
			return false, err
		}
		at += int64(len(b))
		if at == int64(len(b)) {
			sum = binary.LittleEndian.Uint64(b)
			b = b[8:]
		}
		_, _ = digest.Write(b) // never fails
	}
	return sum == digest.Sum64()^r.salt, nil
}

// parse returns the size of the record at the start of b, or 0 at the end of the file or an invalid record. A
// result greater than len(b) means that more data must be read.
func (r *reader) parse(b []byte) int {
	left := r.size - r.offset
	switch {
	case left == 0 || r.why != "":
		return 0
	case left < headSize+minBody:
		return r.bad("record is truncated")
	case len(b) < headSize:
		return headSize
	}
	n, ok := parseLength(b, r.salt, left)
	switch {
	case !ok:
		return r.bad("record length is invalid")
	case n <= int64(len(b)) && !r.checksumOK(b[:n]):
		return r.bad("record checksum mismatch")
	}
	return int(n)
}

// take decodes the n-byte record at b.bytes[at:] and adds it to b.records. It omits records at or before position
// r.skip, and markers that only state that earlier records were synced. It sets r.why if the record is invalid.
func (r *reader) take(b *block, at, n int) {
	rec := persist.Record{Position: -1}
	r.why = r.next(b.bytes[at:at+n:at+n], &rec)
	if r.why != "" {
		return
	}
	if rec.Position >= 0 {
		effects := int64(len(rec.Effects))
		r.tip = extent{r.offset + int64(n) - effects, effects}
	}
	if rec.Position > r.skip {
		b.records = append(b.records, rec)
		if r.wantExtents {
			b.extents = append(b.extents, extent{r.offset, int64(n)})
		}
	}
	r.offset += int64(n)
}

// bad stores in r.why the given reason that the next record is invalid, and returns 0.
func (r *reader) bad(why string) int {
	r.why = why
	return 0
}

// corrupt returns a corruption error with the given reason at the current offset. If r.why already says why the
// next record is invalid, the error includes that too.
func (r *reader) corrupt(why string) *persist.CorruptionError {
	if r.why != "" {
		why = fmt.Sprintf("%s, and %s", r.why, why)
	}
	return &persist.CorruptionError{File: r.name, Offset: r.offset, Reason: why}
}
