package msgpack

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

const (
	// maxRetainedBytes is the maximum size of a buffer that is retained for the next call.
	maxRetainedBytes = 64 << 10
	// cycleCheckDepth is the nesting depth beyond which the encoder checks for cycles.
	cycleCheckDepth = 100
)

// writer encodes one value.
type writer struct {
	kit     *state
	entries []entry  // stack of the entries of the maps being encoded
	names   []string // stack of the keys of the string-keyed maps being encoded
	spare   []byte
	enc     *msgpack.Encoder
	output
}

// output is the part of a writer that starts at zero for each value.
type output struct {
	buf       []byte
	path      map[visitKey]bool // the enclosing values deeper than cycleCheckDepth
	mode      Mode
	isUsed    bool // the writer must be reset
	delegated bool // enc has written part of the output
	shared    bool // a marshal method has received a pointer into the value
	refers    bool // strings are interned, so map entries must not be reordered
	depth     int
	from      int   // offset of the value in buf
	limit     int   // maximum encoded size
	memory    int64 // the total that reader.charge will count
	untyped   int   // number of enclosing interfaces; if positive, the value is decoded without its type
	partial   int   // number of enclosing fields with the tag reside:"exported"
}

// visitKey identifies a pointer, map or slice for cycle detection.
type visitKey struct {
	typ    reflect.Type
	at     uintptr
	length int
}

// append appends the encoding of the top-level value v to dst.
func (w *writer) append(dst []byte, root *root, v reflect.Value, mode Mode) ([]byte, error) {
	w.isUsed = true
	if err := root.check(mode); err != nil {
		return dst, err
	}
	w.mode = mode
	w.buf = dst
	w.from = len(dst)
	w.limit = maxLength
	if err := root.coder.encode(w, v); err != nil {
		return dst, err
	}
	if w.memory > memoryBudget(len(w.buf)-len(dst)) {
		return dst, tooLarge(v.Type())
	}
	return w.buf, nil
}

func (w *writer) reset() {
	if cap(w.entries) > maxRetainedBytes/entrySize {
		w.entries = nil
	}
	if cap(w.spare) > maxRetainedBytes {
		w.spare = nil
	}
	if cap(w.names) > maxRetainedBytes/nameSize {
		w.names = nil
	}
	w.entries = w.entries[:0]
	w.names = w.names[:0]
	w.output = output{}
}

// checksLosses reports whether a value that would be stored only in part is an error.
func (w *writer) checksLosses() bool { return w.mode < Lookup && w.partial == 0 }

// enter increments the nesting depth before v is encoded, and leave decrements it. enter returns an error if the
// output is too long, the nesting is too deep, or v is part of a cycle.
func (w *writer) enter(v reflect.Value) error {
	if err := w.checkLength(); err != nil {
		return err
	}
	w.depth++
	if w.depth <= cycleCheckDepth {
		return nil
	}
	if w.depth > maxDepth {
		return typeError(v.Type(), "is nested too deeply")
	}
	if p, ok := visitKeyOf(v); ok {
		if w.path[p] {
			return typeError(v.Type(), `contains itself; omit the field that points back with the tag msgpack:"-"`)
		}
		if w.path == nil {
			w.path = map[visitKey]bool{}
		}
		w.path[p] = true
	}
	return nil
}

// charge adds n values of type t to the memory that decoding the output will need, by the same rule as
// reader.charge. Append uses the total to reject a value that would exceed the decoder's memory budget.
func (w *writer) charge(n int, t reflect.Type) { w.memory += int64(n) * max(int64(t.Size()), 1) }

// checkLength returns ErrTooLong if the output exceeds the limit. This stops a value with many shared pointers from
// expanding without bound.
func (w *writer) checkLength() error {
	if len(w.buf)-w.from > w.limit {
		return ErrTooLong
	}
	return nil
}

func (w *writer) leave(v reflect.Value) {
	w.depth--
	if w.depth < cycleCheckDepth {
		return
	}
	if p, ok := visitKeyOf(v); ok {
		delete(w.path, p)
	}
}

func visitKeyOf(v reflect.Value) (p visitKey, ok bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Map:
		return visitKey{typ: v.Type(), at: v.Pointer()}, true
	case reflect.Slice:
		return visitKey{v.Type(), v.Pointer(), v.Len()}, v.Len() > 0
	}
	return p, false
}

// encoder returns a vmihailenco/msgpack encoder that writes to w.
func (w *writer) encoder() *msgpack.Encoder {
	if w.enc == nil {
		w.enc = msgpack.NewEncoder(w)
	}
	if !w.delegated {
		w.enc.Reset(w)
		w.enc.SetSortMapKeys(true)
		w.delegated = true
	}
	return w.enc
}

