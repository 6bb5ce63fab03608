package packed

import (
	"math"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
)

// CanPush reports whether an element of n bytes can be added at the back or the front without reallocating or
// moving data.
func (s *Seq) CanPush(back bool, n int) bool {
	needsWide := n > math.MaxUint8 && !s.wide
	if needsWide || s.shared {
		return false
	}
	if back {
		return int(s.tail)+n <= s.end(s.Len())-s.width()
	}
	return n <= int(s.head) && s.skip > 0
}

// Push adds a copy of b at the back or the front. CanPush must be true.
func (s *Seq) Push(back bool, b []byte) {
	i := 0
	at := int(s.tail)
	if back {
		i = s.Len()
		s.tail += uint32(len(b))
	} else {
		s.head -= uint32(len(b))
		s.skip--
		at = int(s.head)
	}
	s.count++
	s.setLength(i, len(b))
	short.Copy(s.mem()[at:at+len(b)], b)
}

// PushBack adds a copy of b at the end.
func (s *Seq) PushBack(b []byte) {
	if !s.CanPush(true, len(b)) {
		s.reserve(true, len(b))
	}
	s.Push(true, b)
}

// PushFront adds a copy of b at the front.
func (s *Seq) PushFront(b []byte) {
	if !s.CanPush(false, len(b)) {
		s.reserve(false, len(b))
	}
	s.Push(false, b)
}

// Insert inserts a copy of b at index i.
func (s *Seq) Insert(i int, b []byte) {
	if i == 0 {
		s.PushFront(b)
		return
	}
	s.PushBack(b)
	if last := s.Len() - 1; i < last {
		at := s.offset(i)
		mem := s.mem()
		copy(mem[at+len(b):s.tail], mem[at:])
		copy(mem[at:], b)
		w := s.width()
		copy(mem[s.end(last+1):], mem[s.end(last+1)+w:s.end(i)])
		s.setLength(i, len(b))
	}
}

// Move moves element from, so that it gets the index to.
func (s *Seq) Move(from, to int) {
	if from == to {
		return
	}
	s.unshare()
	if s.perTag != 0 {
		s.moveTag(from, to)
	}
	mem := s.mem()
	at := s.offset(from)
	n := s.length(from)
	w := s.width()
	moved := append(make([]byte, 0, 64), mem[at:at+n]...)

	// The lengths are stored in reverse order, so they shift in the opposite direction.
	if from < to {
		passed := s.sum(from+1, to+1)
		copy(mem[at:], mem[at+n:at+n+passed])
		copy(mem[s.end(to+1)+w:], mem[s.end(to+1):s.end(from+1)])
		at += passed
	} else {
		passed := s.sum(to, from)
		at -= passed
		copy(mem[at+n:], mem[at:at+passed])
		copy(mem[s.end(from+1):], mem[s.end(from):s.end(to)])
	}
	copy(mem[at:], moved)
	s.setLength(to, n)
	if s.perTag != 0 {
		s.resample(min(from, to), max(from, to))
	}
}

// Set replaces element i by a copy of b.
func (s *Seq) Set(i int, b []byte) {
	if s.shared && s.Len() == 1 { // the element may be long, and needs no copy
		*s = Seq{}
		s.PushBack(b)
		return
	}
	s.unshare()
	at := s.offset(i)
	old := s.length(i)
	if old != len(b) {
		if more := len(b) - old; more > 0 && !s.CanPush(true, len(b)) {
			s.reserve(true, len(b))
			at = s.offset(i)
		}
		mem := s.mem()
		tail := int(s.tail) + len(b) - old
		copy(mem[at+len(b):max(tail, int(s.tail))], mem[at+old:s.tail])
		s.tail = uint32(tail)
		s.setLength(i, len(b))
		if s.perTag != 0 {
			s.resample(i, s.Len())
		}
	}
	copy(s.mem()[at:], b)
	s.Shrink()
}

// Delete removes n elements starting at index i.
func (s *Seq) Delete(i, n int) {
	if s.perTag != 0 {
		s.deleteTags(i, n)
	}
	gone := s.sum(i, i+n)
	left := s.Len() - n
	switch i {
	case 0:
		s.head += uint32(gone)
		s.skip += uint32(n)
	case left:
		s.tail -= uint32(gone)
	default:
		s.unshare()
		mem := s.mem()
		at := s.offset(i)
		copy(mem[at:], mem[at+gone:s.tail])
		s.tail -= uint32(gone)
		copy(mem[s.end(left):s.end(i)], mem[s.end(s.Len()):s.end(i+n)])
	}
	s.count = uint32(left)
	if s.perTag != 0 {
		s.resample(i, left)
	}
	s.resetIfEmpty()
	s.Shrink()
}

