package lua

import (
	"math"

	"github.com/residedb/reside/internal/base/libm"
)

// metatable returns the metatable of v, or nil if it has none.
func (in *Interp) metatable(v value) *table {
	switch v.bits {
	case kindTable:
		return v.table().meta
	case kindString:
		return in.stringMeta
	}
	return nil
}

func (in *Interp) metamethod(v value, name *str) value {
	if m := in.metatable(v); m != nil {
		return m.getStr(name)
	}
	return value{}
}

// first returns the first value in ret, or nil if ret is empty.
func first(ret []value) value {
	if len(ret) == 0 {
		return value{}
	}
	return ret[0]
}

// maxChain limits the length of an __index or __newindex chain.
const maxChain = 100

// index returns o[k], following __index metamethods. The slice free is unused stack space for calling them, and s
// is the source position for errors.
func (in *Interp) index(free []value, o, k value, s *site) value {
	for range maxChain {
		var h value
		if o.bits == kindTable {
			t := o.table()
			if v := t.get(k); !v.isNil() || t.meta == nil {
				return v
			}
			h = t.meta.getStr(nameIndex)
			if h.isNil() {
				return value{}
			}
		} else {
			h = in.metamethod(o, nameIndex)
			if h.isNil() {
				in.typeError("index", o, s)
			}
		}
		if h.bits == kindFunction {
			if s != nil {
				in.frame.at = s
			}
			return first(in.callMeta(h, append(free, o, k)))
		}
		o = h
	}
	in.fail("loop in gettable")
	return value{}
}

// setIndex performs o[k] = v, following __newindex metamethods. The slice free is unused stack space for calling
// them, and s is the source position for errors.
func (in *Interp) setIndex(free []value, o, k, v value, s *site) {
	for range maxChain {
		var h value
		if o.bits == kindTable {
			t := o.table()
			if t.meta != nil && t.get(k).isNil() {
				h = t.meta.getStr(nameNewIndex)
			}
			if h.isNil() {
				in.frame.at = s
				in.store(t, k, v)
				return
			}
		} else {
			h = in.metamethod(o, nameNewIndex)
			if h.isNil() {
				in.typeError("index", o, s)
			}
		}
		if h.bits == kindFunction {
			in.frame.at = s
			in.callMeta(h, append(free, o, k, v))
			return
		}
		o = h
	}
	in.fail("loop in settable")
}

// store sets t[k] = v without metamethods. It raises an error if t is read-only or k is nil or NaN.
func (in *Interp) store(t *table, k, v value) {
	switch {
	case t.readOnly:
		in.fail("Attempt to modify a readonly table")
	case k.isNil():
		in.fail("table index is nil")
	case k.isNumber() && k.float() != k.float():
		in.fail("table index is NaN")
	}
	t.set(k, v)
}

// compute applies the arithmetic operator op to a and b. Negation ignores b.
func compute(op expOp, a, b float64) float64 {
	switch op {
	case expAdd:
		return plus(a, b)
	case expSub:
		return minus(a, b)
	case expMul:
		return fixNaN(a*b, a, b)
	case expDiv:
		return fixNaN(a/b, a, b)
	case expMod:
		return modulo(a, b)
	case expPow:
		return libm.Pow(a, b)
	}
	return -a
}

// modulo returns Lua's a % b, which is a - floor(a/b)*b. The explicit float64 conversion keeps the Go compiler from
// fusing the multiplication and subtraction, so that the product is rounded as in C Lua.
func modulo(a, b float64) float64 { return fixNaN(a-float64(math.Floor(a/b)*b), a, b) }

// arith is the slow path of arithmetic: it converts strings to numbers or calls a metamethod. sa and sb describe
// the operands for error messages.
func (f *frame) arith(op expOp, a, b value, sa, sb *site) value {
	x, ok := f.in.toNumber(a)
	y, ok2 := f.in.toNumber(b)
	if ok && ok2 {
		return number(compute(op, x, y))
	}
	f.at = sa
	name := nameUnm
	if op != expNegate {
		name = arithNames[op-expAdd]
	}
	h := f.in.metamethod(a, name)
	if h.isNil() {
		h = f.in.metamethod(b, name)
	}
	if h.isNil() {
		if ok {
			a = b
			sa = sb
		}
		f.in.typeError("perform arithmetic on", a, sa)
	}
	return first(f.in.callMeta(h, append(f.free(), a, b)))
}

// length returns #v. For values other than tables and strings it calls __len or raises an error at s.
func (f *frame) length(v value, s *site) value {
	switch v.bits {
	case kindTable:
		return number(float64(v.table().length()))
	case kindString:
		return number(float64(len(v.str().text)))
	}
	f.at = s
	h := f.in.metamethod(v, nameLen)
	if h.isNil() {
		f.in.typeError("get length of", v, s)
	}
	return first(f.in.callMeta(h, append(f.free(), v)))
}

// equal reports whether a == b, calling the __eq metamethod for tables.
func (in *Interp) equal(free []value, a, b value) bool {
	if in.rawEqual(a, b) {
		return true
	}
	if a.bits != kindTable || b.bits != kindTable {
		return false
	}
	h := in.comparisonMetamethod(a, b, nameEq)
	return !h.isNil() && first(in.callMeta(h, append(free, a, b))).truth()
}

// comparisonMetamethod returns the named metamethod if a and b have the same one, as Lua's comparisons require, and
// nil otherwise.
func (in *Interp) comparisonMetamethod(a, b value, name *str) value {
	h := in.metamethod(a, name)
	if !h.isNil() && in.rawEqual(h, in.metamethod(b, name)) {
		return h
	}
	return value{}
}

// less reports whether a < b, calling the __lt metamethod if needed.
func (in *Interp) less(free []value, a, b value) bool {
	switch {
	case a.isNumber() && b.isNumber():
		return a.float() < b.float()
	case a.bits == kindString && b.bits == kindString:
		return in.compareStrings(a.str().text, b.str().text) < 0
	}
	h := in.comparisonMetamethod(a, b, nameLt)
	if h.isNil() {
		in.orderError(a, b)
	}
	return first(in.callMeta(h, append(free, a, b))).truth()
}

// lessEqual reports whether a <= b, calling the __le metamethod or, failing that, __lt if needed.
func (in *Interp) lessEqual(free []value, a, b value) bool {
	switch {
	case a.isNumber() && b.isNumber():
		return a.float() <= b.float()
	case a.bits == kindString && b.bits == kindString:
		return in.compareStrings(a.str().text, b.str().text) <= 0
	}
	if h := in.comparisonMetamethod(a, b, nameLe); !h.isNil() {
		return first(in.callMeta(h, append(free, a, b))).truth()
	}
	h := in.comparisonMetamethod(b, a, nameLt)
	if h.isNil() {
		in.orderError(a, b)
	}
	return !first(in.callMeta(h, append(free, b, a))).truth()
}

func (in *Interp) orderError(a, b value) {
	x := a.typeName()
	y := b.typeName()
	if x == y {
		in.fail("attempt to compare two %s values", x)
	} else {
		in.fail("attempt to compare %s with %s", x, y)
	}
}
