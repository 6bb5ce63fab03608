package wire

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/wire/bufpool"
)

// Limits bound what a client may send. The zero value means Redis's defaults.
type Limits struct {
	Bulk  int64 // bytes of one argument (proto-max-bulk-len); only RESTORE may exceed 512 MiB
	Query int64 // bytes of one command (client-query-buffer-limit)
	Auth  bool  // the client has not authenticated: few and small arguments only
}

// Redis's limits.
const (
	DefaultBulk       = 512 << 20
	DefaultQuery      = 1 << 30
	maxInline         = 64 << 10
	authArgs          = 10
	authBulk          = 16384
	minBuffer         = 4 << 10
	maxRetainedBuffer = 64 << 10 // a larger buffer is freed when it is nearly empty
	maxRetainedArgs   = 1 << 10  // a longer argument slice is freed after its command
)

// A ProtocolError describes input that is not valid RESP. The server sends it to the client and closes the
// connection.
type ProtocolError struct{ Text string }

// Error returns the text that Redis sends.
func (e *ProtocolError) Error() string { return "Protocol error: " + e.Text }

func protocolError(format string, args ...any) error {
	return &ProtocolError{fmt.Sprintf(format, args...)}
}

// ErrQueryLimit is returned when a command is larger than Limits.Query. Redis then closes the connection without a
// reply.
var ErrQueryLimit = errors.New("wire: command exceeds the query buffer limit")

// A Reader parses commands from a stream.
type Reader struct {
	Limits Limits

	src  io.Reader
	buf  []byte
	r, w int // unread bytes are buf[r:w]

	start int // offset of the command being read
	spans []span
	args  [][]byte
	words []byte // unquoted arguments of an inline command
	found int32  // size of the current group; see group.go
	at    int32  // commands of the group that Next has returned
	full  bool   // the last read filled the buffer, so more input is likely
	peak  int32  // size of the last large buffer, up to bufpool.MaxSize
}

// span is the location of an argument in buf, relative to the start of the command.
type span struct{ at, length int }

// NewReader returns a Reader that reads commands from src.
func NewReader(src io.Reader) *Reader { return &Reader{src: src} }

// Buffered returns the number of bytes that were received but not yet parsed.
func (r *Reader) Buffered() int { return r.w - r.r }

// Consumed returns the number of bytes parsed so far of the current or last command.
func (r *Reader) Consumed() int { return r.r - r.start }

// Size returns the capacity of the buffer in bytes.
func (r *Reader) Size() int { return cap(r.buf) }

// Next reads one command and returns its name and arguments, which are valid until the next call. It skips empty
// commands. The error is io.EOF at the end of the stream, and a *ProtocolError for invalid input.
func (r *Reader) Next() ([][]byte, error) {
	if r.at < r.found {
		return r.fromGroup(), nil
	}
	r.found = 0
	r.at = 0
	for {
		r.release()
		r.start = r.r
		r.spans = r.spans[:0]
		r.args = r.args[:0]
		if r.r == r.w {
			if err := r.fill(1); err != nil {
				return nil, err
			}
		}
		if r.findGroup() {
			return r.fromGroup(), nil
		}
		var err error
		if r.buf[r.r] == '*' {
			err = r.multibulk()
		} else {
			err = r.inline()
		}
		if err != nil {
			return nil, err
		}
		if len(r.args) > 0 {
			return r.args, nil
		}
	}
}

// Rewind makes Next start again with the command that it was parsing when the source returned an error.
func (r *Reader) Rewind() { r.r = r.start }

// ReadAhead blocks until more input arrives, and buffers it for Next. It invalidates the arguments that Next last
// returned. A blocked connection uses it to detect that the client has disconnected.
func (r *Reader) ReadAhead() error {
	r.start = r.r
	r.found = 0
	r.at = 0
	return r.fill(r.Buffered() + 1)
}

// release invalidates the arguments of the last command, and frees the extra memory that a large command needed.
func (r *Reader) release() {
	r.poison()
	if cap(r.args) > maxRetainedArgs {
		r.args = nil
		r.spans = nil
	}
	switch unread := r.buf[r.r:r.w]; {
	case cap(r.buf) > maxRetainedBuffer && len(unread) < maxRetainedBuffer/2:
		large := r.buf
		r.buf = append(make([]byte, 0, len(unread)), unread...) // len(buf) == cap(buf), as fill reads up to the capacity
		clear(r.args[:cap(r.args)])                             // the stale arguments would keep the old buffer alive
		bufpool.Put(large)
		r.peak = int32(min(cap(large), bufpool.MaxSize))
		r.r = 0
		r.w = len(unread)
	case len(unread) == 0:
		r.r = 0
		r.w = 0
	}
}

