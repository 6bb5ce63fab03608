package msgpack

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

const (
	// maxRetainedBytes is the most memory that is kept for the next call.
	maxRetainedBytes = 64 << 10
	// cycleCheckDepth is how deep a value is nested before anybody asks whether it contains itself.
	cycleCheckDepth = 100
)

// writer writes one value.
type writer struct {
	kit       *state
	b         []byte
	depth     int
	path      map[visitKey]bool // where the value is, as far as it is deep
	entries   []entry           // of the maps that are being written
	names     []string          // the same, of maps that have names for keys
	spare     []byte
	enc       *msgpack.Encoder
	delegated bool  // enc has written some of it
	refers    bool  // to texts that were written before, so that nothing may change its place
	from      int   // where the value begins
	limit     int   // how long it may become
	memory    int64 // that reader.charge will count
	untyped   int   // how many interfaces are around what is written: it is read without its type
}

// visitKey is a pointer, map or slice in memory.
type visitKey struct {
	t  reflect.Type
	at uintptr
	n  int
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
	*w = writer{kit: w.kit, entries: w.entries[:0], names: w.names[:0], spare: w.spare[:0], enc: w.enc}
}

// enter goes one level deeper, into a value that may be a pointer, map or slice, and leave
// back.
func (w *writer) enter(v reflect.Value) error {
	if err := w.checkLength(); err != nil {
		return err
	}
	if w.depth++; w.depth <= cycleCheckDepth {
		return nil
	}
	if w.depth > maxDepth {
		return typeError(v.Type(), "is nested too deep")
	}
	if p, ok := visitKeyOf(v); ok {
		if w.path[p] {
			return typeError(v.Type(), "contains itself")
		}
		if w.path == nil {
			w.path = map[visitKey]bool{}
		}
		w.path[p] = true
	}
	return nil
}

// charge counts memory as reader.charge does when the value is read.
func (w *writer) charge(n int, t reflect.Type) { w.memory += int64(n) * max(int64(t.Size()), 1) }

// checkLength sees to it that a value ends: it may have the same pointer again and again.
func (w *writer) checkLength() error {
	if len(w.b)-w.from > w.limit {
		return ErrTooLong
	}
	return nil
}

func (w *writer) leave(v reflect.Value) {
	if w.depth--; w.depth < cycleCheckDepth {
		return
	}
	if p, ok := visitKeyOf(v); ok {
		delete(w.path, p)
	}
}

func visitKeyOf(v reflect.Value) (p visitKey, ok bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Map:
		return visitKey{t: v.Type(), at: v.Pointer()}, true
	case reflect.Slice:
		return visitKey{v.Type(), v.Pointer(), v.Len()}, v.Len() > 0
	}
	return p, false
}

// encoder lends the writer to msgpack.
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
	w.b = append(w.b, p...)
	return len(p), nil
}

func (w *writer) WriteByte(c byte) error {
	w.b = append(w.b, c)
	return nil
}

func (w *writer) null() { w.b = append(w.b, codeNil) }

func (w *writer) truth(v bool) {
	if v {
		w.b = append(w.b, codeTrue)
	} else {
		w.b = append(w.b, codeFalse)
	}
}

// word writes a first byte and the lowest bytes of a number.
func (w *writer) word(c byte, n uint64, width int) {
	w.b = append(w.b, c)
	for width--; width >= 0; width-- {
		w.b = append(w.b, byte(n>>(8*width)))
	}
}

// unsigned writes a number as short as it can be.
func (w *writer) unsigned(n uint64) {
	switch {
	case n <= math.MaxInt8:
		w.b = append(w.b, byte(n))
	case n <= math.MaxUint8:
		w.word(codeUint8, n, 1)
	case n <= math.MaxUint16:
		w.word(codeUint8+1, n, 2)
	case n <= math.MaxUint32:
		w.word(codeUint8+2, n, 4)
	default:
		w.word(codeUint8+3, n, 8)
	}
}

// signed writes a number as short as it can be.
func (w *writer) signed(n int64) {
	switch {
	case n >= 0:
		w.unsigned(uint64(n))
	case n >= -32:
		w.b = append(w.b, byte(n))
	case n >= math.MinInt8:
		w.word(codeInt8, uint64(n), 1)
	case n >= math.MinInt16:
		w.word(codeInt8+1, uint64(n), 2)
	case n >= math.MinInt32:
		w.word(codeInt8+2, uint64(n), 4)
	default:
		w.word(codeInt8+3, uint64(n), 8)
	}
}

func (w *writer) single(f float32) { w.word(codeFloat, uint64(math.Float32bits(f)), 4) }
func (w *writer) double(f float64) { w.word(codeFloat+1, math.Float64bits(f), 8) }

// long writes the head of what has more elements or bytes than a head of one byte, or a
// length of one, can tell. c is the form for 16 bits.
func (w *writer) long(c byte, n int) {
	if n <= math.MaxUint16 {
		w.word(c, uint64(n), 2)
	} else {
		w.word(c+1, uint64(n), 4)
	}
}

func (w *writer) list(n int) {
	if n < 16 {
		w.b = append(w.b, codeFixedList|byte(n))
	} else {
		w.long(codeList16, n)
	}
}

func (w *writer) dict(n int) {
	if n < 16 {
		w.b = append(w.b, codeFixedDict|byte(n))
	} else {
		w.long(codeDict16, n)
	}
}

func (w *writer) text(s string) {
	switch {
	case len(s) < 32:
		w.b = append(w.b, codeFixedText|byte(len(s)))
	case len(s) <= math.MaxUint8:
		w.word(codeText8, uint64(len(s)), 1)
	default:
		w.long(codeText8+1, len(s))
	}
	w.b = append(w.b, s...)
}

func (w *writer) octets(b []byte) {
	if b == nil {
		w.null()
		return
	}
	if len(b) <= math.MaxUint8 {
		w.word(codeOctets8, uint64(len(b)), 1)
	} else {
		w.long(codeOctets8+1, len(b))
	}
	w.b = append(w.b, b...)
}

// time writes seconds since 1970 and nanoseconds in 4, 8 or 12 bytes.
func (w *writer) time(t time.Time) {
	sec, nsec := uint64(t.Unix()), uint64(t.Nanosecond())
	switch {
	case sec>>34 != 0:
		w.b = append(w.b, codeExt8, 12, timeID)
		w.b = binary.BigEndian.AppendUint32(w.b, uint32(nsec))
		w.b = binary.BigEndian.AppendUint64(w.b, sec)
	case nsec == 0 && sec <= math.MaxUint32:
		w.b = append(w.b, codeFixedExt+2, timeID)
		w.b = binary.BigEndian.AppendUint32(w.b, uint32(sec))
	default:
		w.b = append(w.b, codeFixedExt+3, timeID)
		w.b = binary.BigEndian.AppendUint64(w.b, nsec<<34|sec)
	}
}
