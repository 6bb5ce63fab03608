// Package effect defines the state changes of a store and their binary encoding.
//
// An effect is a small, deterministic record of what a transaction did to one key: "put this string", "delete that
// field". It carries absolute times, chosen members and final values, never a random choice or a relative time, so
// that applying the same effects to the same state always gives the same result. The append log, replication and
// replay all use this encoding.
//
// An effect is encoded as
//
//	+----+-------+--------+----------+------+--------+-------+---------+
//	| op | flags | db     | key      | #int | ints   | #blob | blobs   |
//	| 1B | 1B    | uvar   | uvar len | uvar | varint | uvar  | uvar len|
//	|    |       |        | + bytes  |      | each   |       | + bytes |
//	+----+-------+--------+----------+------+--------+-------+---------+
//
// If the SameKey flag is set, the database and key are omitted and are those of the previous effect. A transaction
// is the concatenation of its effects.
//
// Some effects end with hints: blobs that replay does not need, from which package propagate builds a plain Redis
// command. Logs of earlier releases lack them.
package effect

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/wire/bufpool"
)

// Effect is one decoded state change. Its Key and Blobs alias the buffer it was decoded from.
type Effect struct {
	Op    Op
	DB    int
	Key   []byte
	Ints  []int64
	Blobs [][]byte
}

// flagSameKey marks an effect that has the same database and key as the previous effect.
const flagSameKey = 1

// ErrMalformed is returned by Reader.Err when the input is not a valid effect.
var ErrMalformed = errors.New("effect: malformed record")

// Append appends the encoding of one effect to dst and returns the extended slice. If sameKey is true, db and key
// are omitted; the previous effect of the transaction must then have the same database and key.
func Append(dst []byte, sameKey bool, op Op, db int, key []byte, ints []int64, blobs [][]byte) []byte {
	size := 2 + (4+len(ints)+len(blobs))*binary.MaxVarintLen64 + len(key)
	for _, b := range blobs {
		size += len(b)
	}
	at := len(dst)
	if size > cap(dst)-at {
		dst = grow(dst, size)
	}
	dst = dst[:at+size]
	dst[at] = byte(op)
	if sameKey {
		dst[at+1] = flagSameKey
		at += 2
	} else {
		dst[at+1] = 0
		at = putUvarint(dst, putUvarint(dst, at+2, uint64(db)), uint64(len(key)))
		short.Copy(dst[at:at+len(key)], key)
		at += len(key)
	}
	at = putUvarint(dst, at, uint64(len(ints)))
	for _, n := range ints {
		at = putUvarint(dst, at, uint64(n<<1^n>>63))
	}
	at = putUvarint(dst, at, uint64(len(blobs)))
	for _, b := range blobs {
		at = putUvarint(dst, at, uint64(len(b)))
		short.Copy(dst[at:at+len(b)], b)
		at += len(b)
	}
	return dst[:at]
}

// grow returns a copy of b with room for at least n more bytes.
func grow(b []byte, n int) []byte {
	if len(b)+n <= ChunkTarget {
		return slices.Grow(b, n)
	}

	// append would add only a quarter, and so copy a large transaction five times. The spare bytes keep a short effect
	// after a large value, such as its TTL or the replication offset, from causing another copy.
	const spare = 1 << 10
	return append(bufpool.Make(max(2*len(b), len(b)+n+spare)), b...)
}

// HasKey reports whether the effect at the start of b has the given database and key. That effect must have been
// appended with sameKey set to false.
func HasKey(b []byte, db int, key []byte) bool {
	n, at := uvarint(b, 2)
	k, _ := blob(b, at)
	return n == uint64(db) && string(k) == string(key)
}

// putUvarint writes v to b[at:] as a varint, and returns the offset that follows it.
func putUvarint(b []byte, at int, v uint64) int {
	for v >= 0x80 {
		b[at] = byte(v) | 0x80
		v >>= 7
		at++
	}
	b[at] = byte(v)
	return at + 1
}

// Reader iterates over the effects of one transaction.
type Reader struct {
	rest  []byte
	cur   Effect
	begun bool // an effect has been read, so the next may use flagSameKey
	err   error
}

