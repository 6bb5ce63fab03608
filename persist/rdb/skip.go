package rdb

import "fmt"

// skipValue passes over a value of a module, which this library does not have.
func (in *input) skipValue() {
	in.count() // which module
	in.skipModule()
}

// What stands before each piece of a module's data.
const (
	moduleEnd    = 0
	moduleSigned = 1
	moduleUint   = 2
	moduleFloat  = 3
	moduleDouble = 4
	moduleString = 5
)

// skipModule passes over what a module has written, up to its end.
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

// skipString passes over a string, of any length.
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

// repeat calls fn as often as the next number says.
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
