package rdbfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
)

var hashType = dataType{
	name: "hash", parts: 3,
	reads: []layout{
		typeHash:         counted(plainField),
		typeZipmap:       packed{walkZipmap, 2, packedField},
		typeHashZiplist:  packed{walkZiplist, 2, packedField},
		typeHashListpack: packed{walkListpack, 2, packedField},
		typeHashTimed:    timed{counted(timedField), true},
		typeHashTimed2:   timed{packed{walkListpack, 3, packedTimedField}, true},
		typeHashValkey:   timed{counted(valkeyField), false},

		typeHashNamedListpack: templated{inline: true, packed: true},
		typeHashRefListpack:   templated{packed: true},
		typeHashNamed:         templated{inline: true},
		typeHashRef:           templated{},
	},
	writes: typeHash, element: (*encoder).field, chooseEncoding: hashEncoding,
}

// timed is the layout of a hash with field TTLs.
type timed struct {
	layout
	hasMinExpiry bool // the value starts with the minimum expiration time
}

func (l timed) begin(v *value) {
	v.made.Form = 1
	if l.hasMinExpiry {
		if b := v.in.take(8); b != nil {
			v.minExpiry = int64(binary.LittleEndian.Uint64(b))
		}
	}
	l.layout.begin(v)
}

func plainField(v *value) {
	v.first = append(v.first[:0], v.in.str()...)
	v.field(v.first, v.in.str(), 0)
}

// timedField reads a hash field that is preceded by its expiration time. The time is stored as 0 for no TTL, and
// otherwise as 1 plus its distance from the earliest expiration time in the hash.
func timedField(v *value) {
	at := v.in.offset()
	var due int64
	if n := v.in.count(); n != 0 {
		due = v.in.checkExpiry(at, uint64(v.minExpiry)+n-1)
	}
	v.first = append(v.first[:0], v.in.str()...)
	v.field(v.first, v.in.str(), due)
}

// valkeyField reads a hash field in Valkey's format: name, value, expiration time.
func valkeyField(v *value) {
	v.first = append(v.first[:0], v.in.str()...)
	v.second = append(v.second[:0], v.in.str()...)
	v.field(v.first, v.second, v.in.valkeyExpiry())
}

// valkeyExpiry reads a field's expiration time in Valkey's format, where -1 means none, and returns it, or 0 for
// none. It clamps the time to the range that Redis supports, which Valkey can exceed, for example after a HEXPIREAT
// that was given milliseconds instead of seconds.
func (in *input) valkeyExpiry() int64 {
	at := in.offset()
	b := in.take(8)
	if b == nil {
		return 0
	}
	due := int64(binary.LittleEndian.Uint64(b))
	switch {
	case due == -1:
		return 0
	case due < 0:
		in.corruptAt(at, fmt.Sprintf("hash field has invalid expiration time %d", due))
		return 0
	}
	return min(max(due, 1), maxSettableExpiry)
}

// maxFieldExpiry is the latest expiration time that Redis can store for a hash field, and maxSettableExpiry is the
// latest that a command can set.
const (
	maxFieldExpiry    = 1<<48 - 1
	maxSettableExpiry = 1<<46 - 1
)

func (in *input) checkExpiry(at int64, due uint64) int64 {
	if due > maxFieldExpiry {
		in.corruptAt(at, fmt.Sprintf("hash field has invalid expiration time %d", due))
		return 0
	}
	return max(int64(due), 1)
}

func packedField(v *value, _ int64, words *[3][]byte) { v.field(words[0], words[1], 0) }

func packedTimedField(v *value, at int64, words *[3][]byte) {
	due, err := strconv.ParseUint(string(words[2]), 10, 64)
	if err != nil {
		v.in.corruptAt(at, "expiration time of a hash field is not an integer")
		return
	}
	if due != 0 {
		due = uint64(v.in.checkExpiry(at, due))
	}
	v.field(words[0], words[1], int64(due))
}

// field passes a decoded hash field f and its value to v's destination. due is the field's expiration time, or 0
// for none.
func (v *value) field(f, value []byte, due int64) {
	v.parts[0] = f
	v.parts[1] = value
	v.parts[2] = nil
	if due != 0 {
		binary.BigEndian.PutUint64(v.number[:], uint64(due))
		v.parts[2] = v.number[:]
	}
	v.put(v.parts[:3]...)
}

// hashEncoding chooses the RDB encoding of a hash according to whether its fields have TTLs. The slice first holds
// the hash's initial fields, and form is nonzero if any field of the hash may have a TTL.
//
// The encoding with TTLs stores each expiration time as an offset from k.minExpiry, so k.minExpiry must not be
// later than any of them. If the slice holds all fields, hashEncoding sets k.minExpiry to their earliest expiration
// time. If fields with TTLs may still follow, the earliest time is unknown, and k.minExpiry keeps its existing
// value, which serves as a lower bound.
func hashEncoding(k *keyState, form int64, first [][]byte) valueEncoding {
	whole := int64(len(first)/3) == k.left
	k.timed = !whole && form != 0
	if !k.timed {
		k.minExpiry = math.MaxInt64
		for i := 2; i < len(first); i += 3 {
			if at := decodeExpiry(first[i]); at > 0 {
				k.minExpiry = min(k.minExpiry, at)
				k.timed = true
			}
		}
	}
	k.timed = k.timed && !k.plain
	if !k.timed {
		return valueEncoding{typ: typeHash}
	}
	return valueEncoding{
		typ:     typeHashTimed,
		version: timedVersion,
		head:    binary.LittleEndian.AppendUint64(nil, uint64(k.minExpiry)),
	}
}

// decodeExpiry decodes the expiration time of a hash field from an effect blob. It returns 0 if there is none and
// -1 if b is invalid.
func decodeExpiry(b []byte) int64 {
	switch len(b) {
	case 0:
		return 0
	case 8:
		return max(int64(binary.BigEndian.Uint64(b)), -1)
	}
	return -1
}

// field encodes one hash field. parts holds its name, value and expiration time.
func (e *encoder) field(parts [][]byte) error {
	k := e.key
	due := decodeExpiry(parts[2])
	switch {
	case k.plain:
	case due < 0, k.timed && due != 0 && due < k.minExpiry:
		return fmt.Errorf("%w: hash field has invalid expiration time %x", ErrInvalid, parts[2])
	case due != 0 && !k.timed:
		return fmt.Errorf("%w: field has a TTL, but the hash was declared without field TTLs", ErrInvalid)
	case k.timed && due == 0:
		e.buf = append(e.buf, 0)
	case k.timed:
		e.buf = appendLength(e.buf, uint64(due-k.minExpiry+1))
	}
	e.str(parts[0])
	e.str(parts[1])
	return nil
}
