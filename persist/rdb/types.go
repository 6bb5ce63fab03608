package rdb

import (
	"fmt"

	"github.com/residedb/reside/internal/effect"
)

// What may stand in front of a key, or instead of one.
const (
	opEnterpriseUse = 107 // of Redis Enterprise
	opSlotImport    = 243 // of Valkey
	opSlotInfo      = 244
	opFunction2     = 245
	opFunctionPre   = 246 // of a release candidate
	opModuleAux     = 247
	opIdle          = 248
	opFreq          = 249
	opAux           = 250
	opResizeDB      = 251
	opExpiryMs      = 252
	opExpiry        = 253
	opSelectDB      = 254
	opEOF           = 255
)

// valueType is how a value is laid out: the byte that says so, and whose it is.
type valueType uint16

// ofValkey marks the types that Valkey has added for itself.
const ofValkey valueType = 0x100

// typeOf is the type that a byte stands for.
func typeOf(b byte, valkey bool) valueType {
	if t := valueType(b); !valkey || t <= typeStream3 {
		return t
	}
	return ofValkey | valueType(b)
}

const (
	typeString        valueType = 0
	typeList          valueType = 1
	typeSet           valueType = 2
	typeZSet          valueType = 3 // scores as text
	typeHash          valueType = 4
	typeZSet2         valueType = 5
	typeModulePre     valueType = 6 // of a release candidate
	typeModule2       valueType = 7
	typeZipmap        valueType = 9
	typeListZiplist   valueType = 10
	typeIntset        valueType = 11
	typeZSetZiplist   valueType = 12
	typeHashZiplist   valueType = 13
	typeQuicklist     valueType = 14
	typeStream        valueType = 15
	typeHashListpack  valueType = 16
	typeZSetListpack  valueType = 17
	typeQuicklist2    valueType = 18
	typeStream2       valueType = 19
	typeSetListpack   valueType = 20
	typeStream3       valueType = 21
	typeHashTimedPre  valueType = 22 // of a release candidate
	typeHashTimedPre2 valueType = 23 // of a release candidate
	typeHashTimed     valueType = 24
	typeHashTimed2    valueType = 25 // a listpack
	typeHashValkey              = ofValkey | 22
)

// dataType is what files have to know of a type of values. Each stands in the file of its
// name.
type dataType struct {
	name   string               // as TYPE has it
	parts  int                  // of an element, as effects have it
	reads  map[valueType]layout // how its values may stand in a file
	writes valueType            // how they are written
	// element writes one.
	element func(e *encoder, parts [][]byte) error
	// chooseEncoding chooses how a value is written by its first elements, and what Build says of its
	// form. It is nil where all are written alike.
	chooseEncoding func(k *keyState, form int64, first [][]byte) valueEncoding
}

// types are the data types, by the numbers that effects have for them.
var types = [...]*dataType{
	effect.String: &stringType,
	effect.List:   &listType,
	effect.Set:    &setType,
	effect.ZSet:   &zsetType,
	effect.Hash:   &hashType,
	effect.Stream: &streamType,
}

// typeOfKind is nil for a kind that files cannot have.
func typeOfKind(kind int64) *dataType {
	if kind < 0 || kind >= int64(len(types)) {
		return nil
	}
	return types[kind]
}

// reading is how values are read that stand in a file in one way.
type reading struct {
	layout
	kind int64
}

// readings are those of all types.
var readings = readingsOf(types[:])

func readingsOf(types []*dataType) (all [2 * ofValkey]*reading) {
	for kind, d := range types {
		if d == nil {
			continue
		}
		for t, l := range d.reads {
			all[t] = &reading{l, int64(kind)}
		}
	}
	return all
}

// unsupportedType says what a value is that this library does not have, and whether it can be
// passed over; "" for damage.
func unsupportedType(t valueType) (what string, canSkip bool) {
	switch t {
	case typeModule2:
		return "a value of a module", true
	case typeModulePre:
		return "a module value in the format of a Redis 4.0 release candidate", false
	case typeHashTimedPre, typeHashTimedPre2:
		return "a hash in the format of a Redis 7.4 release candidate", false
	}
	return "", false
}

// partsOf is how many parts an element of a kind has, as an effect has it.
func partsOf(kind int64) int {
	if d := typeOfKind(kind); d != nil {
		return d.parts
	}
	return 1
}

// kindName is the name that TYPE has for a kind.
func kindName(kind int64) string {
	if d := typeOfKind(kind); d != nil {
		return d.name
	}
	return fmt.Sprintf("kind %d", kind)
}
