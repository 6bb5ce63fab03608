package lua

import (
	"math"
	"strconv"
	"unsafe"
)

// value is any value of Lua in two words. What is no number has its kind in n, and p
// points to the string, table or function. A number has its bits in n, inverted: so the
// kinds stand for NaNs that arithmetic never makes, and the zero value is nil.
type value struct {
	p unsafe.Pointer
	n uint64
}

// The kinds of values. A greater n is a number.
const (
	kindNil uint64 = iota
	kindFalse
	kindTrue
	kindString
	kindTable
	kindFunction
	kindThread
	kindLight // cjson.null
	kindCell  // in registers only: a variable that closures share
	lastKind  = 15
)

var typeNames = [...]string{"nil", "boolean", "boolean", "string", "table", "function", "thread", "userdata"}

var typeStrings = [...]*str{newStr("nil"), newStr("boolean"), newStr("boolean"), newStr("string"), newStr("table"),
	newStr("function"), newStr("thread"), newStr("userdata")}

func number(f float64) value    { return value{n: ^math.Float64bits(f)} }
func text(s *str) value         { return value{unsafe.Pointer(s), kindString} }
func tableOf(t *table) value    { return value{unsafe.Pointer(t), kindTable} }
func funcOf(f *function) value  { return value{unsafe.Pointer(f), kindFunction} }
func threadOf(t *thread) value  { return value{unsafe.Pointer(t), kindThread} }
func (v value) isNumber() bool  { return v.n > lastKind }
func (v value) isNil() bool     { return v.n == kindNil }
func (v value) truth() bool     { return v.n > kindFalse }
func (v value) float() float64  { return math.Float64frombits(^v.n) }
func (v value) str() *str       { return (*str)(v.p) }
func (v value) table() *table   { return (*table)(v.p) }
func (v value) fn() *function   { return (*function)(v.p) }
func (v value) thread() *thread { return (*thread)(v.p) }
func (v value) cell() *value    { return (*value)(v.p) }

// canonicalNumber is number for bits that come from outside: of a NaN it keeps the sign only.
func canonicalNumber(f float64) value {
	if f != f {
		return number(math.Copysign(math.NaN(), f))
	}
	return number(f)
}

func boolean(b bool) value {
	if b {
		return value{n: kindTrue}
	}
	return value{n: kindFalse}
}

// typeName is the name of the value's type.
func (v value) typeName() string {
	if v.isNumber() {
		return "number"
	}
	return typeNames[v.n]
}

// rawEqual is equality without metamethods.
func (m *meter) rawEqual(a, b value) bool {
	switch {
	case a.isNumber():
		return b.isNumber() && a.float() == b.float()
	case a.n != b.n:
		return false
	case a.n == kindString:
		return a.p == b.p || m.equalStrings(a.str().s, b.str().s)
	}
	return a.n < kindString || a.p == b.p
}

// toNumber is the number that a value is or, as text, stands for.
func (m *meter) toNumber(v value) (float64, bool) {
	if v.isNumber() {
		return v.float(), true
	}
	if v.n == kindString {
		return m.parseNumber(v.str().s)
	}
	return 0, false
}

// toText is the text of a string or a number.
func toText(v value) (string, bool) {
	if v.n == kindString {
		return v.str().s, true
	}
	if v.isNumber() {
		var b [32]byte
		return string(appendNumber(b[:0], v.float())), true
	}
	return "", false
}

// appendNumber appends a number as Lua prints it, with 14 digits.
func appendNumber(b []byte, f float64) []byte {
	if n := int64(f); float64(n) == f && -1e14 < f && f < 1e14 && (n != 0 || !math.Signbit(f)) {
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

// toInt turns a number into an integer as C does on amd64: without its fraction, and what
// does not fit is the least integer.
func toInt(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}
