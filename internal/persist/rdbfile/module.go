package rdbfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
)

// The value of a module's type is the ID of that type, followed by items that each begin with an opcode:
//
//	| ID | opcode, item | opcode, item | ... | moduleEnd |

// Opcodes that precede each item of module data.
const (
	moduleEnd    = 0
	moduleSigned = 1
	moduleUint   = 2
	moduleFloat  = 3
	moduleDouble = 4
	moduleString = 5
)

const nameAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// moduleName returns the name in the ID of a module type. An ID has nine characters and a 10-bit version.
func moduleName(id uint64) string { return unpackName(id>>10, 9) }

// unpackName returns the name of n characters that is stored in the low bits of packed, six bits per character.
func unpackName(packed uint64, n int) string {
	name := make([]byte, n)
	for i := range name {
		name[i] = nameAlphabet[packed>>(6*(n-1-i))&63]
	}
	return string(name)
}

// moduleOf reads the ID with which a module value starts. It returns the decoder, which is nil if there is none, and
// the name of the type. If t is not the type of a module value, it reads nothing.
func (in *input) moduleOf(t valueType) (how *reading, name string) {
	if t != typeModule2 && t != typeModulePre {
		return nil, ""
	}
	id := in.count()
	name = moduleName(id)
	version := int(id % 1024)
	for kind, d := range types {
		if d == nil || d.name != name || t != typeModule2 {
			continue
		}
		if version < len(d.modules) && d.modules[version] != nil {
			return &reading{d.modules[version], int64(kind)}, name
		}
	}
	return nil, name
}

// moduleEncoding returns the given version of the encoding of k's type, which is a module's.
func moduleEncoding(k *keyState, version uint64) valueEncoding {
	var id uint64
	for _, c := range k.typ.name {
		id = id<<6 | uint64(strings.IndexRune(nameAlphabet, c))
	}
	return valueEncoding{typ: typeModule2, head: appendLength(nil, id<<10|version), uncounted: true}
}

// moduleOpcode reads the opcode of an item, which must be want.
func (in *input) moduleOpcode(want uint64) {
	at := in.offset()
	op := in.count()
	if op != want {
		in.corruptAt(at, fmt.Sprintf("module data has opcode %d instead of %d", op, want))
	}
}

func (in *input) moduleUint() uint64 {
	in.moduleOpcode(moduleUint)
	return in.count()
}

func (in *input) moduleDouble() float64 {
	in.moduleOpcode(moduleDouble)
	if b := in.take(8); b != nil {
		return math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	return 0
}

// moduleString reads a string item, which is valid until the next read. If the string is longer than limit, it is
// skipped, and ok is false.
func (in *input) moduleString(limit uint64) (b []byte, ok bool) {
	in.moduleOpcode(moduleString)
	at := in.offset()
	n, coded := in.length()
	stored := n
	switch {
	case coded && n != codedLZF:
		return in.codedString(n, at), true
	case coded:
		stored = in.count()
		n = in.count()
	}
	switch {
	case n > min(limit, in.maxString):
		in.skip(stored)
		return nil, false
	case coded:
		return in.decompress(stored, n, at), true
	}
	return in.take(n), true
}

func (e *encoder) moduleUints(all ...uint64) {
	for _, n := range all {
		e.buf = appendLength(append(e.buf, moduleUint), n)
	}
}

func (e *encoder) moduleDouble(f float64) {
	e.buf = binary.LittleEndian.AppendUint64(append(e.buf, moduleDouble), math.Float64bits(f))
}

func (e *encoder) endModule() { e.buf = append(e.buf, moduleEnd) }
