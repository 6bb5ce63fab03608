package wire

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"unsafe"

	"github.com/residedb/reside/internal/wire/bufpool"
)

// Writer appends replies to Buf in the client's protocol.
type Writer struct {
	Buf   []byte
	Proto int // 2 or 3

	// Limit returns the size to which Buf may grow; nil means no limit. It is called only when a string does not
	// fit into Buf's capacity. A string that would exceed the limit is dropped: see Overflowed.
	//
	// A writer with a limit borrows the memory for long replies from package bufpool, until Release.
	Limit func() int

	loan       *loan // nil until the first long reply
	overflowed bool

	// See BeginReply.
	isRepeatable bool
	replyStart   int // offset in Buf
	measured     int // bytes of the reply that have been counted and dropped
}

// A loan records the buffers that a Writer has borrowed since its last Release. Outgrown buffers are not returned
// earlier, so that a slice of Buf stays valid while more is written, as it does with append.
type loan struct {
	own      []byte // Buf before the first buffer was borrowed
	borrowed [][]byte
}

// Release empties the buffer and returns borrowed memory, which invalidates all slices of Buf. The writer retains its
// own memory if that is at most keep bytes.
func (w *Writer) Release(keep int) {
	if l := w.loan; l != nil && len(l.borrowed) > 0 {
		w.Buf = l.end()
	}
	w.Reset()
	if cap(w.Buf) > keep {
		w.Buf = nil
	}
}

// end returns the borrowed buffers to the pool. Its result is the writer's own buffer.
func (l *loan) end() []byte {
	for _, b := range l.borrowed {
		bufpool.Put(b)
	}
	clear(l.borrowed)
	l.borrowed = l.borrowed[:0]
	own := l.own
	l.own = nil
	return own
}

// Reset empties the buffer but keeps its memory.
func (w *Writer) Reset() { w.Truncate(0) }

// Truncate drops all but the first n bytes.
func (w *Writer) Truncate(n int) {
	w.Buf = w.Buf[:n]
	w.overflowed = false
	w.isRepeatable = false
	w.measured = 0
}

// BeginReply starts a reply that the caller can write twice, and must end with EndReply. If the reply outgrows the
// pooled buffers, the writer only measures it, so that one that exceeds the limit is never built.
func (w *Writer) BeginReply() {
	w.isRepeatable = true
	w.replyStart = len(w.Buf)
}

// EndReply reports whether the caller must write the reply again, because it has only been measured and fits.
func (w *Writer) EndReply() (again bool) {
	w.isRepeatable = false
	return w.measured > 0 && w.reserveMeasured()
}

func (w *Writer) reserveMeasured() bool {
	size := w.measured + len(w.Buf) - w.replyStart
	w.measured = 0
	w.Buf = w.Buf[:w.replyStart]
	return !w.overflowed && w.Reserve(size)
}

// measure counts and drops the reply so far. It reports whether that has made room for a string of n bytes, and
// otherwise counts the string too.
func (w *Writer) measure(n int) (fits bool) {
	w.measured += len(w.Buf) - w.replyStart
	w.Buf = w.Buf[:w.replyStart]
	if w.overflowed || n > w.Limit()-len(w.Buf)-w.measured {
		w.overflowed = true
		w.measured = 1 // the sum could overflow an int
		return false
	}
	if n <= cap(w.Buf)-len(w.Buf)-framing {
		return true
	}
	var digits [20]byte
	w.measured += n + len(strconv.AppendInt(digits[:0], int64(n), 10)) + len("$\r\n\r\n")
	return false
}

// Overflowed reports whether a string was dropped for exceeding the writer's size limit since the last Reset or
// Truncate. The last reply is then malformed, and must not be sent.
func (w *Writer) Overflowed() bool { return w.overflowed }

// framing is an upper bound on the protocol bytes around a string. Keeping that many free ensures that append does
// not grow the buffer past the limit.
const framing = 32

// Reserve makes room for n more bytes, and reports whether they fit within the writer's size limit. If not, it
// marks the writer as overflowed.
func (w *Writer) Reserve(n int) bool { return n <= cap(w.Buf)-len(w.Buf)-framing || w.grow(n) }

// smallBuffer is the size up to which a buffer grows without a call of Limit.
const smallBuffer = 16 << 10

// batchBuffer is the size of the first buffer that a writer borrows. A batch of pipelined replies rarely outgrows it.
const batchBuffer = 128 << 10