// Pop removes and returns the last element if back is true, and the first element otherwise. The result is valid
// until the sequence is modified again. Pop releases no memory; see Shrink. O(1).
func (s *Seq) Pop(back bool) []byte {
	var at, n int
	s.count--
	if back {
		n = s.length(s.Len())
		s.tail -= uint32(n)
		at = int(s.tail)
	} else {
		at = int(s.head)
		n = s.length(0)
		s.head += uint32(n)
		s.skip++
	}
	s.resetIfEmpty()
	return s.mem()[at : at+n : at+n]
}

// resetIfEmpty returns a sequence without elements to its initial layout: it resets the buffer offsets and the
// width of the length fields.
func (s *Seq) resetIfEmpty() {
	if s.count == 0 {
		s.head = 0
		s.tail = 0
		s.skip = 0
		s.wide = false
	}
}

// minMemory is the buffer size in bytes up to which a sequence never shrinks.
const minMemory = 64

// Shrink reallocates the buffer if less than a quarter of it is in use.
func (s *Seq) Shrink() {
	if used := s.used(); s.size > minMemory && used < int(s.size)/4 && !s.borrowed {
		s.Resize(true, used+used/4, 0)
	}
}

// reserve makes space for an element of n bytes at the back or the front. It keeps the buffer size if at least a
// quarter would remain free, and otherwise grows it by an eighth, or more if necessary.
func (s *Seq) reserve(back bool, n int) {
	size := int(s.size) - s.indexLen()
	if need := s.SizeWith(n); need > size/4*3 {
		size = max(need, size+size/8)
	}
	s.Resize(back, size, n)
}

// Expect preallocates space at the back for n more elements. bytes is their total length, and longest is the length
// of the longest one.
func (s *Seq) Expect(n, bytes, longest int) {
	width := 1
	if s.wide || longest > math.MaxUint8 {
		width = 4
	}
	if size := s.Data() + bytes + (s.Len()+n)*width; size > int(s.size)-s.indexLen() {
		s.Resize(true, size, longest)
	}
}

// Resize moves the sequence to a new buffer of at least size bytes besides its index, which must be enough to hold it.
// The free space goes at the back if back is true, and otherwise at the front. n is the expected length in bytes of
// each future element. It determines how the free space is divided between element data and length fields.
func (s *Seq) Resize(back bool, size, n int) {
	if s.borrowed && size <= int(s.size) {
		size = s.SizeWith(n) // the size of a Buffer is unrelated to that of the sequence
	}
	old := *s
	*s = Seq{wide: old.wide || n > math.MaxUint8}
	s.copyFrom(&old, size)
	if back {
		return
	}
	free := int(s.size) - s.used()
	w := s.width()
	lens := free / (n + w)
	mem := s.mem()
	copy(mem[s.end(s.Len())-lens*w:], mem[s.end(s.Len()):])
	s.skip = uint32(lens)
	at := free - lens*w
	copy(mem[at:], mem[:s.tail])
	s.head = uint32(at)
	s.tail = uint32(at) + s.tail
}

// copyFrom fills s with the elements and index of src. The new buffer has size bytes besides the index, rounded up to
// Go's allocation size class.
func (s *Seq) copyFrom(src *Seq, size int) {
	index := src.mem()[:src.indexLen()]
	mem := append([]byte(nil), make([]byte, len(index)+size)...)
	s.first = unsafe.SliceData(mem)
	s.size = uint32(cap(mem))
	s.count = src.count
	s.perTag = src.perTag
	s.head = uint32(len(index))
	s.tail = s.head + uint32(src.Data())
	if src.size == 0 {
		return
	}
	mem = s.mem()
	copy(mem, index)
	copy(mem[s.head:], src.mem()[src.head:src.tail])
	if s.wide == src.wide {
		copy(mem[s.end(s.Len()):], src.mem()[src.end(src.Len()):src.end(0)])
		return
	}
	for i := range src.Len() {
		s.setLength(i, src.length(i))
	}
}
