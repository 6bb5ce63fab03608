package rdbfile

import (
	"errors"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

// inputSize is the initial size of the read buffer. The buffer grows only when data has filled it.
const inputSize = 256 << 10

// input is a sliding window over a stream. It maintains a checksum of the consumed bytes.
//
//	      ┌───────────┬────────────────┬───────────┐
//	buf   │ read      │ to be read     │ free      │
//	      └───────────┴────────────────┴───────────┘
//	      base        pos              end
//
// The first error is sticky. After it, reads return zero or an empty slice, so callers need to check for errors
// only occasionally.
type input struct {
	src       io.Reader // nil if buf holds the entire input
	name      string    // for errors
	maxString uint64    // maximum string length
	buf       []byte
	pos       int
	end       int
	base      int64 // the offset of buf[0]

	sum    uint64
	summed int // buf[:summed] is included in sum
	err    error

	unknown     bool // err reports that unknownByte is neither a value type nor an opcode
	unknownByte byte

	about    func() string // describes the current key, for errors
	number   [20]byte      // scratch buffer for formatting integers
	unpacked []byte        // last decompressed string

	templates map[uint64]template // by ID
	expanded  uint64              // bytes that expand has allowed
}

// newBytesInput returns an input that reads from b. name is used in errors. Slices returned by input.take alias b
// and remain valid.
func newBytesInput(b []byte, name string) input {
	return input{buf: b, end: len(b), name: name, maxString: effect.MaxString}
}

// offset returns the stream offset of the next byte.
func (in *input) offset() int64 { return in.base + int64(in.pos) }

// maxExpansion is the number of bytes that templates and bitmaps may produce for each byte of the input.
const maxExpansion = 1024

// expand reports whether a template or a bitmap may produce n more bytes. Without a limit, a few kilobytes could
// describe more data than fits in memory. Any input may produce one string of the maximum length.
func (in *input) expand(n uint64) bool {
	if in.expanded+n > in.maxString+maxExpansion*uint64(in.offset()) {
		return false
	}
	in.expanded += n
	return true
}

// ensure reads until at least n unread bytes are buffered, and reports whether it succeeded.
func (in *input) ensure(n int) bool {
	for in.end-in.pos < n {
		if in.err != nil {
			return false
		}
		in.fill(n)
	}
	return in.err == nil
}

// fill reads more data into the buffer. If the buffer is full, fill first enlarges it, to at most double its size;
// n is the number of bytes that the caller needs in all. A failure is recorded in in.err, and the end of the input
// counts as corruption.
func (in *input) fill(n int) {
	if in.src == nil {
		in.corrupt("unexpected end of file: it ends in the middle of an item")
		return
	}
	in.digest()
	if in.pos > 0 {
		copy(in.buf, in.buf[in.pos:in.end])
		in.base += int64(in.pos)
		in.end -= in.pos
		in.pos = 0
		in.summed = 0
	}
	if in.end == len(in.buf) {
		in.buf = append(make([]byte, 0, min(max(2*in.end, inputSize), max(n, inputSize))), in.buf...)
		in.buf = in.buf[:cap(in.buf)]
	}
	for range 100 {
		m, err := in.src.Read(in.buf[in.end:])
		in.end += m
		switch {
		case m > 0:
			return // the next Read will return any error again
		case errors.Is(err, io.EOF):
			in.corrupt("unexpected end of file: it ends in the middle of an item")
			return
		case err != nil:
			in.fail(fmt.Errorf("rdb: cannot read %s at offset %d: %w", in.name, in.offset(), err))
			return
		}
	}
	in.fail(io.ErrNoProgress)
}

// digest updates the checksum with the bytes consumed since the last call.
func (in *input) digest() {
	in.sum = crcUpdate(in.sum, in.buf[in.summed:in.pos])
	in.summed = in.pos
}

// atEnd reports whether the input is exhausted. It returns false after an error.
func (in *input) atEnd() bool {
	if in.err != nil || in.pos < in.end {
		return false
	}
	if in.src == nil {
		return true
	}
	at := in.offset()
	in.fill(1)
	d, corrupt := in.err.(*persist.CorruptionError) //nolint:errorlint // an error that wraps one is the stream's
	if corrupt && d.Offset == at {
		in.err = nil
		return true
	}
	return false
}

// expectEnd records an error if data follows the end of the RDB file. It allows the 40-hex-digit EOF marker of
// diskless replication, zeros that pad the last page, and white space, which shells and editors append.
func (in *input) expectEnd() {
	const digits = 40
	at := in.offset()
	mark := 0
	for ; mark < digits && in.next(isHexDigit); mark++ {
	}
	for in.next(isPadding) {
	}
	switch {
	case in.next(isCommand):
		in.corruptAt(at, "commands follow the RDB data: this is an append-only file (AOF)")
	case in.err == nil && (mark%digits != 0 || !in.atEnd()):
		in.corruptAt(at, "unexpected data after the end of the RDB file")
	}
}

// next consumes the next byte if it satisfies the predicate, and reports whether it did.
func (in *input) next(is func(c byte) bool) bool {
	if in.atEnd() || in.err != nil || !is(in.buf[in.pos]) {
		return false
	}
	in.pos++
	return true
}

func isPadding(c byte) bool  { return c == 0 || c == ' ' || c == '\t' || c == '\r' || c == '\n' }
func isCommand(c byte) bool  { return c == '*' || c == '#' } // or an annotation
func isHexDigit(c byte) bool { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') }

// take consumes and returns the next n bytes, or nil on error. The result is valid until the next read.
func (in *input) take(n uint64) []byte {
	if n > in.maxString {
		in.tooLong(n, n)
	}
	if in.err != nil || !in.ensure(int(n)) {
		return nil
	}
	b := in.buf[in.pos : in.pos+int(n)]
	in.pos += int(n)
	return b
}

// tooLong records ErrTooLong for a string of n bytes that occupies storedSize bytes in the file, and skips those
// bytes. If skipping fails, for example because the file is shorter, the error also says that the declared length
// may be corrupt.
func (in *input) tooLong(n, storedSize uint64) {
	if in.err != nil {
		return
	}
	err := fmt.Errorf("rdb: %s has a string of %d bytes at offset %d%s: %w", in.name, n, in.offset(), in.errorContext(), effect.ErrTooLong)
	in.skip(storedSize)
	if in.err != nil {
		err = fmt.Errorf("%w; the declared length may be corrupt, because skipping the string also failed: %w", err, in.err)
	}
	in.err = err
}

// skip discards the next n bytes.
func (in *input) skip(n uint64) {
	for n > 0 && in.ensure(1) {
		m := min(n, uint64(in.end-in.pos))
		in.pos += int(m)
		n -= m
	}
}

func (in *input) byte() byte {
	if !in.ensure(1) {
		return 0
	}
	c := in.buf[in.pos]
	in.pos++
	return c
}

// fail records err unless an error is already recorded.
func (in *input) fail(err error) {
	if in.err == nil {
		in.err = err
	}
}

// corrupt records a corruption error at the current offset.
func (in *input) corrupt(reason string) { in.corruptAt(in.offset(), reason) }

func (in *input) corruptAt(offset int64, reason string) {
	in.fail(&persist.CorruptionError{File: in.name, Offset: offset, Reason: reason + in.errorContext()})
}

// unknownType records a corruption error for b, the byte just read, which is neither a value type nor an opcode.
func (in *input) unknownType(b byte) {
	in.unknown = in.err == nil
	in.unknownByte = b
	in.corruptAt(in.offset()-1, fmt.Sprintf("unknown value type %d", b))
}

// errorContext returns an error message suffix that names the key being read, or "".
func (in *input) errorContext() string {
	if in.about == nil {
		return ""
	}
	return in.about()
}