// grow grows the buffer for a string of n bytes. It reports false, and marks the writer as overflowed, if that
// would exceed the limit. It also reports false for a string that is only measured.
func (w *Writer) grow(n int) bool {
	if w.Limit == nil || n <= smallBuffer-len(w.Buf) {
		return true
	}
	isLong := n > bufpool.MaxSize/2-(len(w.Buf)-w.replyStart) // doubling would exceed MaxSize
	if w.isRepeatable && (isLong || w.measured > 0 || w.overflowed) {
		return w.measure(n)
	}
	if w.overflowed {
		return false
	}
	limit := w.Limit()
	if n > limit-len(w.Buf) {
		w.overflowed = true
		return false
	}
	size := max(len(w.Buf)+n+2*framing, 2*min(cap(w.Buf), limit/2), batchBuffer)
	if size > limit/4*3 {
		size = limit + 2*framing // one more step would copy everything for little gain
	}
	next := w.borrow(size)
	if cap(next)-2*framing > limit { // Reserve checks only the capacity
		next = next[: 0 : limit+2*framing]
	}
	w.Buf = append(next, w.Buf...)
	return true
}

// borrow returns an empty buffer for at least size bytes, and records it for Release.
func (w *Writer) borrow(size int) []byte {
	b := bufpool.Get(size)
	if cap(b) > bufpool.MaxSize {
		return b // a loan would keep it alive after it is outgrown
	}
	if w.loan == nil {
		w.loan = new(loan)
	}
	l := w.loan
	if len(l.borrowed) == 0 {
		l.own = w.Buf
	}
	l.borrowed = append(l.borrowed, b)
	return b
}

// Len returns the number of bytes in the buffer.
func (w *Writer) Len() int { return len(w.Buf) }

func (w *Writer) crlf() { w.Buf = append(w.Buf, '\r', '\n') }

func (w *Writer) header(mark byte, n int64) {
	if 0 <= n && n < 10 {
		w.Buf = append(w.Buf, mark, byte('0'+n), '\r', '\n')
		return
	}
	w.Buf = append(strconv.AppendInt(append(w.Buf, mark), n, 10), '\r', '\n')
}

