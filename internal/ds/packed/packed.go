// Package packed stores a short sequence of byte strings in one pointer-free buffer. The sequence is the
// counterpart of Redis's listpack, and the basis of the compact encodings of all four collection types. The package
// also encodes and decodes real listpacks, for streams and RDB files.
//
//	[ . . . a p p l e f i g k i w i . . . . . . . 4 3 5 . . ]
//	        head                   tail           lengths
//
// Elements are stored contiguously. Their lengths are stored in reverse order at the end of the buffer, as in a
// slotted page. Each length takes one byte, or 4 bytes once any element is longer than 255 bytes. The overhead is
// thus one byte per element, and a search reads the lengths from one or two cache lines and touches only elements
// of the right length. A long sequence of keys also has a one-byte hash of each, and some offsets; see tags.go.
//
// Operations at both ends are O(1), because there can be free space on both sides of the elements and of the
// lengths. An edit in the middle moves the bytes after it, and indexing sums the preceding lengths, eight at a
// time. The buffer grows by an eighth at a time: with many small collections, doubling would waste more than it
// saves in copying.
//
// A listpack stores a length before and after each element. It needs no separate length array, but costs one more
// byte per element, and a search touches every element.
package packed

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
)

// Seq is a packed sequence of byte strings. The zero value is an empty sequence.
type Seq struct {
	first *byte  // start of the buffer
	size  uint32 // size of the buffer in bytes
	head  uint32 // offset of the first element
	tail  uint32 // offset just past the last element
	skip  uint32 // unused length slots before that of the first element
	count uint32
	wide  bool // each length takes 4 bytes

	shared   bool // copy-on-write: a reader shares the buffer, which must not be modified
	borrowed bool // the buffer belongs to a Buffer or a packed form; see Unpack

	perTag uint8 // the number of elements of an entry, 1 or 2, if the entries have tags, and otherwise 0; see tags.go
}

func (s *Seq) mem() []byte { return unsafe.Slice(s.first, s.size) }

// Len returns the number of elements.
func (s *Seq) Len() int { return int(s.count) }

// Data returns the total length of the elements in bytes.
func (s *Seq) Data() int { return int(s.tail - s.head) }

// Bytes returns the size of the buffer.
func (s *Seq) Bytes() int64 { return int64(s.size) }

// width returns the number of bytes that the sequence uses to store each element's length.
func (s *Seq) width() int {
	if s.wide {
		return 4
	}
	return 1
}

// used returns the number of bytes occupied by the elements and their lengths.
func (s *Seq) used() int { return s.Data() + int(s.count)*s.width() }

// SizeWith returns the number of bytes that the elements and their lengths would occupy after adding an element of
// n bytes.
func (s *Seq) SizeWith(n int) int {
	if n > math.MaxUint8 || s.wide {
		return s.Data() + n + 4*(s.Len()+1)
	}
	return s.used() + n + 1
}

// end returns the buffer offset just past the stored length of element i.
func (s *Seq) end(i int) int { return int(s.size) - (int(s.skip)+i)*s.width() }

// length returns the length of element i.
func (s *Seq) length(i int) int {
	mem := s.mem()
	end := s.end(i)
	if s.wide {
		return int(binary.LittleEndian.Uint32(mem[end-4:]))
	}
	return int(mem[end-1])
}

func (s *Seq) setLength(i, n int) {
	mem := s.mem()
	end := s.end(i)
	if s.wide {
		binary.LittleEndian.PutUint32(mem[end-4:], uint32(n))
	} else {
		mem[end-1] = byte(n)
	}
}

// sum returns the total length of the elements i to j-1.
func (s *Seq) sum(i, j int) (n int) {
	if s.wide {
		for ; i < j; i++ {
			n += s.length(i)
		}
		return n
	}
	return sumBytes(s.mem()[s.end(j):s.end(i)])
}

// sumBytes returns the sum of the bytes of b. It adds 8 bytes at a time into the four 16-bit lanes of a uint64 (SWAR).
func sumBytes(b []byte) (n int) {
	const batch = 256 // the sum of so many bytes fits in a lane
	for len(b) > batch {
		n += sumBytes(b[:batch])
		b = b[batch:]
	}
	if len(b) < 8 {
		for _, c := range b {
			n += int(c)
		}
		return n
	}

	// The first word has only the 1 to 8 bytes that precede a multiple of 8. A loop over them would be mispredicted.
	excess := -len(b) & 7
	all := binary.LittleEndian.Uint64(b) << (8 * excess)
	high := all >> 8 & lowBytes
	for end := len(b); end > 8; end -= 8 {
		word := binary.LittleEndian.Uint64(b[end-8 : end])
		all += word
		high += word >> 8 & lowBytes
	}
	return n + sumLanes(all, high)
}

// lowBytes selects the low byte of each 16-bit lane of a word.
const lowBytes = 0x00ff00ff00ff00ff

// sumLanes returns the sum of the bytes of some words. all is the sum of the words, and high that of the high bytes in
// each of their lanes.
func sumLanes(all, high uint64) int {
	// Subtracting the high bytes also removes their carries. The multiplication adds all lanes into the highest.
	lanes := all - high<<8 + high
	return int(lanes * 0x0001000100010001 >> 48)
}

// offset returns the buffer offset of element i. i may equal Len.
func (s *Seq) offset(i int) int {
	if s.hasSample(i) {
		return s.sampledOffset(i)
	}
	if i <= s.Len()/2 {
		return int(s.head) + s.sum(0, i)
	}
	return int(s.tail) - s.sum(i, s.Len())
}

