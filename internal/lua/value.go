package lua

import (
	"math"
	"strconv"
	"unsafe"
)

// A value is a Lua value in two words. For a non-number, n holds the kind and p points to the string, table,
// function or thread. For a number, n holds the inverted bits of the float64. The kinds thus correspond to NaNs
// that arithmetic never produces (NaN boxing), and the zero value is nil.
type value struct {
	ptr  unsafe.Pointer
	bits uint64
}

// The kinds of values. Any n greater than lastKind is a number.
const (
	kindNil uint64 = iota
	kindFalse
	kindTrue
	kindString
	kindTable
	kindFunction
	kindThread
	kindLight // cjson.null
	kindCell  // a boxed variable captured by closures; appears only in registers
	lastKind  = 15
)

var typeNames = [...]string{"nil", "boolean", "boolean", "string", "table", "function", "thread", "userdata"}

var typeStrings = [...]*str{newStr("nil"), newStr("boolean"), newStr("boolean"), newStr("string"), newStr("table"),
	newStr("function"), newStr("thread"), newStr("userdata")}

func number(f float64) value    { return value{bits: ^math.Float64bits(f)} }
func text(s *str) value         { return value{unsafe.Pointer(s), kindString} }
func tableOf(t *table) value    { return value{unsafe.Pointer(t), kindTable} }
func funcOf(f *function) value  { return value{unsafe.Pointer(f), kindFunction} }
func threadOf(t *thread) value  { return value{unsafe.Pointer(t), kindThread} }
func (v value) isNumber() bool  { return v.bits > lastKind }
func (v value) isNil() bool     { return v.bits == kindNil }
func (v value) truth() bool     { return v.bits > kindFalse }
func (v value) float() float64  { return math.Float64frombits(^v.bits) }
func (v value) str() *str       { return (*str)(v.ptr) }
func (v value) table() *table   { return (*table)(v.ptr) }
func (v value) fn() *function   { return (*function)(v.ptr) }
func (v value) thread() *thread { return (*thread)(v.ptr) }
func (v value) cell() *value    { return (*value)(v.ptr) }

// canonicalNumber returns f as a value, for floats decoded from untrusted bytes. It keeps only the sign of a NaN,
// so that the bits cannot be mistaken for another kind of value.
func canonicalNumber(f float64) value {
	if f != f {
		return number(math.Copysign(math.NaN(), f))
	}
	return number(f)
}

func boolean(b bool) value {
	if b {
		return value{bits: kindTrue}
	}
	return value{bits: kindFalse}
}

// typeName returns the Lua type name of v.
func (v value) typeName() string {
	if v.isNumber() {
		return "number"
	}
	return typeNames[v.bits]
}

// rawEqual reports whether a and b are equal, without calling metamethods.
func (m *meter) rawEqual(a, b value) bool {
	switch {
	case a.isNumber():
		return b.isNumber() && a.float() == b.float()
	case a.bits != b.bits:
		return false
	case a.bits == kindString:
		return a.ptr == b.ptr || m.equalStrings(a.str().text, b.str().text)
	}
	return a.bits < kindString || a.ptr == b.ptr
}

// toNumber converts a number or numeric string to a float64 and reports whether it succeeded.
func (m *meter) toNumber(v value) (float64, bool) {
	if v.isNumber() {
		return v.float(), true
	}
	if v.bits == kindString {
		return m.parseNumber(v.str().text)
	}
	return 0, false
}

// toText converts a string or number to a Go string. It returns false for other types.
func toText(v value) (string, bool) {
	if v.bits == kindString {
		return v.str().text, true
	}
	if v.isNumber() {
		var b [32]byte
		return string(appendNumber(b[:0], v.float())), true
	}
	return "", false
}

// appendNumber appends f as Lua formats it, with 14 significant digits.
func appendNumber(b []byte, f float64) []byte {
	negativeZero := f == 0 && math.Signbit(f)
	if n := int64(f); float64(n) == f && -1e14 < f && f < 1e14 && !negativeZero {
		return strconv.AppendInt(b, n, 10)
	}
	return appendG(b, f, 14)
}

// appendG appends a number as C's %g does.
func appendG(b []byte, f float64, precision int) []byte {
	switch {
	case math.IsNaN(f):
		if math.Signbit(f) {
			return append(b, "-nan"...)
		}
		return append(b, "nan"...)
	case math.IsInf(f, 0):
		if f < 0 {
			return append(b, "-inf"...)
		}
		return append(b, "inf"...)
	}
	return strconv.AppendFloat(b, f, 'g', precision, 64)
}

// toInt truncates f to an integer as C does on amd64: NaN and out-of-range values yield math.MinInt64.
func toInt(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}
