package packed

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"unsafe"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/short"
)

// This file speeds up the search in a sequence of entries, each of which is a key, or a key and its value. A long
// sequence stores a tag for each entry, which is one byte of the key's hash, in the free space before its elements:
//
//	[ tag tag tag . . a p p l e f i g k i w i . . . . . . . 4 3 5 ]
//	                  head                   tail           lengths
//
// A search finds its candidates with one vector scan of the tags, and so compares about one key instead of half of
// them. A packed form has no tags, so a sequence gets them only when its container is too long to be packed. Otherwise
// each write would compute them all again.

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

// numTags returns the number of tags, which is 0 or the number of entries.
func (s *Seq) numTags() int {
	if s.perTag == 0 {
		return 0
	}
	return s.Len() >> (s.perTag - 1)
}

func (s *Seq) tags() []byte { return s.mem()[:s.numTags()] }

// findTagged implements Index and Pair for a sequence that has tags and is not wide. next is nil if it has only keys.
func (s *Seq) findTagged(key []byte) (i int, next []byte) {
	mem := s.mem()
	lens := s.lens()
	shift := (s.perTag - 1) & 1
	tags := mem[:len(lens)>>shift]

	// The tags, the lengths and the key would be three cache misses in a row. The key's offset can be estimated from
	// the average size of an entry, which has 8 fractional bits.
	prefetch.Range(unsafe.SliceData(lens), len(lens))
	average := uint64(s.Data()) << 8 / uint64(len(tags))
	tag := tagOf(key)

	// The lengths that precede the offset at are lens[known:]. Continuing from the previous candidate keeps the search
	// O(n), however many tags are equal.
	at := int(s.head)
	known := len(lens)
	for entry := 0; ; entry++ {
		skipped := bytes.IndexByte(tags[entry:], tag)
		if skipped < 0 {
			return -1, nil
		}
		entry += skipped
		prefetch.Range(&mem[uint64(s.head)+uint64(entry)*average>>8], 64)
		i = entry << shift
		rest := len(lens) - i
		if int(lens[rest-1]) != len(key) {
			continue
		}

		// Choosing the nearer end is an unpredictable branch, which costs as much as adding this many lengths.
		const mispredicted = 128
		if known-rest <= rest+mispredicted {
			at += sumBytes(lens[rest:known])
		} else {
			at = int(s.tail) - sumBytes(lens[:rest])
		}
		known = rest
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

// ExpectEntries is like Expect for n calls of PushKey if step is 1, or of PushPair if step is 2.
func (s *Seq) ExpectEntries(n, step, bytes, longest int) {
	if entries := s.Len()/step + n; entries >= minTagged {
		bytes += entries - s.numTags()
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
		s.reserveTags(entries)
		s.mem()[entries-1] = tagOf(key)
		return
	}
	if s.PackedLen()+entries*extra <= MaxLen {
		return
	}

	s.reserveTags(entries)
	s.perTag = uint8(step)
	mem := s.mem()
	at := int(s.head)
	for i := range s.Len() {
		end := at + s.length(i)
		if i&(step-1) == 0 {
			mem[i>>(step-1)] = tagOf(mem[at:end])
		}
		at = end
	}
}

// reserveTags makes space for n tags, by moving the elements toward their lengths.
func (s *Seq) reserveTags(n int) {
	if n <= int(s.head) {
		return
	}
	if s.end(s.Len())-s.Data() < n {
		used := s.used() + n - s.numTags()
		s.Resize(true, used+used/8, 0)
	}

	// The tags get their share of the free space, so that the elements rarely move again before the buffer is full.
	free := s.end(s.Len()) - s.Data() - n
	head := n + free/(1+s.used()/n)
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
