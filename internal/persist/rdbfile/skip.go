package rdbfile

import (
	"encoding/binary"
	"fmt"
)

// keyMeta describes the metadata that modules have attached to a key. Each item belongs to a class, and a module
// declares for its class whether a server without the module may discard the item.
type keyMeta struct {
	required string // name of a class that must not be discarded; "" if there is none
	optional string // name of a class that may be discarded; "" if there is none
	noEvict  bool   // the key has the flag of BLESS SET, which belongs to no module
}

// skipKeyMeta skips the operands of opKeyMeta, and records their classes in m. The operands are a count followed by
// that many items:
//
//	| class: name 24 bits, version 5 bits, flags 3 bits | module data |
func (in *input) skipKeyMeta(m *keyMeta) {
	const allowIgnore = 1
	in.repeat(func() {
		b := in.take(4)
		if b == nil {
			return
		}
		class := binary.LittleEndian.Uint32(b)
		name := unpackName(uint64(class>>8), 4)
		if class&allowIgnore != 0 {
			m.optional = name
		} else {
			m.required = name
		}
		in.skipModule()
	})
}

// Tags that precede each element of an array.
const (
	arrayString      = 0
	arrayInt         = 1
	arrayFloat       = 2
	arrayShortString = 3
)

// skipArray skips an array:
//
//	| count | 0, or 1 and the insert position | index, tag, value | index, tag, value | ...
func (in *input) skipArray() {
	n := in.count()
	at := in.offset()
	flag := in.count()
	switch flag {
	case 0:
	case 1:
		in.count()
	default:
		in.corruptAt(at, fmt.Sprintf("unknown array flag %d", flag))
	}
	for ; n > 0 && in.err == nil; n-- {
		in.count()
		at := in.offset()
		tag := in.count()
		switch tag {
		case arrayString, arrayShortString:
			in.skipString()
		case arrayInt, arrayFloat:
			in.skip(8)
		default:
			in.corruptAt(at, fmt.Sprintf("unknown array element tag %d", tag))
		}
	}
}

// skipPathHash skips a path hash of Valkey:
//
//	| count | path | count | field, value | field, value | ... | path | ...
func (in *input) skipPathHash() {
	in.repeat(func() {
		in.skipString()
		in.repeat(func() {
			in.skipString()
			in.skipString()
		})
	})
}

// skipModule skips module data, up to and including its end opcode. It reports whether the data has no items other than
// integers that are 0.
func (in *input) skipModule() (empty bool) {
	empty = true
	for in.err == nil {
		at := in.offset()
		switch what := in.count(); what {
		case moduleEnd:
			return empty
		case moduleSigned, moduleUint:
			if in.count() == 0 {
				continue
			}
		case moduleFloat:
			in.skip(4)
		case moduleDouble:
			in.skip(8)
		case moduleString:
			in.skipString()
		default:
			in.corruptAt(at, fmt.Sprintf("unknown module data opcode %d", what))
		}
		empty = false
	}
	return false
}

// skipString skips an RDB string of any length without decoding it.
func (in *input) skipString() {
	at := in.offset()
	n, coded := in.length()
	switch {
	case !coded:
		in.skip(n)
	case n == codedInt8:
		in.skip(1)
	case n == codedInt16:
		in.skip(2)
	case n == codedInt32:
		in.skip(4)
	case n == codedLZF:
		packed := in.count()
		in.count()
		in.skip(packed)
	default:
		in.corruptAt(at, fmt.Sprintf("unknown string encoding %d", n))
	}
}

// repeat reads a count and calls fn that many times, stopping at the first error.
func (in *input) repeat(fn func()) {
	for n := in.count(); n > 0 && in.err == nil; n-- {
		fn()
	}
}

func (in *input) counts(n int) {
	for range n {
		in.count()
	}
}
