package rdbfile

import (
	"fmt"
	"sync"

	"github.com/residedb/reside/internal/effect"
)

// Opcodes that may appear before a key or in place of one.
const (
	opEnterpriseUse  = 107 // Redis Enterprise only
	opEnterpriseSlot = 121 // Redis Enterprise only: the hash slot of the next key
	opNoEvict        = 241 // Redis only: the next key is never evicted
	opHashTemplate   = 242 // Redis only
	opCommand        = 242 // Valkey only: a write that was made during a full sync
	opSlotImport     = 243 // Valkey only
	opKeyMeta        = 243 // Redis only: data that modules have attached to the next key
	opSlotInfo       = 244
	opFunction2      = 245
	opFunctionPre    = 246 // release candidates only
	opModuleAux      = 247
	opIdle           = 248
	opFreq           = 249
	opAux            = 250
	opResizeDB       = 251
	opExpiryMs       = 252
	opExpiry         = 253
	opSelectDB       = 254
	opEOF            = 255
)

// valueType identifies the encoding of a value: its RDB type byte, combined with ofValkey for Valkey's own types.
type valueType uint16

// ofValkey flags the value types that are specific to Valkey.
const ofValkey valueType = 0x100

// typeOf returns the valueType for the type byte b. valkey is true if the data is in Valkey's own format.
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
	typeModulePre     valueType = 6 // release candidates only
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
	typeHashTimedPre  valueType = 22 // release candidates only
	typeHashTimedPre2 valueType = 23 // release candidates only
	typeHashTimed     valueType = 24
	typeHashTimed2    valueType = 25 // a listpack
	typeStream4       valueType = 26 // with idempotent producers
	typeStream5       valueType = 27 // with released entries
	typeArray         valueType = 28
	typeHashValkey              = ofValkey | 22
)

// The value types of Redis 8.10 and 8.12, and of Valkey 9.2.
const (
	typeHashNamedListpack valueType = 29
	typeHashRefListpack   valueType = 30
	typeHashNamed         valueType = 31
	typeHashRef           valueType = 32
	typeBitmap            valueType = 33
	typeSetTimedListpack  valueType = 34
	typeSetTimed          valueType = 35
	typePathHash                    = ofValkey | 23
)

// dataType describes how one data type is read from and written to RDB files. Each is defined in the source file of
// the same name.
type dataType struct {
	name   string    // as reported by TYPE
	parts  int       // blobs per element in an effect
	reads  []layout  // decoders, by encoding
	writes valueType // default encoding for writing
	// modules holds the decoders of a type that Redis implements in a module, by the version of the encoding.
	modules []layout
	// element encodes one element.
	element func(e *encoder, parts [][]byte) error
	// chooseEncoding selects the encoding of a value from the flags of its Build effect and its first elements. If
	// it is nil, writes is always used.
	chooseEncoding func(k *keyState, form int64, first [][]byte) valueEncoding
	// end, if not nil, encodes the data that follows the last element.
	end func(e *encoder)
}

// types lists the data types, indexed by effect kind.
var types = [...]*dataType{
	effect.String: &stringType,
	effect.List:   &listType,
	effect.Set:    &setType,
	effect.ZSet:   &zsetType,
	effect.Hash:   &hashType,
	effect.Stream: &streamType,
	effect.JSON:   &jsonType,
	effect.Bloom:  &bloomType,
}

// typeOfKind returns the dataType for an effect kind, or nil if RDB files cannot hold that kind.
func typeOfKind(kind int64) *dataType {
	if kind < 0 || kind >= int64(len(types)) {
		return nil
	}
	return types[kind]
}

// reading pairs the decoder for one value encoding with the effect kind it produces.
type reading struct {
	layout
	kind int64
}

// readings holds the decoders of all supported encodings, indexed by valueType. An initializer would link them into
// every program.
var (
	readings     [2 * ofValkey]*reading
	readingsOnce sync.Once
)

// readingOf returns the decoder of an encoding, or nil.
func readingOf(t valueType) *reading {
	readingsOnce.Do(fillReadings)
	return readings[t]
}

func fillReadings() {
	for kind, d := range types {
		if d == nil {
			continue
		}
		for t, l := range d.reads {
			if l != nil {
				readings[t] = &reading{l, int64(kind)}
			}
		}
	}
}

// unsupportedType returns a description of the unsupported value type t, and whether such a value can be skipped.
// It returns "" for an unknown type, which indicates corruption or a newer format.
func unsupportedType(t valueType) (what string, canSkip bool) {
	switch t {
	case typeModule2:
		return "a value of a module", true
	case typeArray:
		return "an array", true
	case typePathHash:
		return "a path hash", true
	case typeModulePre:
		return "a module value in the format of a Redis 4.0 release candidate", false
	case typeHashTimedPre, typeHashTimedPre2:
		return "a hash in the format of a Redis 7.4 release candidate", false
	}
	return "", false
}

// kindUnsupported is the Kind that Options.Keep receives for a value of an unsupported type. No effect has it.
const kindUnsupported = -1

// partsOf returns the number of blobs that make up one element of the given kind in an effect.
func partsOf(kind int64) int {
	if d := typeOfKind(kind); d != nil {
		return d.parts
	}
	return 1
}

// kindName returns the name that the TYPE command reports for kind.
func kindName(kind int64) string {
	if d := typeOfKind(kind); d != nil {
		return d.name
	}
	if kind == kindUnsupported {
		return "unsupported"
	}
	return fmt.Sprintf("kind %d", kind)
}
