package engine

import (
	"encoding/binary"
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/effect"
)

// Key identifies a value by its name, the name's hash, and the database. The hash does not depend on the database,
// so a name maps to the same stripe in every database.
type Key struct {
	B    []byte
	Hash uint64
	DB   int
	// Elems is nil unless a handle passes elements of a Go type to the command. It is valid only during that call.
	Elems *Elems
}

// KeyOf returns the Key of database 0 with the name b. The Key aliases b.
func KeyOf(b []byte) Key { return Key{B: b, Hash: HashOf(b)} }

// StringKey returns the Key of database 0 with the given name. The Key aliases the string's bytes.
func StringKey(name string) (k Key) {
	k.B, k.Hash = stringBytes(name)
	return k
}

// stringBytes returns the bytes of s, without copying, and their hash. It is separate so that StringKey is inlined.
func stringBytes(s string) ([]byte, uint64) {
	b := unsafe.Slice(unsafe.StringData(s), len(s))
	return b, HashOf(b)
}

// HashString is like HashOf for a string.
func HashString(name string) uint64 { return HashOf(unsafe.Slice(unsafe.StringData(name), len(name))) }

// HashOf returns the hash of a key. The upper half selects the stripe and is the same in every process. The lower
// half locates the key in the stripe's table, and is seeded per process to prevent hash flooding.
func HashOf(b []byte) uint64 {
	if n := len(b); 8 <= n && n <= 16 {
		first := binary.LittleEndian.Uint64(b)
		last := binary.LittleEndian.Uint64(b[n-8:])
		return effect.KeyHashWords(first, last, n)&^tagBits | dict.HashWords(first, last, n)&tagBits
	}
	return effect.KeyHash(b)&^tagBits | dict.Hash(b)&tagBits
}

// tagBits masks the bits of a hash that dict.Index uses.
const tagBits = 1<<32 - 1

// In returns the Key with the same name in database db.
func (k Key) In(db int) Key {
	k.DB = db
	return k
}

// maxQuotedKey is the number of bytes of a key that an error message shows.
const maxQuotedKey = 100

// Quote returns the key as a Go string literal for an error message. A long key is truncated.
func (k Key) Quote() string {
	if len(k.B) > maxQuotedKey {
		return strconv.Quote(string(k.B[:maxQuotedKey]) + "...")
	}
	return strconv.Quote(string(k.B))
}
