package backup

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"

	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
)

const (
	// maxBatchBytes is the uncompressed size at which a batch takes no more records.
	maxBatchBytes = 16 << 20
	// blockSize is the size of the pieces that are compressed separately.
	blockSize = 256 << 10
	// maxBodyBytes is the size of the largest body without a large record.
	maxBodyBytes = maxBatchBytes + 2*blockSize
)

// A batch builds the body of an entry from consecutive records.
type batch struct {
	body     bytes.Buffer
	stream   *s2.Writer // writes to body
	block    []byte     // encoded records that stream has yet to receive
	size     int        // bytes that stream has received
	position int64      // of the last record, or 0
	clock    int64      // of the last record
	maxClock int64      // of all records
	previous int64      // the clock of the entry before
}

// reset prepares b for the records after an entry with the given clock. It overwrites the last body, unless release has
// been called.
func (b *batch) reset(previous int64) {
	*b = batch{body: b.body, stream: b.stream, block: b.block[:0], previous: previous}
	b.body.Reset()
	if b.stream == nil {
		b.stream = s2.NewWriter(nil, s2.WriterConcurrency(1), s2.WriterBlockSize(blockSize))
	}
	b.stream.Reset(&b.body)
}

// add adds records to b, and reports whether b has room for more.
func (b *batch) add(records []persist.Record) bool {
	for i := range records {
		r := &records[i]

		// The first record after the clock was set back gets an entry of its own, so that readers see both times.
		isSetBack := r.Clock < max(b.previous, b.maxClock)-clockTolerance
		hasSetBack := b.maxClock < b.previous-clockTolerance
		if b.position != 0 && (isSetBack || hasSetBack) {
			b.flush()
			return false
		}

		b.block = binary.AppendUvarint(b.block, uint64(len(r.Effects)))
		b.block = binary.AppendVarint(b.block, r.Clock-b.clock)
		b.position = r.Position
		b.clock = r.Clock
		b.maxClock = max(b.maxClock, r.Clock)

		// A large record is compressed in place.
		if len(r.Effects) < blockSize {
			b.block = append(b.block, r.Effects...)
			continue
		}
		b.flush()
		b.write(r.Effects)
	}
	b.flush()
	return b.size < maxBatchBytes
}

func (b *batch) flush() {
	b.write(b.block)
	b.block = b.block[:0]
}

func (b *batch) write(p []byte) {
	if len(p) == 0 {
		return
	}

	// Doubling would end far above the limit, and copy a large record several times.
	if len(p) > maxBatchBytes/8 {
		b.body.Grow(len(p) + blockSize) // more than the headers of its blocks need
	} else if b.body.Len() > maxBatchBytes/8 {
		b.body.Grow(max(maxBodyBytes-b.body.Len(), 0))
	}
	_, _ = b.stream.Write(p) // a bytes.Buffer does not fail
	b.size += len(p)
}

// finish returns the body.
func (b *batch) finish() []byte {
	_ = b.stream.Close() // a bytes.Buffer does not fail
	return b.body.Bytes()
}

// release makes b drop the memory of its last body.
func (b *batch) release() { b.body = bytes.Buffer{} }

// A recordReader decodes the bodies of entries. The zero value is ready to use.
type recordReader struct {
	stream  *s2.Reader
	in      *bufio.Reader // reads stream
	effects []byte
}

// read calls apply for each record in body, which belongs to e. A record is valid only during the call.
func (d *recordReader) read(e *Entry, body []byte, apply func(persist.Record) error) error {
	if d.stream == nil {
		d.stream = s2.NewReader(nil, s2.ReaderMaxBlockSize(blockSize))
		d.in = bufio.NewReader(nil)
	}
	d.stream.Reset(bytes.NewReader(body))
	d.in.Reset(d.stream)

	r := persist.Record{Position: e.After}
	for r.Position < e.Position {
		if ok := d.next(&r); !ok {
			return corrupt(e.Name(), 0, "the records are invalid, or end before the entry's position")
		}
		if err := apply(r); err != nil {
			return err
		}
	}
	if _, err := d.in.ReadByte(); err != io.EOF {
		return corrupt(e.Name(), 0, "the records continue after the entry's position")
	}
	return nil
}

// next replaces *r with the record that follows it, and reports whether there is a valid one.
func (d *recordReader) next(r *persist.Record) bool {
	length, err := binary.ReadUvarint(d.in)
	if err != nil || length > wal.MaxRecord {
		return false
	}
	elapsed, err := binary.ReadVarint(d.in)
	if err != nil {
		return false
	}

	// The buffer grows with the data, so that a false length causes no large allocation.
	d.effects = d.effects[:0]
	for len(d.effects) < int(length) {
		from := len(d.effects)
		n := min(int(length)-from, max(from, blockSize))
		d.effects = slices.Grow(d.effects, n)[:from+n]
		if _, err := io.ReadFull(d.in, d.effects[from:]); err != nil {
			return false
		}
	}
	*r = persist.Record{Position: r.Position + 1, Clock: r.Clock + elapsed, Effects: d.effects}
	return true
}
