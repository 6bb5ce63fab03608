package lua

import (
	"maps"
	"math"
	"slices"
)

// arg returns argument n of a native function, counting from 1, or nil if it is absent. Helpers such as checkInt
// number arguments in the same way, and raise the errors of C Lua's auxiliary library.
func arg(args []value, n int) value {
	if n <= len(args) {
		return args[n-1]
	}
	return value{}
}

// return1 returns v as the only result of a native function, reusing the memory of args.
func return1(args []value, v value) []value { return append(args[:0], v) }

// return2 returns a and b as the results of a native function, reusing the memory of args.
func return2(args []value, a, b value) []value { return append(args[:0], a, b) }

func (in *Interp) checkAny(args []value, n int) value {
	if n > len(args) {
		in.argError(n, "value expected")
	}
	return args[n-1]
}

func (in *Interp) checkText(args []value, n int) string {
	s, ok := toText(arg(args, n))
	if !ok {
		in.argTypeError(args, n, "string")
	}
	return s
}

func (in *Interp) checkNumber(args []value, n int) float64 {
	f, ok := in.toNumber(arg(args, n))
	if !ok {
		in.argTypeError(args, n, "number")
	}
	return f
}

// checkInt returns argument n converted to a 32-bit C int. It raises an error if the argument is not a number.
func (in *Interp) checkInt(args []value, n int) int {
	return int(int32(toInt(in.checkNumber(args, n))))
}

// checkLong returns argument n converted to a C long and clamped to the range of int. It raises an error if the
// argument is not a number.
func (in *Interp) checkLong(args []value, n int) int {
	return int(min(max(toInt(in.checkNumber(args, n)), math.MinInt), math.MaxInt))
}

func (in *Interp) optLong(args []value, n, def int) int {
	if arg(args, n).isNil() {
		return def
	}
	return in.checkLong(args, n)
}

func (in *Interp) optInt(args []value, n, def int) int {
	if arg(args, n).isNil() {
		return def
	}
	return in.checkInt(args, n)
}

// optEnd returns argument n as the last index of a range in t, or the length of t if the argument is nil or absent.
func (in *Interp) optEnd(args []value, n int, t *table) int {
	if arg(args, n).isNil() {
		return t.length()
	}
	return in.checkInt(args, n)
}

func (in *Interp) checkTable(args []value, n int) *table {
	v := arg(args, n)
	if v.bits != kindTable {
		in.argTypeError(args, n, "table")
	}
	return v.table()
}

func (in *Interp) checkFunction(args []value, n int) value {
	v := arg(args, n)
	if v.bits != kindFunction {
		in.argTypeError(args, n, "function")
	}
	return v
}

// A library maps names to the native functions of a Lua library table.
type library map[string]native

// addLibrary adds the functions of l to t in name order, and returns t.
func (in *Interp) addLibrary(t *table, l library) *table {
	for _, name := range slices.Sorted(maps.Keys(l)) {
		t.setStr(constant(name), funcOf(&function{native: l[name]}))
	}
	return t
}
