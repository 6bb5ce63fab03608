package rdb

import "fmt"

// skipValue skips a module value.
func (in *input) skipValue() {
	in.count() // module ID
	in.skipModule()
}

// Opcodes that precede each item of module data.
const (
	moduleEnd    = 0
	moduleSigned = 1
	moduleUint   = 2
	moduleFloat  = 3
	moduleDouble = 4
	moduleString = 5
)

// skipModule skips module data, up to and including its end opcode.
func (in *input) skipModule() {
	for in.err == nil {
		at := in.offset()
		switch what := in.count(); what {
		case moduleEnd:
			return
		case moduleSigned, moduleUint:
			in.count()
		case moduleFloat:
			in.skip(4)
		case moduleDouble:
			in.skip(8)
		case moduleString:
			in.skipString()
		default:
			in.corruptAt(at, fmt.Sprintf("unknown module data opcode %d", what))
		}
	}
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
