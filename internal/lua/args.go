package lua

import (
	"maps"
	"math"
	"slices"
)

// These read the arguments of native functions, counted from 1, as C Lua's auxiliary
// library does, with its errors.

func arg(args []value, n int) value {
	if n <= len(args) {
		return args[n-1]
	}
	return value{}
}

// return1 is one result; it takes the place of the arguments.
func return1(args []value, v value) []value { return append(args[:0], v) }

// return2 is two results.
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

// checkInt is an int of C, of 32 bits.
func (in *Interp) checkInt(args []value, n int) int {
	return int(int32(toInt(in.checkNumber(args, n))))
}

// checkLong is a long of C, clamped to the range of int.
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

// optEnd is an index up to which a table is read, its length if none is given.
func (in *Interp) optEnd(args []value, n int, t *table) int {
	if arg(args, n).isNil() {
		return t.length()
	}
	return in.checkInt(args, n)
}

func (in *Interp) checkTable(args []value, n int) *table {
	v := arg(args, n)
	if v.n != kindTable {
		in.argTypeError(args, n, "table")
	}
	return v.table()
}

func (in *Interp) checkFunction(args []value, n int) value {
	v := arg(args, n)
	if v.n != kindFunction {
		in.argTypeError(args, n, "function")
	}
	return v
}

// library is the functions of a table.
type library map[string]native

// addLibrary puts functions into a table, in the order of their names.
func (in *Interp) addLibrary(t *table, l library) *table {
	for _, name := range slices.Sorted(maps.Keys(l)) {
		t.setStr(constant(name), funcOf(&function{native: l[name]}))
	}
	return t
}
