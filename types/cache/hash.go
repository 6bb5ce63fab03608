package cache

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"unsafe"
)

// A hasher hashes keys with random seeds. It has shorter paths for integers and strings than maphash.Comparable, which
// makes three calls, one of them indirect.
type hasher struct {
	integers, strings bool // the kind of the keys
	secrets           [3]uint64
	seed              maphash.Seed
}

func newHasher(key reflect.Kind) hasher {
	return hasher{
		integers: reflect.Int <= key && key <= reflect.Uintptr,
		strings:  key == reflect.String,
		secrets:  [3]uint64{rand.Uint64(), rand.Uint64(), rand.Uint64()},
		seed:     maphash.MakeSeed(),
	}
}

// hashKey returns the hash of key. Like a map, it panics for an interface that holds an incomparable value.
func hashKey[K comparable](h *hasher, key K) uint64 {
	switch size := unsafe.Sizeof(key); { // a constant in each instantiation
	case size == 8 && h.integers:
		return h.hashInteger(*(*uint64)(unsafe.Pointer(&key)))
	case size == unsafe.Sizeof("") && h.strings:
		return h.hashString(*(*string)(unsafe.Pointer(&key)))
	}
	return maphash.Comparable(h.seed, key)
}

// hashInteger uses the multiplicative mix of wyhash, as Go's maps do on processors without AES.
func (h *hasher) hashInteger(n uint64) uint64 {
	return mix(h.secrets[2], mix(n^h.secrets[0], n^h.secrets[1]))
}

// hashString is like hashInteger for a string. Its loads overlap, so the result also depends on the length.
func (h *hasher) hashString(s string) uint64 {
	n := len(s)
	p := unsafe.Pointer(unsafe.StringData(s))
	first := h.secrets[0]
	last := h.secrets[1]
	switch {
	case n > maxShortString:
		return maphash.String(h.seed, s)
	case n > 16:
		// The blocks are mixed in parallel. Each has another secret, so that their order matters.
		var sum uint64
		for i := 0; i < n-16; i += 16 {
			sum += mix(load64(p, i)^first, load64(p, i+8)^last)
			first += h.secrets[2]
		}
		sum += mix(load64(p, n-16)^first, load64(p, n-8)^last)
		return mix(h.secrets[2]^uint64(n), sum)
	case n >= 8:
		first ^= load64(p, 0)
		last ^= load64(p, n-8)
	case n >= 4:
		first ^= load32(p, 0)
		last ^= load32(p, n-4)
	case n > 0:
		first ^= uint64(s[0]) | uint64(s[n/2])<<8 | uint64(s[n-1])<<16
	}
	return mix(h.secrets[2]^uint64(n), mix(first, last))
}

// maxShortString is the length up to which hashString is faster than package maphash.
const maxShortString = 128

// load64 and load32 read the bytes at an offset from p, without a bounds check.
func load64(p unsafe.Pointer, offset int) uint64 {
	return binary.LittleEndian.Uint64((*[8]byte)(unsafe.Add(p, offset))[:])
}

func load32(p unsafe.Pointer, offset int) uint64 {
	return uint64(binary.LittleEndian.Uint32((*[4]byte)(unsafe.Add(p, offset))[:]))
}

func mix(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}

func isNaN[K comparable](key K) bool { return key != key } //nolint:gocritic // only a NaN differs from itself
