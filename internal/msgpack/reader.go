package msgpack

import (
	"encoding/json"
	"io"
	"math/bits"
	"reflect"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/ds/short"
)

// maxDepth is the maximum nesting depth of arrays, maps, structs and pointers. It bounds stack use.
const maxDepth = 20_000

// A decoded value may use freeMemory bytes plus perByte bytes per byte of input. The limit is needed because the
// zero value of a large type has a short encoding.
const (
	freeMemory = 16 << 20
	perByte    = 64
)

// reader decodes one value.
type reader struct {
	kit       *state
	isUsed    bool // it must be reset
	buf       []byte
	at        int
	depth     int
	dec       *msgpack.Decoder
	delegated bool // dec has consumed part of the input
	shared    bool // buf is a copy, which unmarshal methods may have retained

	accepted map[FieldName]bool // the stored fields that a struct may lack
	skipped  bool               // a struct has lacked one of the stored fields
	probing  bool               // the result is discarded, so the names of fields need no check
	rewrites bool               // the result will replace the input, so a struct may skip no unknown field

	keepsWidth bool // an integer in an interface gets a type that has the same encoding

	text short.Arena // the memory of the decoded strings

	elements     int64 // sum of the declared lengths of all arrays and maps
	budget       int64 // bytes that may still be allocated
	preallocated int64 // bytes allocated on the basis of declared lengths
	checked      bool  // all declared lengths have been validated
}

func (r *reader) reset() {
	if len(r.buf) > maxRetainedBytes {
		r.dec = nil // it has buffers too
	}
	*r = reader{kit: r.kit, dec: r.dec}
}

// read decodes b into v with the coder c. Trailing bytes are an error, unless part of b was decoded by
// vmihailenco/msgpack.
func (r *reader) read(b []byte, c coder, v reflect.Value) error {
	r.isUsed = true
	r.buf = b
	r.budget = memoryBudget(len(b))
	if err := c.decode(r, v); err != nil {
		return explainInput(b, err)
	}
	if r.at < len(b) && !r.delegated {
		return explainInput(b, &Error{msg: "unexpected data after the MessagePack value"})
	}
	return nil
}

// explainInput returns err, the result of decoding b, or a more helpful error if b is JSON.
func explainInput(b []byte, err error) error {
	switch {
	case len(b) <= 1 || !json.Valid(b): // a single digit is valid MessagePack too
		return err
	case b[0] == '-' || ('0' <= b[0] && b[0] <= '9'):
		return &Error{msg: "the value is a number in text, not MessagePack; read it as a number, or with the codec types.JSON"}
	}
	return &Error{msg: "the value is JSON, not MessagePack; read it with the codec types.JSON"}
}

// enter increments the nesting depth and returns an error if it exceeds maxDepth. leave decrements it.
func (r *reader) enter() error {
	r.depth++
	if r.depth > maxDepth {
		return &Error{msg: "encoded value is nested too deeply"}
	}
	return nil
}

func (r *reader) leave() { r.depth-- }

// peek returns the kind of the next value without consuming it, or unknown at the end of the input.
func (r *reader) peek() Kind {
	if r.at == len(r.buf) {
		return unknown
	}
	return kindOf(r.buf[r.at])
}

// null consumes the next value if it is nil, and reports whether it did.
func (r *reader) null() bool {
	if r.peek() != Nil {
		return false
	}
	r.at++
	return true
}

// bytes consumes and returns the payload of the str, bin or ext value whose header is h. The result aliases the
// input.
func (r *reader) bytes(h head) []byte {
	end := r.at + int(h.bits)
	b := r.buf[r.at:end:end]
	r.at = end
	return b
}

// copyText returns a copy of b, the bytes that have just been consumed.
func (r *reader) copyText(b []byte) string { return r.text.String(b, len(b)+len(r.buf)-r.at) }

// memoryBudget returns the number of bytes that decoding an input of the given size may allocate.
func memoryBudget(bytes int) int64 { return freeMemory + perByte*int64(bytes) }

// charge deducts n values of type t from the memory budget, and returns an error if they exceed it.
func (r *reader) charge(n uint64, t reflect.Type) error {
	size := max(int64(t.Size()), 1)
	if high, low := bits.Mul64(n, uint64(size)); high != 0 || low > uint64(r.budget) {
		return tooLarge(t)
	}
	r.budget -= int64(n) * size
	return r.checkPrealloc(int64(n) * size)
}

// enterFor begins decoding an array or map for which the caller is about to allocate n strings or interface values.
// It returns an error if checkPrealloc rejects that allocation. Otherwise it increments the nesting depth, and
// returns an error if that exceeds maxDepth.
func (r *reader) enterFor(n int) error {
	if err := r.checkPrealloc(int64(n) * nameSize); err != nil {
		return err
	}
	return r.enter()
}

// checkPrealloc guards against forged lengths that would cause huge allocations. Call it before allocating space
// for elements that have not been read yet; memory is the size in bytes. Once such allocations total more than
// twice the size of the input, which is rare, it scans the entire input once, and returns an error unless all
// declared elements are really present.
func (r *reader) checkPrealloc(memory int64) error {
	const little = 256
	r.preallocated += memory
	if r.checked || r.preallocated <= little+2*int64(len(r.buf)) {
		return nil
	}
	r.checked = true
	return (&reader{buf: r.buf}).skipRest()
}

func (r *reader) skipRest() error {
	for r.at < len(r.buf) {
		if err := r.skip(); err != nil {
			return err
		}
	}
	return nil
}

func tooLarge(t reflect.Type) error {
	return typeError(t, "needs too much memory relative to its encoded size")
}

// skip validates and consumes the next value without decoding it.
func (r *reader) skip() error {
	h, err := r.next()
	if err != nil {
		return err
	}
	switch h.kind {
	case String, Bytes, Extension:
		r.at += int(h.bits)
		return nil
	case Map:
		h.bits *= 2
	case Array:
	default:
		return nil
	}
	if err := r.enter(); err != nil {
		return err
	}
	for range h.bits {
		if err := r.skip(); err != nil {
			return err
		}
	}
	r.leave()
	return nil
}

// decoder returns a vmihailenco/msgpack decoder for the remaining input. It validates that input first, because the
// library trusts declared lengths and has no depth limit.
func (r *reader) decoder() (*msgpack.Decoder, error) {
	if r.delegated {
		return r.dec, nil
	}
	at := r.at
	elements := r.elements
	if err := r.skipRest(); err != nil {
		return nil, err
	}
	r.at = at
	r.elements = elements
	r.delegated = true
	if r.dec == nil {
		r.dec = msgpack.NewDecoder(r)
	}
	r.dec.Reset(r)
	return r.dec, nil
}

func (r *reader) Read(p []byte) (int, error) {
	if r.at == len(r.buf) {
		return 0, io.EOF
	}
	n := copy(p, r.buf[r.at:])
	r.at += n
	return n, nil
}

func (r *reader) ReadByte() (byte, error) {
	if r.at == len(r.buf) {
		return 0, io.EOF
	}
	r.at++
	return r.buf[r.at-1], nil
}

func (r *reader) UnreadByte() error {
	r.at--
	return nil
}
