// Package effect defines the state changes of a store and their one byte
// layout.
//
// An effect is a small, deterministic record of what a transaction did to one
// key: "put this string", "delete that field". It carries absolute times,
// chosen members and final values, never a random choice or a relative
// time, so that applying the same effects to the same state always gives the
// same result. The append log, replication and replay all carry these bytes.
//
// One effect is laid out as
//
//	+----+-------+--------+----------+------+--------+-------+---------+
//	| op | flags | db     | key      | #int | ints   | #blob | blobs   |
//	| 1B | 1B    | uvar   | uvar len | uvar | varint | uvar  | uvar len|
//	|    |       |        | + bytes  |      | each   |       | + bytes |
//	+----+-------+--------+----------+------+--------+-------+---------+
//
// With the flag SameKey the database and the key are left out: they are those
// of the effect before it. A transaction is its effects, one after another.
//
// Some effects end with hints: blobs that replay does not need, and from which
// package propagate builds a plain Redis command. Logs of earlier releases lack them.
package effect

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
)

// Effect is one decoded state change. Its slices borrow from the bytes it was
// decoded from.
type Effect struct {
	Op    Op
	DB    int
	Key   []byte
	Ints  []int64
	Blobs [][]byte
}

// flagSameKey marks an effect on the key of the effect before it.
const flagSameKey = 1

// ErrMalformed is returned by Next for bytes that are not an effect.
var ErrMalformed = errors.New("effect: malformed record")

// Append adds the layout of one effect to dst. sameKey says that the effect before
// it, in the same transaction, is on the same key of the same database, so that
// db and key need not be laid out again.
func Append(dst []byte, sameKey bool, op Op, db int, key []byte, ints []int64, blobs [][]byte) []byte {
	if sameKey {
		dst = append(dst, byte(op), flagSameKey)
	} else {
		dst = append(dst, byte(op), 0)
		dst = binary.AppendUvarint(dst, uint64(db))
		dst = appendBlob(dst, key)
	}
	dst = binary.AppendUvarint(dst, uint64(len(ints)))
	for _, n := range ints {
		dst = binary.AppendVarint(dst, n)
	}
	dst = binary.AppendUvarint(dst, uint64(len(blobs)))
	for _, b := range blobs {
		dst = appendBlob(dst, b)
	}
	return dst
}

func appendBlob(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// Reader walks the effects of one transaction.
type Reader struct {
	rest  []byte
	cur   Effect
	begun bool // an effect was read: the next may be on its key
	err   error
}

// NewReader starts reading the effects laid out in b. The effects borrow from b.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Reset starts reading other effects, in the memory that the reader has.
func (r *Reader) Reset(b []byte) { r.rest, r.begun, r.err = b, false, nil }

// Next decodes the next effect; it reports false at the end or at malformed
// bytes, which Err tells apart. The effect is valid until the next call.
func (r *Reader) Next() (*Effect, bool) {
	if r.err != nil || len(r.rest) == 0 {
		return nil, false
	}
	at := r.cur.decode(r.rest, r.begun)
	if at < 0 {
		r.err = ErrMalformed
		return nil, false
	}
	r.rest, r.begun = r.rest[at:], true
	return &r.cur, true
}

// More reports whether there is something behind the effect that was read last.
func (r *Reader) More() bool { return len(r.rest) > 0 }

// Err tells why Next stopped: nil at the end of the bytes.
func (r *Reader) Err() error { return r.err }

// decode reads the effect at the beginning of b, in the memory that it has, and returns where it
// ends. begun says that there was one before it, whose key it may have.
//
// Here and below a place is a number, and -1 behind what is malformed: so all of it stays in
// registers.
func (e *Effect) decode(b []byte, begun bool) (at int) {
	if len(b) < 2 {
		return -1
	}
	e.Op, at = Op(b[0]), 2
	switch flags := b[1]; {
	case flags == 0:
		var db uint64
		if db, at = uvarint(b, at); db > math.MaxInt32 {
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
		if v, at = uvarint(b, at); at < 0 {
			return -1
		}
		ints = append(ints, int64(v>>1)^-int64(v&1))
	}
	n, at = count(b, at)
	blobs := e.Blobs[:0]
	for range n {
		var v []byte
		if v, at = blob(b, at); at < 0 {
			return -1
		}
		blobs = append(blobs, v)
	}
	e.Ints, e.Blobs = ints, blobs
	return at
}

// uvarint reads a number at a place, and returns what is behind it.
func uvarint(b []byte, at int) (v uint64, next int) {
	if uint(at) < uint(len(b)) && b[at] < 0x80 {
		return uint64(b[at]), at + 1
	}
	if at < 0 {
		return 0, -1
	}
	v, size := binary.Uvarint(b[at:])
	if size <= 0 {
		return 0, -1
	}
	return v, at + size
}

// count reads how many items follow. Each takes at least a byte, so a larger
// count than the rest of the bytes cannot be true.
func count(b []byte, at int) (n, next int) {
	v, at := uvarint(b, at)
	if at < 0 || v > uint64(len(b)-at) {
		return 0, -1
	}
	return int(v), at
}

func blob(b []byte, at int) (v []byte, next int) {
	if uint(at) < uint(len(b)) && b[at] < 0x80 && int(b[at]) < len(b)-at { // most are short
		next = at + 1 + int(b[at])
		return b[at+1 : next : next], next
	}
	n, at := count(b, at)
	if at < 0 {
		return nil, -1
	}
	return b[at : at+n : at+n], at + n
}

// String shows the effect for people: the operation, key, numbers and blobs.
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
