package lua

import (
	"fmt"
	"strings"
)

// maxResults limits the arguments and results, together, of unpack and similar functions.
const maxResults = 8000

func baseLibrary() library {
	return library{
		"assert": baseAssert, "error": baseError, "pcall": basePcall, "xpcall": baseXpcall, "select": baseSelect,
		"tonumber": baseToNumber, "tostring": baseToString, "type": baseType, "unpack": baseUnpack,
		"next": baseNext, "pairs": basePairs, "ipairs": baseIpairs, "rawequal": baseRawEqual, "rawget": baseRawGet, "rawset": baseRawSet,
		"getmetatable": baseGetMetatable, "setmetatable": baseSetMetatable, "loadstring": baseLoadString, "load": baseLoad,
		"collectgarbage": baseCollect, "gcinfo": baseGCInfo,
	}
}

func baseAssert(in *Interp, args []value) []value {
	if !in.checkAny(args, 1).truth() {
		text := "assertion failed!"
		if len(args) > 1 {
			text = in.checkText(args, 2)
		}
		in.fail("%s", text)
	}
	return args
}

func baseError(in *Interp, args []value) []value {
	v := arg(args, 1)
	level := in.optLong(args, 2, 1)
	if s, ok := toText(v); ok && level > 0 {
		v = in.text(in.where(level) + clip(s))
	}
	in.throw(v)
	return nil
}

// pcall calls fn in protected mode and returns its results or the Lua error that it raised. Fatal errors, such as
// cancellation, are not caught.
func (in *Interp) pcall(fn value, args []value) (ret []value, err *luaError) {
	at := in.stack
	held := in.holdings()
	defer func() {
		if in.raised == nil || in.raised.fatal != nil {
			return
		}
		_ = recover()
		err = in.raised
		in.raised = nil
		in.frame = at.frame
		in.top = at.top
		in.stackBytes = at.stackBytes
		in.nested = at.nested
		in.restore(held)
	}()
	return in.callFromNative(fn, args), nil
}

// basePcall implements Redis's version of pcall. If the error is a Redis error table, it returns the table's err
// field instead of the table.
func basePcall(in *Interp, args []value) []value {
	if len(args) == 0 { // Redis then calls the true that it pushed as the status
		args = append(args, boolean(true))
	}
	ret, err := in.pcall(args[0], args[1:])
	if err == nil {
		return in.frame.push(return1(args, boolean(true)), ret)
	}
	if err.memory {
		in.sweep(args[:0])
	}
	ret = return2(args, boolean(false), err.val)
	if err.val.bits == kindTable {
		text := err.val.table().getStr(nameErr)
		if !isText(text) {
			return append(ret, text)
		}
		ret[1] = text
	}
	return ret
}

func baseXpcall(in *Interp, args []value) []value {
	handler := arg(args, 2)
	in.checkAny(args, 2)
	ret, err := in.pcall(args[0], args[2:2])
	if err == nil {
		return in.frame.push(return1(args, boolean(true)), ret)
	}
	return return2(args, boolean(false), in.callErrorHandler(handler, err, args[2:2]))
}

// callErrorHandler passes err to the handler of xpcall and returns the handler's result. It follows C Lua in two
// details. An error in the handler is passed to the handler again, until those calls would overflow the C stack.
// The handler is not called for a memory error.
func (in *Interp) callErrorHandler(handler value, err *luaError, free []value) value {
	for depth := in.nested; !err.memory; depth++ {
		if handler.bits != kindFunction || depth >= maxNative+maxNative/8 {
			return in.text("error in error handling")
		}
		var ret []value
		ret, err = in.pcall(handler, append(free, err.val))
		if err == nil {
			return first(ret)
		}
	}
	in.sweep(free)
	return err.val
}

func baseSelect(in *Interp, args []value) []value {
	if v := arg(args, 1); v.bits == kindString && strings.HasPrefix(v.str().text, "#") {
		return return1(args, number(float64(len(args)-1)))
	}
	n := in.checkInt(args, 1)
	switch {
	case n < 0:
		n += len(args)
	case n > len(args):
		n = len(args)
	}
	if n < 1 {
		in.argError(1, "index out of range")
	}
	return args[n:]
}

func baseToNumber(in *Interp, args []value) []value {
	base := in.optLong(args, 2, 10)
	if base == 10 {
		if f, ok := in.toNumber(in.checkAny(args, 1)); ok {
			return return1(args, number(f))
		}
		return return1(args, value{})
	}
	s := in.checkText(args, 1)
	if base < 2 || base > 36 {
		in.argError(2, "base out of range")
	}
	if f, ok := in.parseBase(s, base); ok {
		return return1(args, number(f))
	}
	return return1(args, value{})
}

func baseToString(in *Interp, args []value) []value {
	return return1(args, in.toString(args[len(args):], in.checkAny(args, 1)))
}

// toString converts v as Lua's tostring does, calling its __tostring metamethod if it has one. The slice free is
// unused stack space for that call.
func (in *Interp) toString(free []value, v value) value {
	if h := in.metamethod(v, nameToString); !h.isNil() {
		return first(in.callValue(h, free, v))
	}
	if v.bits == kindString {
		return v
	}
	return in.text(plainText(v))
}

