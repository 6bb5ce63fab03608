package packed

import (
	"encoding/binary"
	"unsafe"
)

// This file defines the packed form of a sequence, which has neither pointers nor free space, and so can be stored
// inside a block of other data:
//
//	| count and width 2 B | a p p l e f i g k i w i | 4 3 5 |
//
// The packed form of a hash, list, set or sorted set consists of that of a sequence, an array of 8-byte words, or both.
// It exists only in memory, so it may change between versions.

const (
	// MaxLen is the length in bytes of the longest packed form that can be unpacked.
	MaxLen = 1024
	// TooLong is the length that a container reports if its encoding has no packed form.
	TooLong = MaxLen + 1

	formHeader = 2
	wideBit    = 1 << 15
)

// A Buffer provides the memory of one unpacked container at a time, so that unpacking does not allocate. The container
// moves to memory of its own if it outgrows the buffer.
type Buffer struct {
	// ReadOnly declares that the container will not be modified, so it may refer to its packed form instead of a copy.
	ReadOnly bool

	words [MaxLen/8 + spareElements]uint64
	bytes [spareFront + 2*MaxLen]byte
}

// The free space of an unpacked container.
const (
	spareElements = 32  // in a Buffer: words at the back, and lengths at the front
	spareFront    = 512 // bytes at the front in a Buffer
)

// ownSize returns the size of the memory for n unpacked bytes without a Buffer. It leaves room for a short element. It
// has few distinct values, so that memory can often be reused without making a container's size depend on that.
func ownSize(n int) int {
	const step = 64
	return (n + step + step/2) &^ (step - 1)
}

// PackedLen returns the length of the sequence's packed form.
func (s *Seq) PackedLen() int { return formHeader + s.used() }

// Pack writes the packed form of s to the start of b. PackedLen must be at most MaxLen.
func (s *Seq) Pack(b []byte) {
	header := uint16(s.count)
	if s.wide {
		header |= wideBit
	}
	binary.LittleEndian.PutUint16(b, header)

	mem := s.mem()
	n := copy(b[formHeader:], mem[s.head:s.tail])
	copy(b[formHeader+n:], mem[s.end(s.Len()):s.end(0)])
}

// Count returns the number of elements of the sequence whose packed form starts b.
func Count(b []byte) int { return int(binary.LittleEndian.Uint16(b) &^ wideBit) }

// Unpack replaces s by the sequence whose packed form is b, or by an empty one if b is empty. If buf is nil, it reuses the
// memory of s or allocates.
func (s *Seq) Unpack(b []byte, buf *Buffer) {
	var mem []byte
	if !s.shared && !s.borrowed {
		mem = s.mem()
	}
	*s = Seq{borrowed: buf != nil}
	if len(b) > 0 {
		s.count = uint32(Count(b))
		s.wide = binary.LittleEndian.Uint16(b)&wideBit != 0
		b = b[formHeader:]
	}
	data := len(b) - s.Len()*s.width()

	if buf != nil && buf.ReadOnly {
		s.first = unsafe.SliceData(b)
		s.size = uint32(len(b))
		s.tail = uint32(data)
		return
	}

	if buf != nil {
		mem = buf.bytes[:]
		s.head = spareFront
		s.skip = spareElements
	} else if size := ownSize(len(b)); len(mem) != size {
		mem = make([]byte, size)
	}
	s.first = unsafe.SliceData(mem)
	s.size = uint32(len(mem))
	s.tail = s.head + uint32(data)
	copy(mem[s.head:], b[:data])
	copy(mem[s.end(s.Len()):], b[data:])
}

// Detach moves s to memory of its own, if it still uses a Buffer or a packed form.
func (s *Seq) Detach() {
	if s.borrowed {
		*s = s.Clone()
	}
}

// A word is an element of the array in a packed form.
type word interface{ int64 | float64 }

// WordLen is the length of a word in a packed form.
const WordLen = 8

func bytesOf[T word](words []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(words))), WordLen*len(words))
}

// PackWords writes words to the start of b.
func PackWords[T word](b []byte, words []T) { copy(b, bytesOf(words)) }

// UnpackWords returns the words that PackWords has written to b. They are always a copy, because b need not be aligned.
// If buf is nil, UnpackWords reuses the memory of old, which must not be that of a Buffer, or allocates.
func UnpackWords[T word](b []byte, old []T, buf *Buffer) []T {
	words := old
	if buf != nil {
		words = unsafe.Slice((*T)(unsafe.Pointer(&buf.words)), len(buf.words))
	} else if n := ownSize(len(b)) / WordLen; cap(old) != n {
		words = make([]T, n)
	}
	words = words[:len(b)/WordLen]
	copy(bytesOf(words), b)
	return words
}