func (w *writer) Write(p []byte) (int, error) {
	w.buf = append(w.buf, p...)
	return len(p), nil
}

func (w *writer) WriteByte(c byte) error {
	w.buf = append(w.buf, c)
	return nil
}

func (w *writer) null() { w.buf = append(w.buf, codeNil) }

func (w *writer) truth(v bool) {
	if v {
		w.buf = append(w.buf, codeTrue)
	} else {
		w.buf = append(w.buf, codeFalse)
	}
}

// appendWord appends the format code c followed by the low width bytes of n in big-endian order.
func appendWord(b []byte, c byte, n uint64, width int) []byte {
	b = append(b, c)
	for width--; width >= 0; width-- {
		b = append(b, byte(n>>(8*width&63)))
	}
	return b
}

// appendUnsigned appends n in the shortest format.
func appendUnsigned(b []byte, n uint64) []byte {
	switch {
	case n <= math.MaxInt8:
		return append(b, byte(n))
	case n <= math.MaxUint8:
		return appendWord(b, codeUint8, n, 1)
	case n <= math.MaxUint16:
		return appendWord(b, codeUint8+1, n, 2)
	case n <= math.MaxUint32:
		return appendWord(b, codeUint8+2, n, 4)
	}
	return appendWord(b, codeUint8+3, n, 8)
}

// appendSigned appends n in the shortest format.
func appendSigned(b []byte, n int64) []byte {
	switch {
	case n >= 0:
		return appendUnsigned(b, uint64(n))
	case n >= -32:
		return append(b, byte(n))
	case n >= math.MinInt8:
		return appendWord(b, codeInt8, uint64(n), 1)
	case n >= math.MinInt16:
		return appendWord(b, codeInt8+1, uint64(n), 2)
	case n >= math.MinInt32:
		return appendWord(b, codeInt8+2, uint64(n), 4)
	}
	return appendWord(b, codeInt8+3, uint64(n), 8)
}

// appendLong appends a header with the 16-bit or 32-bit length n. c is the format code of the 16-bit form.
func appendLong(b []byte, c byte, n int) []byte {
	if n <= math.MaxUint16 {
		return appendWord(b, c, uint64(n), 2)
	}
	return appendWord(b, c+1, uint64(n), 4)
}

func appendDict(b []byte, n int) []byte {
	if n < 16 {
		return append(b, codeFixedDict|byte(n))
	}
	return appendLong(b, codeDict16, n)
}

func appendList(b []byte, n int) []byte {
	if n < 16 {
		return append(b, codeFixedList|byte(n))
	}
	return appendLong(b, codeList16, n)
}

func appendText(b []byte, s string) []byte {
	switch {
	case len(s) < 32:
		b = append(b, codeFixedText|byte(len(s)))
	case len(s) <= math.MaxUint8:
		b = append(b, codeText8, byte(len(s)))
	default:
		b = appendLong(b, codeText8+1, len(s))
	}
	return append(b, s...)
}

func (w *writer) word(c byte, n uint64, width int) { w.buf = appendWord(w.buf, c, n, width) }
func (w *writer) unsigned(n uint64)                { w.buf = appendUnsigned(w.buf, n) }
func (w *writer) signed(n int64)                   { w.buf = appendSigned(w.buf, n) }
func (w *writer) double(f float64)                 { w.word(codeFloat+1, math.Float64bits(f), 8) }
func (w *writer) dict(n int)                       { w.buf = appendDict(w.buf, n) }
func (w *writer) text(s string)                    { w.buf = appendText(w.buf, s) }
func (w *writer) list(n int)                       { w.buf = appendList(w.buf, n) }

func (w *writer) octets(b []byte) {
	if b == nil {
		w.null()
		return
	}
	if len(b) <= math.MaxUint8 {
		w.buf = append(w.buf, codeOctets8, byte(len(b)))
	} else {
		w.buf = appendLong(w.buf, codeOctets8+1, len(b))
	}
	w.buf = append(w.buf, b...)
}

// appendTime appends t as a timestamp extension of 4, 8 or 12 bytes.
func appendTime(b []byte, t time.Time) []byte {
	sec := uint64(t.Unix())
	nsec := uint64(t.Nanosecond())
	switch {
	case sec>>34 != 0:
		b = append(b, codeExt8, 12, timeID)
		b = binary.BigEndian.AppendUint32(b, uint32(nsec))
		return binary.BigEndian.AppendUint64(b, sec)
	case nsec == 0 && sec <= math.MaxUint32:
		b = append(b, codeFixedExt4, timeID)
		return binary.BigEndian.AppendUint32(b, uint32(sec))
	}
	b = append(b, codeFixedExt8, timeID)
	return binary.BigEndian.AppendUint64(b, nsec<<34|sec)
}
