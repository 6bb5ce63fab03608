package msgpack

import (
	"io"
	"reflect"

	"github.com/vmihailenco/msgpack/v5"
)

// maxDepth is how many lists, maps, structs and pointers may stand one in another. Each
// costs stack.
const maxDepth = 20_000

// What a value may take in memory beyond its bytes: types can be large, and their zero
// values short.
const (
	freeMemory = 16 << 20
	perByte    = 64
)

// reader reads one value.
type reader struct {
	kit       *state
	b         []byte
	at        int
	depth     int
	dec       *msgpack.Decoder
	delegated bool // dec has read some of it
	shared    bool // b is a copy, of which methods may have kept something

	elements     int64 // how many lists and maps have said to have, all together
	budget       int64 // how many bytes of memory may still be made
	preallocated int64 // bytes of memory that were made on the word of lengths
	checked      bool  // all lengths are true
}

func (r *reader) reset() {
	if len(r.b) > maxRetainedBytes {
		r.dec = nil // it has buffers, too
	}
	*r = reader{kit: r.kit, dec: r.dec}
}

// read reads the whole of b into v.
func (r *reader) read(b []byte, c coder, v reflect.Value) error {
	r.b, r.budget = b, memoryBudget(len(b))
	if err := c.decode(r, v); err != nil {
		return err
	}
	if r.at < len(b) && !r.delegated {
		return &Error{why: "there are bytes behind the value"}
	}
	return nil
}

// enter goes one level deeper, leave back.
func (r *reader) enter() error {
	if r.depth++; r.depth > maxDepth {
		return &Error{why: "the value is nested too deep"}
	}
	return nil
}

func (r *reader) leave() { r.depth-- }

// peek is what comes next.
func (r *reader) peek() kind {
	if r.at == len(r.b) {
		return unknown
	}
	return kindOf(r.b[r.at])
}

// null reads nil, if that is next.
func (r *reader) null() bool {
	if r.peek() != null {
		return false
	}
	r.at++
	return true
}

// bytes reads what stands behind the head of a text, bytes or an extension.
func (r *reader) bytes(h head) []byte {
	end := r.at + int(h.n)
	b := r.b[r.at:end:end]
	r.at = end
	return b
}

// memoryBudget is how much memory a value of so many bytes may take.
func memoryBudget(bytes int) int64 { return freeMemory + perByte*int64(bytes) }

// charge counts memory for n values of a type.
func (r *reader) charge(n uint64, t reflect.Type) error {
	size := max(int64(t.Size()), 1)
	if int64(n) > r.budget/size {
		return tooLarge(t)
	}
	r.budget -= int64(n) * size
	return r.checkPrealloc(int64(n) * size)
}

// enterFor is enter before room is made for n texts or interfaces.
func (r *reader) enterFor(n int) error {
	if err := r.checkPrealloc(int64(n) * nameSize); err != nil {
		return err
	}
	return r.enter()
}

// checkPrealloc is asked before memory is made for elements that are not read yet. Once that is more than twice the input,
// which is rare, all of the input is passed first.
func (r *reader) checkPrealloc(memory int64) error {
	const little = 256
	if r.preallocated += memory; r.checked || r.preallocated <= little+2*int64(len(r.b)) {
		return nil
	}
	r.checked = true
	return (&reader{b: r.b}).skipRest()
}

func (r *reader) skipRest() error {
	for r.at < len(r.b) {
		if err := r.skip(); err != nil {
			return err
		}
	}
	return nil
}

func tooLarge(t reflect.Type) error {
	return typeError(t, "takes too much memory for so few bytes")
}

// skip passes a value.
func (r *reader) skip() error {
	h, err := r.next()
	if err != nil {
		return err
	}
	switch h.kind {
	case text, octets, extension:
		r.at += int(h.n)
		return nil
	case dict:
		h.n *= 2
	case list:
	default:
		return nil
	}
	if err := r.enter(); err != nil {
		return err
	}
	for range h.n {
		if err := r.skip(); err != nil {
			return err
		}
	}
	r.leave()
	return nil
}

// decoder lends the rest to msgpack, once all of it has been passed: it believes
// lengths, and nests without an end.
func (r *reader) decoder() (*msgpack.Decoder, error) {
	if r.delegated {
		return r.dec, nil
	}
	at, elements := r.at, r.elements
	if err := r.skipRest(); err != nil {
		return nil, err
	}
	r.at, r.elements, r.delegated = at, elements, true
	if r.dec == nil {
		r.dec = msgpack.NewDecoder(r)
	}
	r.dec.Reset(r)
	return r.dec, nil
}

func (r *reader) Read(p []byte) (int, error) {
	if r.at == len(r.b) {
		return 0, io.EOF
	}
	n := copy(p, r.b[r.at:])
	r.at += n
	return n, nil
}

func (r *reader) ReadByte() (byte, error) {
	if r.at == len(r.b) {
		return 0, io.EOF
	}
	r.at++
	return r.b[r.at-1], nil
}

func (r *reader) UnreadByte() error {
	r.at--
	return nil
}