// plainText returns v as Lua's tostring formats it, but without calling metamethods.
func plainText(v value) string {
	if s, ok := toText(v); ok {
		return s
	}
	switch {
	case v.bits < kindString:
		return []string{"nil", "false", "true"}[v.bits]
	case v.bits == kindLight:
		return "userdata: (nil)"
	}
	return fmt.Sprintf("%s: 0x%x", v.typeName(), uintptr(v.ptr))
}

func baseType(in *Interp, args []value) []value {
	v := in.checkAny(args, 1)
	if v.isNumber() {
		return return1(args, text(typeNumber))
	}
	return return1(args, text(typeStrings[v.bits]))
}

func baseUnpack(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	from := in.optInt(args, 2, 1)
	to := in.optEnd(args, 3, t)
	if from > to {
		return nil
	}
	if n := to - from + 1; n <= 0 || n > maxResults-len(args) {
		in.fail("too many results to unpack")
	}
	in.spend((to - from) / 4)
	ret := args[:0]
	for i := range to - from + 1 {
		ret = append(ret, t.getInt(from+i))
	}
	return ret
}

func baseNext(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	k, v, ok := t.next(arg(args, 2))
	if !ok {
		in.throw(in.text("invalid key to 'next'"))
	}
	if k.isNil() {
		return return1(args, k)
	}
	return append(args[:0], k, v)
}

func basePairs(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	return append(args[:0], in.next, tableOf(t), value{})
}

func baseIpairs(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	return append(args[:0], in.inext, tableOf(t), number(0))
}

func nextIndex(in *Interp, args []value) []value {
	i := in.checkInt(args, 2) + 1
	t := in.checkTable(args, 1)
	v := t.getInt(i)
	if v.isNil() {
		return nil
	}
	return append(args[:0], number(float64(i)), v)
}

func baseRawEqual(in *Interp, args []value) []value {
	in.checkAny(args, 1)
	in.checkAny(args, 2)
	return return1(args, boolean(in.rawEqual(args[0], args[1])))
}

func baseRawGet(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	return return1(args, t.get(in.checkAny(args, 2)))
}

func baseRawSet(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	in.checkAny(args, 2)
	in.checkAny(args, 3)
	in.rawSet(t, args[1], args[2])
	return args[:1]
}

// rawSet sets t[k] = v without metamethods, for native functions. Unlike in.store, it raises errors without a
// source position.
func (in *Interp) rawSet(t *table, k, v value) {
	switch {
	case t.readOnly:
		in.throw(in.text("Attempt to modify a readonly table"))
	case k.isNil():
		in.throw(in.text("table index is nil"))
	case k.isNumber() && k.float() != k.float():
		in.throw(in.text("table index is NaN"))
	}
	t.set(k, v)
}

func baseGetMetatable(in *Interp, args []value) []value {
	m := in.metatable(in.checkAny(args, 1))
	if m == nil {
		return return1(args, value{})
	}
	if v := m.getStr(nameMetatable); !v.isNil() {
		return return1(args, v)
	}
	return return1(args, tableOf(m))
}

func baseSetMetatable(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	m := arg(args, 2)
	valid := m.isNil() || m.bits == kindTable
	if len(args) < 2 || !valid {
		in.argError(2, "nil or table expected")
	}
	if t.meta != nil && !t.meta.getStr(nameMetatable).isNil() {
		in.fail("cannot change a protected metatable")
	}
	if t.readOnly {
		in.throw(in.text("Attempt to modify a readonly table"))
	}
	t.meta = nil
	if m.bits == kindTable {
		t.meta = m.table()
	}
	return args[:1]
}

// loadChunk compiles source and returns the results of loadstring: the function, or nil and an error message.
func (in *Interp) loadChunk(args []value, source, name string) []value {
	in.spend(10 + min(len(name), maxMessage)/bytesPerStep)
	p, err := compileSource(in, source, name)
	if err != nil {
		return append(args[:0], value{}, in.text(err.Error()))
	}
	return return1(args, funcOf(&function{proto: p}))
}

func baseLoadString(in *Interp, args []value) []value {
	s := in.checkText(args, 1)
	name := s
	if !arg(args, 2).isNil() {
		name = in.checkText(args, 2)
	}
	return in.loadChunk(args, s, name)
}

func baseLoad(in *Interp, args []value) []value {
	fn := in.checkFunction(args, 1)
	name := "=(load)"
	if !arg(args, 2).isNil() {
		name = in.checkText(args, 2)
	}
	source := in.newBuffer()
	for {
		piece := first(in.callValue(fn, args[len(args):]))
		s, ok := toText(piece)
		if !ok && !piece.isNil() {
			source.finish()
			return append(args[:0], value{}, in.text("reader function must return a string"))
		}
		if s == "" {
			whole := source.finish()
			args = append(args, whole) // keep it reachable for memory accounting
			return in.loadChunk(args, whole.str().text, name)
		}
		source.write(s)
	}
}

func baseCollect(in *Interp, args []value) []value {
	option := "collect"
	if !arg(args, 1).isNil() {
		option = in.checkText(args, 1)
	}
	switch option {
	case "count":
		return return1(args, number(float64(in.heap.used)/1024))
	case "collect", "stop", "restart", "setpause", "setstepmul":
		return return1(args, number(0))
	case "step":
		return return1(args, boolean(true))
	}
	in.argError(1, "invalid option '"+clip(option)+"'")
	return nil
}

func baseGCInfo(in *Interp, args []value) []value {
	return return1(args, number(float64(in.heap.used/1024)))
}