// poison overwrites the bytes of the last command in the invariants build, to expose any later use of them.
func (r *Reader) poison() {
	if invariants.Enabled {
		for i := min(r.start, r.r); i < r.r; i++ {
			r.buf[i] = 0xDD
		}
	}
}

// fill reads until at least n bytes are unread. The buffer grows only with the bytes that have arrived, in this command
// or an earlier one, and never just because of a length that the client declares.
func (r *Reader) fill(n int) error {
	for r.w-r.r < n {
		r.ensureSpace(n)
		space := r.buf[r.w:cap(r.buf)]
		m, err := r.src.Read(space)
		r.w += m
		r.full = m == len(space)
		if int64(r.w-r.start) > r.queryLimit() {
			return ErrQueryLimit
		}
		if m == 0 && err != nil {
			if err == io.EOF && r.w > r.start {
				return io.ErrUnexpectedEOF
			}
			return err
		}
	}
	return nil
}

// ensureSpace makes sure that the buffer has free space for a read. If little is left, it moves the current command
// to the front, or into a larger buffer if the command fills more than half. Copying is thus amortized O(1) per
// byte, however short the reads are. The buffer also grows, up to maxRetainedBuffer, when the last read filled it.
// The caller is waiting for n unread bytes.
func (r *Reader) ensureSpace(n int) {
	used := r.w - r.start
	size := cap(r.buf)
	switch {
	case r.full && size < maxRetainedBuffer:
		size *= 2
	case size-r.w >= minBuffer/2:
		return
	case used > size/2:
		// Doubling up to the end of a huge argument would allocate up to four times its size.
		more := used
		if missing := n - r.Buffered(); n > bufpool.MaxSize && missing > used/2 && missing/3 < used {
			more = missing + minBuffer
		}

		// One byte past the limit is enough to detect that it is exceeded.
		size = used + int(min(int64(more), max(r.queryLimit()-int64(used), 0)+minBuffer))
	}
	size = max(size, minBuffer)
	if size > cap(r.buf) {
		// A client that has sent one large command usually sends more. Growing in one step saves reads and copies.
		needed := min(r.Consumed()+n, int(r.peak))
		r.grow(max(size, needed))
	} else {
		copy(r.buf, r.buf[r.start:r.w])
	}
	r.r -= r.start
	r.w = used
	r.start = 0
	r.full = false
}

// grow replaces the buffer with one of at least size bytes, which begins with the current command.
func (r *Reader) grow(size int) {
	outgrown := r.buf
	if int64(size) < r.queryLimit()/2 {
		r.buf = bufpool.Get(size)
	} else {
		r.buf = make([]byte, size) // a pooled buffer might exceed the limit
	}
	r.buf = r.buf[:cap(r.buf)]
	copy(r.buf, outgrown[r.start:r.w])

	// During ReadAhead a command is still running. Its arguments must never show another client's input.
	if len(r.args) == 0 {
		clear(r.args[:cap(r.args)]) // stale arguments would keep the buffer alive after the pool has dropped it
		bufpool.Put(outgrown)
	}
}

func (r *Reader) queryLimit() int64 {
	if r.Limits.Query == 0 {
		return DefaultQuery
	}
	return r.Limits.Query
}

func (r *Reader) bulkLimit() int64 {
	if r.Limits.Bulk == 0 {
		return DefaultBulk
	}
	return min(r.Limits.Bulk, math.MaxInt/2) // buffer sizes must fit an int
}

// header reads a line such as "*3" or "$5" and returns its number. It returns a protocol error with the text
// tooLong if the line is too long, or bad if it has no valid number.
func (r *Reader) header(tooLong, bad string) (int64, error) {
	if n, ok := r.headerFast(); ok {
		return n, nil
	}
	b, err := r.line(tooLong)
	if err != nil {
		return 0, err
	}
	n, ok := parseInt(b[min(1, len(b)):])
	if !ok {
		return 0, protocolError("%s", bad)
	}
	return n, nil
}

// headerFast is the fast path of header. It parses a completely buffered header of a few plain digits, and reports
// false for anything else.
func (r *Reader) headerFast() (n int64, ok bool) {
	b := r.buf[r.r:r.w]
	for i := 1; i < min(len(b)-1, 10); i++ {
		c := b[i] - '0'
		if b[i] == '\r' && i > 1 && (i == 2 || b[1] != '0') {
			r.r += i + 2
			return n, true
		}
		if c > 9 {
			return 0, false
		}
		n = n*10 + int64(c)
	}
	return 0, false
}