// SimpleString writes a status reply.
func (w *Writer) SimpleString(s string) {
	if !w.Reserve(len(s)) {
		return
	}
	w.Buf = append(w.Buf, '+')
	w.Buf = append(w.Buf, s...)
	w.crlf()
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// Error writes an error reply. text begins with the error code. Trailing line breaks are removed, and others are
// replaced with spaces.
func (w *Writer) Error(text string) {
	if strings.ContainsAny(text, "\r\n") {
		text = oneLine.Replace(strings.TrimRight(text, "\r\n"))
	}
	w.Buf = append(w.Buf, '-')
	w.Buf = append(w.Buf, text...)
	w.crlf()
}

// Int writes an integer.
func (w *Writer) Int(n int64) { w.header(':', n) }

// Bulk writes b as a bulk string.
func (w *Writer) Bulk(b []byte) {
	n := len(b)
	start := len(w.Buf)
	free := w.Buf[start:cap(w.Buf)]
	if n >= 100 || len(free) < n+framing {
		w.appendBulk(b)
		return
	}

	// Most strings are short and fit, so they need neither strconv nor append.
	head := len("$0\r\n")
	if n < 10 {
		*(*[4]byte)(free) = [4]byte{'$', '0' + byte(n), '\r', '\n'}
	} else {
		*(*[5]byte)(free) = [5]byte{'$', '0' + byte(n)/10, '0' + byte(n)%10, '\r', '\n'}
		head++
	}
	*(*[2]byte)(free[head+n:]) = [2]byte{'\r', '\n'}
	w.Buf = w.Buf[:start+head+n+2]
	copy(free[head:], b)
}

// appendBulk implements Bulk for a string of any length.
func (w *Writer) appendBulk(b []byte) {
	if !w.Reserve(len(b)) {
		return
	}
	w.header('$', int64(len(b)))
	w.Buf = append(w.Buf, b...)
	w.crlf()
}

// BulkString writes s as a bulk string.
func (w *Writer) BulkString(s string) { w.Bulk(unsafe.Slice(unsafe.StringData(s), len(s))) }

// BulkInt writes n in decimal as a bulk string.
func (w *Writer) BulkInt(n int64) {
	var digits [20]byte
	w.Bulk(strconv.AppendInt(digits[:0], n, 10))
}

// Null writes a null; in RESP2, a null bulk string.
func (w *Writer) Null() { w.null("$-1\r\n") }

// NullArray writes a null; in RESP2, a null array.
func (w *Writer) NullArray() { w.null("*-1\r\n") }

func (w *Writer) null(resp2 string) {
	if w.Proto >= 3 {
		resp2 = "_\r\n"
	}
	w.Buf = append(w.Buf, resp2...)
}

// Array begins an array of n values.
func (w *Writer) Array(n int) { w.header('*', int64(n)) }

// Map begins a map of n pairs; in RESP2 an array of 2n values.
func (w *Writer) Map(n int) {
	if w.Proto >= 3 {
		w.header('%', int64(n))
		return
	}
	w.header('*', int64(2*n))
}

// Attribute begins a map of n pairs that describe the following reply. It is valid only in RESP3.
func (w *Writer) Attribute(n int) { w.header('|', int64(n)) }

// Set begins a set of n values; in RESP2 an array.
func (w *Writer) Set(n int) { w.aggregate('~', n) }

// Push begins a push message of n values; in RESP2 an array.
func (w *Writer) Push(n int) { w.aggregate('>', n) }

func (w *Writer) aggregate(mark byte, n int) {
	if w.Proto < 3 {
		mark = '*'
	}
	w.header(mark, int64(n))
}

// Double writes a floating-point number; in RESP2 as a string.
func (w *Writer) Double(f float64) {
	var text [32]byte
	w.DoubleText(AppendDouble(text[:0], f))
}

// DoubleText is like Double, for a number that is already formatted.
func (w *Writer) DoubleText(text []byte) {
	if w.Proto < 3 {
		w.Bulk(text)
		return
	}
	w.Buf = append(w.Buf, ',')
	w.Buf = append(w.Buf, text...)
	w.crlf()
}

// Bool writes a boolean; in RESP2, the integer 1 or 0.
func (w *Writer) Bool(v bool) {
	s := "#f\r\n"
	if v {
		s = "#t\r\n"
	}
	if w.Proto < 3 {
		s = ":0\r\n"
		if v {
			s = ":1\r\n"
		}
	}
	w.Buf = append(w.Buf, s...)
}

// BigNumber writes an integer of any size; in RESP2 as a string.
func (w *Writer) BigNumber(digits string) {
	if w.Proto < 3 {
		w.BulkString(digits)
		return
	}
	w.Buf = append(w.Buf, '(')
	w.Buf = append(w.Buf, digits...)
	w.crlf()
}

// Verbatim writes text with a three-letter format; in RESP2 as a string.
func (w *Writer) Verbatim(format, text string) {
	if w.Proto < 3 {
		w.BulkString(text)
		return
	}
	w.header('=', int64(len(text)+4))
	w.Buf = append(w.Buf, format...)
	w.Buf = append(w.Buf, ':')
	w.Buf = append(w.Buf, text...)
	w.crlf()
}

// Raw appends b, which must already be encoded as RESP.
func (w *Writer) Raw(b []byte) { w.Buf = append(w.Buf, b...) }

// AppendDouble appends f as Redis 7.2 formats doubles: a whole number up to 2^62 as its exact integer, any other
// number as the shortest text that round-trips, and "inf", "-inf" or "nan".
func AppendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case f == 0:
		if math.Signbit(f) {
			return append(dst, "-0"...)
		}
		return append(dst, '0')
	}
	if f == math.Trunc(f) && math.Abs(f) <= 1<<62 {
		return strconv.AppendInt(dst, int64(f), 10)
	}
	return appendShortest(dst, f)
}

// appendShortest appends the shortest representation of f in the format of Redis's fpconv: plain decimal if that
// needs few padding zeros, and d.ddde+x otherwise.
func appendShortest(dst []byte, f float64) []byte {
	// Most numbers have a moderate magnitude or few decimals. They are plain, and need to be formatted only once.
	// The caller has handled the integers in this range, so the text has a decimal point.
	if abs := math.Abs(f); 1e-3 <= abs && abs < 1<<52 {
		plain := strconv.AppendFloat(dst, f, 'f', -1, 64)
		decimals := len(plain) - 1 - bytes.LastIndexByte(plain, '.')
		if abs < 1e4 || decimals < 7 {
			return plain
		}
	}

	var buf [32]byte
	sci := strconv.AppendFloat(buf[:0], f, 'e', -1, 64)
	at := bytes.IndexByte(sci, 'e')
	exp, _ := strconv.Atoi(string(sci[at+1:]))
	digits := at - bytes.Count(sci[:at], []byte{'-'}) - bytes.Count(sci[:at], []byte{'.'})
	last := exp - digits + 1 // the power of ten of the last digit
	magnitude := max(exp, -exp)
	fixedPoint := magnitude < digits+7
	if last < 0 {
		fixedPoint = last > -7 || magnitude < 4
	}
	if fixedPoint {
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	dst = append(dst, sci[:at+1]...)
	if exp >= 0 {
		dst = append(dst, '+')
	}
	return strconv.AppendInt(dst, int64(exp), 10)
}
