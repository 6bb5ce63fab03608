package msgpack

import (
	"encoding/binary"
	"math"
	"math/bits"
	"reflect"
	"slices"
	"strconv"
	"time"
	"unsafe"
)

// These are the coders of scalar types. Each decodes nil as the zero value, so that a field can change from a
// pointer to a value.
type (
	boolean   struct{ scalar }
	integer   struct{ scalar }
	float     struct{ scalar }
	str       struct{ scalar }
	timeCoder struct{ scalar }
)

// scalar encodes all of them: an int in the shortest format, and the sized numbers at their full width.
type scalar struct{ typ reflect.Type }

func (scalar) encode(w *writer, v reflect.Value) error {
	w.buf = appendFast(w.buf, v.Kind(), unsafe.Pointer(v.UnsafeAddr()))
	return nil
}

func (c boolean) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	switch {
	case err != nil:
		return err
	case h.kind == Bool:
		v.SetBool(h.bits != 0)
	case h.kind != Nil:
		return mismatch(c.typ, h)
	}
	return nil
}

func (c integer) decode(r *reader, v reflect.Value) error {
	h, err := r.nextInteger()
	isNegative := h.kind == Int && int64(h.bits) < 0
	switch {
	case err != nil || h.kind == Nil:
		return err
	case h.kind != Int && h.kind != Uint:
		return mismatch(c.typ, h)
	case v.CanInt() && (isNegative || h.bits <= math.MaxInt64) && !v.OverflowInt(int64(h.bits)):
		v.SetInt(int64(h.bits))
	case v.CanUint() && isNegative:
		return typeError(c.typ, "cannot hold a negative number")
	case v.CanUint() && !v.OverflowUint(h.bits):
		v.SetUint(h.bits)
	default:
		return typeError(c.typ, "is too small for the encoded number")
	}
	return nil
}

func (c float) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	isSingle := v.Kind() == reflect.Float32
	if err != nil || h.kind == Nil {
		return err
	}
	f, ok := h.float()
	if !ok {
		return mismatch(c.typ, h)
	}
	v.SetFloat(f)
	switch isFloat := h.kind == Float32 || h.kind == Float64; {
	case v.OverflowFloat(f):
		return typeError(c.typ, "is too small for the encoded number")
	case !isFloat && v.Float() != f:
		return typeError(c.typ, "cannot represent the encoded integer exactly")
	case isSingle && h.kind == Float64 && !FitsSingle(f):
		return typeError(c.typ, "has fewer digits than the encoded number")
	}
	return nil
}

// FitsSingle reports whether a float32 equals f, or has the same decimal text, as it has for 0.1.
func FitsSingle(f float64) bool {
	rounded := float64(float32(f))
	return rounded == f || strconv.FormatFloat(rounded, 'g', -1, 32) == strconv.FormatFloat(f, 'g', -1, 64)
}

// nextInteger is like next, but converts a float with an integral value to an integer, because JSON does not
// distinguish the two.
func (r *reader) nextInteger() (head, error) {
	if from := r.at; from < len(r.buf) && r.buf[from] <= math.MaxInt8 { // the most common case
		r.at++
		return head{kind: Uint, bits: uint64(r.buf[from])}, nil
	}
	h, err := r.next()
	isFloat := h.kind == Float32 || h.kind == Float64
	if err != nil || !isFloat {
		return h, err
	}
	if f, _ := h.float(); f == math.Trunc(f) && -1<<63 <= f && f < 1<<63 {
		return head{kind: Int, bits: uint64(int64(f))}, nil
	}
	return h, nil
}

// float returns the number in h as a float64. ok is false if h is not a number or the conversion would be inexact.
func (h head) float() (f float64, ok bool) {
	switch h.kind {
	case Float32:
		return float64(math.Float32frombits(uint32(h.bits))), true
	case Float64:
		return math.Float64frombits(h.bits), true
	case Int:
		return float64(int64(h.bits)), exact(min(h.bits, -h.bits))
	case Uint:
		return float64(h.bits), exact(h.bits)
	}
	return 0, false
}

// exact reports whether a float64 can represent n exactly.
func exact(n uint64) bool { return bits.Len64(n)-bits.TrailingZeros64(n) <= 53 }

func (c str) decode(r *reader, v reflect.Value) error {
	b, err := r.octets(c.typ)
	if err == nil {
		v.SetString(r.copyText(b))
	}
	return err
}

func (w *writer) string(s string) error {
	if len(s) < 32 { // the common case saves a call
		w.buf = append(append(w.buf, codeFixedText|byte(len(s))), s...)
		return nil
	}
	w.text(s)
	return nil
}

func (r *reader) string() (string, error) {
	b, err := r.octets(reflect.TypeFor[string]())
	return r.copyText(b), err
}

// octets reads a str or bin value, or nil. The result aliases the input. t is the destination type, for error
// messages.
func (r *reader) octets(t reflect.Type) ([]byte, error) {
	if b, size := shortText(r.buf[r.at:]); size > 0 {
		r.at += size
		return slices.Clip(b), nil
	}
	h, err := r.next()
	switch {
	case err != nil:
		return nil, err
	case h.kind == Nil:
		return nil, nil
	case h.kind != String && h.kind != Bytes:
		return nil, mismatch(t, h)
	}
	return r.bytes(h), nil
}

// timeID is the extension type of timestamps, -1.
const timeID = 0xff

func (timeCoder) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	if err != nil || h.kind == Nil {
		return err
	}
	t, ok := r.time(h)
	if h.kind == String { // the field was a string
		ok = t.UnmarshalText(r.bytes(h)) == nil
	}
	if !ok {
		return mismatch(v.Type(), h)
	}
	*address[time.Time](v) = t.UTC()
	return nil
}

// time reads the 32-, 64- or 96-bit timestamp whose header is h. ok is false if the value is not a timestamp.
func (r *reader) time(h head) (t time.Time, ok bool) {
	if h.kind != Extension || h.id != -1 {
		return t, false
	}
	return timeOf(r.bytes(h))
}

// isShortestTime reports whether b, the 8 bytes of a timestamp, is what appendTime writes for it.
func isShortestTime(b []byte) bool {
	n := binary.BigEndian.Uint64(b)
	return n > math.MaxUint32 && n>>34 < uint64(time.Second)
}

func timeOf(b []byte) (t time.Time, ok bool) {
	switch len(b) {
	case 4:
		return time.Unix(int64(binary.BigEndian.Uint32(b)), 0).UTC(), true
	case 8:
		n := binary.BigEndian.Uint64(b)
		return time.Unix(int64(n&(1<<34-1)), int64(n>>34)).UTC(), true
	case 12:
		return time.Unix(int64(binary.BigEndian.Uint64(b[4:])), int64(binary.BigEndian.Uint32(b))).UTC(), true
	}
	return t, false
}