// line reads a line and returns it without its CRLF. If the line is too long, it returns a protocol error with the
// text tooLong. As in Redis, a CRLF does not end a line that contains a NUL byte, so line keeps reading until such
// a line is too long.
func (r *Reader) line(tooLong string) ([]byte, error) {
	for {
		b := r.buf[r.r:r.w]
		i := bytes.IndexByte(b, '\r')
		if i >= 0 && i+1 < len(b) && bytes.IndexByte(b[:i], 0) < 0 {
			r.r += i + 2
			return b[:i], nil
		}
		if len(b) > maxInline {
			return nil, protocolError("%s", tooLong)
		}
		if err := r.fill(len(b) + 1); err != nil {
			return nil, err
		}
	}
}

func (r *Reader) multibulk() error {
	n, err := r.header("too big mbulk count string", "invalid multibulk length")
	switch {
	case err != nil:
		return err
	case n > math.MaxInt32:
		return protocolError("invalid multibulk length")
	case n > authArgs && r.Limits.Auth:
		return protocolError("unauthenticated multibulk length")
	}
	for ; n > 0; n-- {
		if err := r.bulk(); err != nil {
			return err
		}
	}
	r.args = slices.Grow(r.args, len(r.spans))
	for _, s := range r.spans {
		at := r.start + s.at
		r.args = append(r.args, r.buf[at:at+s.length:at+s.length])
	}
	return nil
}

func (r *Reader) bulk() error {
	if r.r == r.w || r.buf[r.r] != '$' {
		if err := r.checkBulkPrefix(); err != nil {
			return err
		}
	}
	n, err := r.header("too big bulk count string", "invalid bulk length")
	switch {
	case err != nil:
		return err
	case n < 0 || n > r.bulkLimit():
		return protocolError("invalid bulk length")
	case n > authBulk && r.Limits.Auth:
		return protocolError("unauthenticated bulk length")
	case n > DefaultBulk && !r.isRestore():
		return protocolError("invalid bulk length: a string, key or element cannot exceed 512 MiB")
	}
	if end := int(n) + 2; r.w-r.r < end {
		if err := r.fill(end); err != nil {
			return err
		}
	}
	r.spans = append(r.spans, span{r.r - r.start, int(n)})
	r.r += int(n) + 2
	return nil
}

// isRestore reports whether the command being read is RESTORE or RESTORE-ASKING.
func (r *Reader) isRestore() bool {
	if len(r.spans) == 0 {
		return false
	}
	at := r.start + r.spans[0].at
	name := r.buf[at : at+r.spans[0].length]
	return bytes.EqualFold(name, []byte("restore")) || bytes.EqualFold(name, []byte("restore-asking"))
}

// checkBulkPrefix returns a protocol error unless the next line begins with '$'. It consumes nothing on success.
// Like Redis, it waits for the complete line before it fails.
func (r *Reader) checkBulkPrefix() error {
	at := r.r - r.start
	b, err := r.line("too big bulk count string")
	switch {
	case err != nil:
		return err
	case len(b) == 0:
		return protocolError("expected '$', got '\r'")
	case b[0] != '$':
		return protocolError("expected '$', got '%s'", b[:1])
	}
	r.r = r.start + at
	return nil
}

// inline reads an inline command: one line of space-separated arguments. As in Redis, a line ending after a NUL
// byte is not recognized.
func (r *Reader) inline() error {
	searched := 0
	for {
		b := r.buf[r.r:r.w]
		i := bytes.IndexByte(b[searched:], '\n')
		if i >= 0 && bytes.IndexByte(b[:searched+i], 0) < 0 {
			r.r += searched + i + 1
			return r.split(bytes.TrimSuffix(b[:searched+i], []byte{'\r'}))
		}
		if i < 0 {
			searched = len(b)
		}
		if len(b) > maxInline {
			return protocolError("too big inline request")
		}
		if err := r.fill(len(b) + 1); err != nil {
			return err
		}
	}
}

func (r *Reader) split(line []byte) error {
	var ok bool
	if r.args, r.words, ok = splitargs.Append(r.args, r.words[:0], line); !ok {
		return protocolError("unbalanced quotes in request")
	}
	return nil
}

// parseInt parses a decimal integer in the canonical form that Redis requires, without a plus sign or leading
// zeros.
func parseInt(b []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		return 0, false
	}
	digits := bytes.TrimPrefix(b, []byte{'-'})
	leadingZero := digits[0] == '0' && len(b) > 1
	if b[0] == '+' || leadingZero {
		return 0, false
	}
	return n, true
}
