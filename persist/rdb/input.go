package rdb

import (
	"errors"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

// inputSize is how much is read at once. Room for more is made when so many bytes have
// come.
const inputSize = 256 << 10

// input is what is read: a window over a stream, with a checksum of what has left it.
//
//	      ┌───────────┬────────────────┬───────────┐
//	buf   │ read      │ to be read     │ free      │
//	      └───────────┴────────────────┴───────────┘
//	      base        pos              end
//
// The first error stays. After it every number is 0 and every slice empty, so callers may
// look for it once in a while.
type input struct {
	src       io.Reader // nil if buf is all there is
	name      string    // for errors
	maxString uint64    // bytes of a string
	buf       []byte
	pos       int
	end       int
	base      int64 // the offset of buf[0]

	sum    uint64
	summed int // buf up to here is in sum
	err    error

	about    func() string // what is being read, for errors
	number   [20]byte      // an integer as text
	unpacked []byte        // a string that was packed
}

// newBytesInput is an input of bytes that are all there. Slices of it stay what they are.
func newBytesInput(b []byte, name string) input {
	return input{buf: b, end: len(b), name: name, maxString: effect.MaxString}
}

// offset is where the next byte is.
func (in *input) offset() int64 { return in.base + int64(in.pos) }

// ensure makes sure that n more bytes are in the window.
func (in *input) ensure(n int) bool {
	for in.end-in.pos < n {
		if in.err != nil {
			return false
		}
		in.fill(n)
	}
	return in.err == nil
}

// fill reads some more, for whoever needs n bytes.
func (in *input) fill(n int) {
	if in.src == nil {
		in.corrupt("unexpected end of file")
		return
	}
	in.digest()
	if in.pos > 0 {
		copy(in.buf, in.buf[in.pos:in.end])
		in.base += int64(in.pos)
		in.end -= in.pos
		in.pos, in.summed = 0, 0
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
			return // an error comes again
		case errors.Is(err, io.EOF):
			in.corrupt("unexpected end of file")
			return
		case err != nil:
			in.fail(fmt.Errorf("rdb: cannot read %s at offset %d: %w", in.name, in.offset(), err))
			return
		}
	}
	in.fail(io.ErrNoProgress)
}

// digest adds to the checksum what was read.
func (in *input) digest() {
	in.sum = crcUpdate(in.sum, in.buf[in.summed:in.pos])
	in.summed = in.pos
}

// atEnd reports whether nothing follows.
func (in *input) atEnd() bool {
	if in.err != nil || in.pos < in.end {
		return false
	}
	if in.src == nil {
		return true
	}
	at := in.offset()
	in.fill(1)
	var d *persist.CorruptionError
	if errors.As(in.err, &d) && d.Offset == at {
		in.err = nil
		return true
	}
	return false
}

// expectEnd fails if something follows but what some keep with a file: the 40 hexadecimal
// digits by which a server that sends a file without its length marks the end, and zeros
// that fill the last page.
func (in *input) expectEnd() {
	const digits = 40
	at, mark := in.offset(), 0
	for ; mark < digits && in.next(isHexDigit); mark++ {
	}
	for in.next(isZero) {
	}
	switch {
	case in.next(isCommand):
		in.corruptAt(at, "commands follow the RDB data: this is an append-only file (AOF)")
	case in.err == nil && (mark%digits != 0 || !in.atEnd()):
		in.corruptAt(at, "unexpected data after the end of the RDB file")
	}
}

// next takes a byte if there is one that is as it should be.
func (in *input) next(is func(c byte) bool) bool {
	if in.atEnd() || in.err != nil || !is(in.buf[in.pos]) {
		return false
	}
	in.pos++
	return true
}

func isZero(c byte) bool     { return c == 0 }
func isCommand(c byte) bool  { return c == '*' }
func isHexDigit(c byte) bool { return c >= '0' && c <= '9' || c >= 'a' && c <= 'f' }

// take returns the next n bytes, which are borrowed until the next call.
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

// tooLong refuses a string of n bytes, which takes so many in the file. It passes over them:
// if they are not there, the length may be damaged.
func (in *input) tooLong(n, taken uint64) {
	if in.err != nil {
		return
	}
	err := fmt.Errorf("rdb: %s has a string of %d bytes at offset %d%s: %w", in.name, n, in.offset(), in.errorContext(), effect.ErrTooLong)
	if in.skip(taken); in.err != nil {
		err = fmt.Errorf("%w; or its length is corrupt: %w", err, in.err)
	}
	in.err = err
}

// skip leaves n bytes out.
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

// fail keeps the first error.
func (in *input) fail(err error) {
	if in.err == nil {
		in.err = err
	}
}

// corrupt fails at the next byte.
func (in *input) corrupt(reason string) { in.corruptAt(in.offset(), reason) }

func (in *input) corruptAt(offset int64, reason string) {
	in.fail(&persist.CorruptionError{File: in.name, Offset: offset, Reason: reason + in.errorContext()})
}

// errorContext says what is being read.
func (in *input) errorContext() string {
	if in.about == nil {
		return ""
	}
	return in.about()
}