// NewReader returns a Reader for the effects encoded in b. The decoded effects alias b.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Reset makes r read from b, reusing its internal buffers.
func (r *Reader) Reset(b []byte) {
	r.rest = b
	r.begun = false
	r.err = nil
}

// Next decodes the next effect, which is valid until the next call. It reports false at the end of the input or on
// malformed input; use Err to distinguish the two.
func (r *Reader) Next() (*Effect, bool) {
	if r.err != nil || len(r.rest) == 0 {
		return nil, false
	}
	at := r.cur.decode(r.rest, r.begun)
	if at < 0 {
		r.err = ErrMalformed
		return nil, false
	}
	r.rest = r.rest[at:]
	r.begun = true
	return &r.cur, true
}

// More reports whether any input remains after the last effect read.
func (r *Reader) More() bool { return len(r.rest) > 0 }

// Err returns the error that stopped Next, or nil if Next reached the end of the input.
func (r *Reader) Err() error { return r.err }

// decode decodes the effect at the start of b into e, reusing e's slices, and returns the offset of its end. begun
// is true if e holds a previous effect whose key this one may share.
//
// decode and its helpers pass offsets instead of slices and return -1 instead of an error for malformed input, so
// that their state stays in registers.
func (e *Effect) decode(b []byte, begun bool) (at int) {
	if len(b) < 2 {
		return -1
	}
	e.Op = Op(b[0])
	at = 2
	switch flags := b[1]; {
	case flags == 0:
		var db uint64
		db, at = uvarint(b, at)
		if db > math.MaxInt32 {
			return -1
		}
		e.DB = int(db)
		e.Key, at = blob(b, at)
	case flags != flagSameKey || !begun:
		return -1
	}
	n, at := count(b, at)
	ints := e.Ints[:0]
	for range n {
		var v uint64
		v, at = uvarint(b, at)
		if at < 0 {
			return -1
		}
		ints = append(ints, int64(v>>1)^-int64(v&1))
	}
	n, at = count(b, at)
	blobs := e.Blobs[:0]
	for range n {
		var v []byte
		v, at = blob(b, at)
		if at < 0 {
			return -1
		}
		blobs = append(blobs, v)
	}
	e.Ints = ints
	e.Blobs = blobs
	return at
}

// uvarint decodes the varint at b[at:] and returns it with the offset that follows it, or with -1 if the input is
// malformed.
func uvarint(b []byte, at int) (v uint64, next int) {
	// Unlike a call of binary.Uvarint, this loop is small enough to be inlined.
	for shift := 0; uint(at) < uint(len(b)); shift += 7 {
		c := b[at]
		at++
		if shift == 63 && c > 1 {
			break // overflow
		}
		v |= uint64(c&0x7f) << (shift & 63)
		if c < 0x80 {
			return v, at
		}
	}
	return 0, -1
}

// count decodes the item count at b[at:] and returns it with the offset that follows it. Each item takes at least
// one byte, so a count larger than the remaining input is malformed, and next is -1.
func count(b []byte, at int) (n, next int) {
	v, at := uvarint(b, at)
	if at < 0 || v > uint64(len(b)-at) {
		return 0, -1
	}
	return int(v), at
}

func blob(b []byte, at int) (v []byte, next int) {
	if uint(at) < uint(len(b)) && b[at] < 0x80 && int(b[at]) < len(b)-at { // fast path: one-byte length
		next = at + 1 + int(b[at])
		return b[at+1 : next : next], next
	}
	n, at := count(b, at)
	if at < 0 {
		return nil, -1
	}
	return b[at : at+n : at+n], at + n
}

// String returns the operation, database, key, ints and blobs of e in human-readable form.
func (e *Effect) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "%s db%d %q", e.Op, e.DB, e.Key)
	for _, n := range e.Ints {
		fmt.Fprintf(&s, " %d", n)
	}
	for _, b := range e.Blobs {
		fmt.Fprintf(&s, " %q", b)
	}
	return s.String()
}