// Front is like At(0), but faster.
func (s *Seq) Front() []byte {
	end := int(s.head) + s.length(0)
	return s.mem()[s.head:end:end]
}

// At returns element i. The result is valid until the sequence is modified.
func (s *Seq) At(i int) []byte {
	at := s.offset(i)
	end := at + s.length(i)
	return s.mem()[at:end:end]
}

// Each calls fn with the elements starting at index i, forward or backward. If fn returns false, Each stops and
// returns false. The elements alias the buffer.
func (s *Seq) Each(i int, forward bool, fn func(b []byte) bool) bool {
	if !forward {
		end := s.offset(i + 1)
		for ; i >= 0; i-- {
			at := end - s.length(i)
			if !fn(s.mem()[at:end:end]) {
				return false
			}
			end = at
		}
		return true
	}
	mem := s.mem()
	at := s.offset(i)
	if !s.wide { // the common case needs no computation to find a length
		lens := s.lens()
		for p := len(lens) - 1 - i; p >= 0; p-- {
			end := at + int(lens[p])
			if !fn(mem[at:end:end]) {
				return false
			}
			at = end
		}
		return true
	}
	for ; i < s.Len(); i++ {
		end := at + s.length(i)
		if !fn(mem[at:end:end]) {
			return false
		}
		at = end
	}
	return true
}

// Find calls fn with the index of each element that equals b, among the first n elements or, if forward is false, among
// the last n in reverse order. If fn returns false, Find stops and returns false.
func (s *Seq) Find(b []byte, n int, forward bool, fn func(i int) bool) bool {
	mem := s.mem()
	i := 0
	step := 1
	at := int(s.head)
	if !forward {
		i = s.Len() - 1
		step = -1
		at = int(s.tail)
	}
	for ; n > 0; n-- {
		length := s.length(i)
		start := min(at, at+step*length)
		if length == len(b) && string(mem[start:start+length]) == string(b) && !fn(i) {
			return false
		}
		at += step * length
		i += step
	}
	return true
}

// Index returns the index of the first element equal to b, or -1. O(n).
func (s *Seq) Index(b []byte) int {
	if s.wide || len(b) == 0 {
		return s.indexAny(b, 1)
	}
	if s.perTag == 1 {
		i, _ := s.findTagged(b)
		return i
	}
	mem := s.mem()
	at := int(s.head)
	last := b[len(b)-1]
	lens := s.lens()
	for p := len(lens) - 1; p >= 0; p-- {
		n := int(lens[p])
		if n == len(b) && mem[at+n-1] == last && mayEqual(mem[at:at+n], b) && string(mem[at:at+n]) == string(b) {
			return len(lens) - 1 - p
		}
		at += n
	}
	return -1
}

// mayEqual reports false if a and b, which have the same length, are long and differ at the start. It saves a call for
// each of many keys that end alike, as e-mail addresses do.
func mayEqual(a, b []byte) bool {
	return len(b) <= 16 || binary.LittleEndian.Uint64(a) == binary.LittleEndian.Uint64(b)
}

// Pair treats the sequence as key-value pairs. It returns the index of the key equal to b and the value that
// follows it, or -1 and nil. The value is valid until the sequence is modified, and may be overwritten in place.
// O(n).
func (s *Seq) Pair(b []byte) (i int, next []byte) {
	if s.wide || len(b) == 0 {
		i = s.indexAny(b, 2)
		if i < 0 {
			return i, nil
		}
		return i, s.At(i + 1)
	}
	if s.perTag == 2 {
		return s.findTagged(b)
	}
	mem := s.mem()
	at := int(s.head)
	last := b[len(b)-1]
	lens := s.lens()
	for p := len(lens) - 1; p > 0; p -= 2 {
		n := int(lens[p])
		if n == len(b) && mem[at+n-1] == last && mayEqual(mem[at:at+n], b) {
			if short.Equal(mem[at:at+n], b) { // joining the conditions with && makes the loop slower
				end := at + n + int(lens[p-1])
				return len(lens) - 1 - p, mem[at+n : end : end]
			}
		}
		at += n + int(lens[p-1])
	}
	return -1, nil
}

// lens returns the lengths of the elements, in reverse order. s.wide must be false.
func (s *Seq) lens() []byte {
	end := s.size - s.skip
	return s.mem()[end-s.count : end]
}

// indexAny is the slow path of Index and Pair, for an empty b or a sequence that stores its element lengths in 4
// bytes.
func (s *Seq) indexAny(b []byte, step int) int {
	at := int(s.head)
	for i := range s.Len() {
		end := at + s.length(i)
		if i%step == 0 && string(s.mem()[at:end]) == string(b) {
			return i
		}
		at = end
	}
	return -1
}

// Share returns a copy-on-write snapshot of the sequence. Both use the same buffer until s is written to. O(1).
func (s *Seq) Share() Seq {
	s.shared = true
	return *s
}

// unshare copies the buffer if a snapshot shares it.
func (s *Seq) unshare() {
	if s.shared {
		s.Resize(true, int(s.size), 0)
	}
}

// Clone returns a deep copy of the sequence.
func (s *Seq) Clone() Seq {
	var c Seq
	c.wide = s.wide
	c.copyFrom(s, s.used())
	return c
}
