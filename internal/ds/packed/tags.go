package packed

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/short"
)

// This file speeds up the search in a sequence of entries, each of which is a key, or a key and its value. A long
// sequence stores a tag for each entry, which is one byte of the key's hash, in the free space before its elements:
//
//	[ offsets tag tag tag . . a p p l e f i g k i w i . . . . . . . 4 3 5 ]
//	  index                   head                   tail           lengths
//
// A search finds its candidates with one vector scan of the tags, and so compares about one key instead of half of
// them. A packed form has no tags, so a sequence gets them only when its container is too long to be packed. Otherwise
// each write would compute them all again. The tags and the offsets of offsets.go form the sequence's index.

// minTagged is the number of entries below which comparing the keys costs no more than hashing one.
const minTagged = 24

// tagOf returns a multiplicative hash of key. It needs no secret seed, because keys with equal tags cost only a linear
// search.
func tagOf(key []byte) byte {
	const multiplier = 0x9e3779b97f4a7c15
	h := uint64(len(key))
	if len(key) < 8 {
		for _, c := range key {
			h = h<<8 | uint64(c)
		}
		return byte(h * multiplier >> 56)
	}

	// The rotation lets the high bytes of a word affect more than the high byte of the next product.
	for end := len(key); end > 8; end -= 8 {
		h = bits.RotateLeft64((h^binary.LittleEndian.Uint64(key[end-8:end]))*multiplier, 32)
	}
	return byte((h ^ binary.LittleEndian.Uint64(key)) * multiplier >> 56)
}

// indexLen returns the size of the index in bytes, which is 0 if the sequence has no tags.
func (s *Seq) indexLen() int {
	if s.perTag == 0 {
		return 0
	}
	return samplesLen + s.Len()>>(s.perTag-1)
}

func (s *Seq) tags() []byte { return s.mem()[samplesLen:s.indexLen()] }

// findTagged implements Index and Pair for a sequence that has tags and is not wide. next is nil if it has only keys.
func (s *Seq) findTagged(key []byte) (i int, next []byte) {
	mem := s.mem()
	lens := s.lens()
	shift := (s.perTag - 1) & 1
	tags := mem[samplesLen : samplesLen+len(lens)>>shift]
	tag := tagOf(key)

	// The element known is at the offset at. Continuing from the previous candidate keeps the search O(n), however many
	// tags are equal.
	at := int(s.head)
	known := 0
	for entry := 0; ; entry++ {
		skipped := bytes.IndexByte(tags[entry:], tag)
		if skipped < 0 {
			return -1, nil
		}
		entry += skipped
		i = entry << shift
		rest := len(lens) - i
		if int(lens[rest-1]) != len(key) {
			continue
		}

		if i < maxSampled {
			at = s.sampledOffset(i)
		} else {
			at = s.offsetAfter(known, at, i)
		}
		known = i
		end := at + len(key)
		if !short.Equal(mem[at:end], key) {
			continue
		}
		if shift == 0 {
			return i, nil
		}
		valueEnd := end + int(lens[rest-2])
		return i, mem[end:valueEnd:valueEnd]
	}
}

// offsetAfter returns the offset of element i of a sequence that is not wide. The earlier element known has the offset
// at.
func (s *Seq) offsetAfter(known, at, i int) int {
	// The lengths and the element would be two cache misses in a row, but the average length gives an estimate.
	estimate := uint64(s.head) + uint64(s.Data())*uint64(i)/uint64(s.count)
	prefetch.Range(&s.mem()[estimate], 64)

	lens := s.lens()
	rest := len(lens) - i
	if i-known <= rest {
		return at + sumBytes(lens[rest:len(lens)-known])
	}
	return int(s.tail) - sumBytes(lens[:rest])
}

// ExpectEntries is like Expect for n calls of PushKey with extra if step is 1, or of PushPair if step is 2.
func (s *Seq) ExpectEntries(n, step, bytes, longest, extra int) {
	entries := s.Len()/step + n
	packedLen := s.PackedLen() + bytes + n*step + entries*extra
	getsTags := entries >= minTagged && packedLen > MaxLen
	if s.perTag != 0 || getsTags {
		bytes += samplesLen + entries - s.indexLen()
	}
	s.Expect(n*step, bytes, longest)
}

// PushKey appends a copy of key to a sequence of keys. extra is the number of bytes that the container's packed form
// has for each key, outside the sequence. Elements may then be changed only by PushKey, Move and Delete.
func (s *Seq) PushKey(key []byte, extra int) {
	s.PushBack(key)
	if s.perTag != 0 || s.count >= minTagged {
		s.tagLast(key, 1, extra)
	}
}

// PushPair appends copies of key and value to a sequence of pairs. If both are short, it makes space for them in one
// step. Elements may then be changed only by PushPair, by Set of a value, and by Delete of entire pairs.
func (s *Seq) PushPair(key, value []byte) {
	if n := len(key) + 1 + len(value); n <= math.MaxUint8 && !s.wide && !s.CanPush(true, n) {
		s.reserve(true, n) // n includes one byte for the second length
	}
	s.PushBack(key)
	s.PushBack(value)
	if s.perTag != 0 || s.count >= 2*minTagged {
		s.tagLast(key, 2, 0)
	}
}

// tagLast stores the tag of key, whose entry of step elements has just been appended. If the sequence has no tags yet,
// it stores those of all entries, or none.
func (s *Seq) tagLast(key []byte, step, extra int) {
	entries := s.Len() >> (step - 1)
	if s.perTag != 0 {
		s.reserveIndex(entries)
		s.mem()[samplesLen+entries-1] = tagOf(key)
		if i := s.Len() - step; i%sampleInterval == 0 {
			s.resample(i-1, i)
		}
		return
	}
	if s.PackedLen()+entries*extra <= MaxLen {
		return
	}

	s.reserveIndex(entries)
	s.perTag = uint8(step)
	mem := s.mem()
	clear(mem[:samplesLen])
	s.resample(0, s.Len())
	at := int(s.head)
	for i := range s.Len() {
		end := at + s.length(i)
		if i&(step-1) == 0 {
			mem[samplesLen+i>>(step-1)] = tagOf(mem[at:end])
		}
		at = end
	}
}

// reserveIndex makes space for the index of so many entries, by moving the elements toward their lengths.
func (s *Seq) reserveIndex(entries int) {
	n := samplesLen + entries
	if n <= int(s.head) {
		return
	}
	if s.end(s.Len())-s.Data() < n {
		used := s.used() + n - s.indexLen()
		s.Resize(true, used+used/8, 0)
	}

	// The tags get their share of the free space, so that the elements rarely move again before the buffer is full.
	free := s.end(s.Len()) - s.Data() - n
	head := n + free/(1+s.used()/entries)
	mem := s.mem()
	copy(mem[head:], mem[s.head:s.tail])
	s.tail = uint32(head + s.Data())
	s.head = uint32(head)
}

// deleteTags removes the tags of the n elements that start at index i, before these are removed.
func (s *Seq) deleteTags(i, n int) {
	shift := s.perTag - 1
	tags := s.tags()
	copy(tags[i>>shift:], tags[(i+n)>>shift:])

	// The margin keeps a sequence whose length varies a little from computing its tags again and again.
	if len(tags)-n>>shift < minTagged/2 {
		s.perTag = 0
	}
}

// moveTag moves the tag of a key from one index to another.
func (s *Seq) moveTag(from, to int) {
	tags := s.tags()
	tag := tags[from]
	if from < to {
		copy(tags[from:to], tags[from+1:])
	} else {
		copy(tags[to+1:], tags[to:from])
	}
	tags[to] = tag
}
