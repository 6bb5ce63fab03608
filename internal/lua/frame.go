package lua

import "unsafe"

// frame is a call of a function that runs. Frames stand in a list and are used again.
type frame struct {
	r          []value // registers; what is behind them, up to the capacity, is free
	in         *Interp
	fn         *function // nil for a native function that calls back
	at         *site     // what is done just now
	varargs    []value   // arguments that stand for ...
	ret        []value   // the results
	tail       *function // what is to be called in this one's place, with ret
	tailCalled bool      // it took the place of another
	depth      int32     // calls in progress, with this one
	spill      []value   // the last list of arguments or results that did not fit in a chunk
	prev       *frame
	next       *frame
}

// function is a function with the variables that it shares.
type function struct {
	proto  *proto
	native native
	ups    []*value
	seen   uint16 // when it was weighed
	shared bool   // the main function of a Script, which is immutable
}

// native is a function in Go. The results are borrowed until the next call, as are the
// arguments; they may stand where the arguments stood.
type native func(in *Interp, args []value) []value

// proto is a function as it was compiled. It does not change.
type proto struct {
	body       exec
	params     int
	isVararg   bool
	arg        int   // the register of the table arg, -1 if it is not needed
	cells      []int // registers of parameters that functions inside use
	ups        []upvalue
	size       int // registers
	stackBytes int // estimated bytes of Go stack that a call takes
	steps      int // the work of running the body once, without its loops
	line       int
	chunk      *chunk
}

// upvalue tells where a new closure finds a variable: in a register of the function that
// makes it, or among its own upvalues.
type upvalue struct {
	register bool
	index    int
}

// frameSize is the size of a frame in bytes.
const frameSize = int(unsafe.Sizeof(frame{}))

// call runs a function. Its arguments are the end of what is used of the stack.
func (in *Interp) call(fn *function, args []value) []value {
	if fn.native != nil {
		if in.steps--; in.steps < 0 {
			in.checkpoint(args[len(args):])
		}
		return fn.native(in, args)
	}
	f := in.frame.next
	if f == nil {
		f = in.newFrame()
	}
	top, weight := in.top, in.stackBytes
	var sig signal
	for f.tailCalled = false; ; f.tailCalled = true {
		if in.stackBytes = weight + fn.proto.stackBytes; in.stackBytes > in.peak {
			in.growStack(in.stackBytes)
		}
		in.frame = f
		f.begin(fn, args)
		if in.steps -= fn.proto.steps; in.steps < 0 {
			in.checkpoint(f.free())
		}
		if sig = fn.proto.body(f); sig != sigTailCall {
			break
		}
		fn, args = f.tail, f.prev.push(args[:0], f.ret)
		in.top = top
	}
	in.top, in.stackBytes = top, weight
	in.frame = f.prev
	if sig == sigNext {
		return nil
	}
	return f.ret
}

func (in *Interp) newFrame() *frame {
	if in.frame.depth == maxCalls {
		in.fail("stack overflow")
	}
	in.heap.charge(frameSize)
	f := &frame{in: in, prev: in.frame, depth: in.frame.depth + 1}
	in.frame.next = f
	return f
}

// begin gives a function its registers: they begin with the parameters.
func (f *frame) begin(fn *function, args []value) {
	p := fn.proto
	f.fn, f.at = fn, nil
	n := len(args)
	r := args[:0]
	if p.isVararg {
		r = args[n:]
		f.varargs = args[min(n, p.params):]
	}
	if cap(r) < p.size {
		r = f.in.grow(p.size)
	} else {
		r = r[:p.size]
	}
	if p.isVararg || cap(args) == 0 || &r[0] != &args[:1][0] {
		copy(r, args[:min(n, p.params)])
	}
	for i := n; i < p.params; i++ {
		r[i] = value{}
	}
	if p.isVararg {
		r[p.params] = value{} // arg
	}
	f.r = r
	if p.cells != nil || p.arg >= 0 {
		f.boxParams(p)
	}
}

// boxParams moves parameters that closures use to memory of their own.
func (f *frame) boxParams(p *proto) {
	if p.arg >= 0 {
		t := f.in.newTable(len(f.varargs), 1)
		copy(t.array, f.varargs)
		t.setStr(constant("n"), number(float64(len(f.varargs))))
		f.r[p.arg] = tableOf(t)
	}
	for _, i := range p.cells {
		f.r[i] = f.in.cell(f.r[i])
	}
}

// cell puts a value where closures can share it.
func (in *Interp) cell(v value) value {
	in.heap.charge(valueSize)
	return value{unsafe.Pointer(&v), kindCell}
}

// closure makes a function of a prototype.
func (f *frame) closure(p *proto) value {
	f.in.heap.charge(functionSize + upvalueSize*len(p.ups))
	fn := &function{proto: p}
	if len(p.ups) > 0 {
		fn.ups = make([]*value, len(p.ups))
	}
	for i, u := range p.ups {
		if u.register {
			fn.ups[i] = f.r[u.index].cell()
		} else {
			fn.ups[i] = f.fn.ups[u.index]
		}
	}
	return funcOf(fn)
}

// nativeClosure returns a function that calls f. It records two values that f refers to, so that
// they are weighed.
func (in *Interp) nativeClosure(f native, a, b value) value {
	in.heap.charge(functionSize + 2*upvalueSize)
	c := &struct {
		function
		cells  [2]*value
		values [2]value
	}{values: [2]value{a, b}}
	c.cells = [2]*value{&c.values[0], &c.values[1]}
	c.native, c.ups = f, c.cells[:]
	return funcOf(&c.function)
}

// free is the stack behind the registers.
func (f *frame) free() []value { return f.r[len(f.r):] }

// callValue is how native functions call: fn may be any value, free is stack that is not used.
func (in *Interp) callValue(fn value, free []value, args ...value) []value {
	return in.callFromNative(fn, append(free, args...))
}

// callFromNative is back with arguments that stand at the end of the stack.
func (in *Interp) callFromNative(fn value, args []value) []value {
	f := in.enterNative(args)
	ret := in.callMeta(fn, args)
	in.frame = f.prev
	return ret
}

// nativeSite stands in the frames of native functions.
var nativeSite = &site{}

// enterNative gives a native function a frame of its own: what it calls sees it there, and
// errors of the language's operators name no place then.
func (in *Interp) enterNative(args []value) *frame {
	f := in.frame.next
	if f == nil {
		f = in.newFrame()
	}
	f.fn, f.tailCalled, f.r, f.at = nil, false, args, nativeSite
	in.frame = f
	return f
}

// callMeta calls a metamethod for the function that runs. How deep such calls may go, C Lua
// limits much more than calls of the language.
func (in *Interp) callMeta(fn value, args []value) []value {
	if in.nested++; in.nested >= maxNative {
		in.nested--
		in.fail("C stack overflow")
	}
	callee, args := in.callee(fn, args, nil)
	in.needStack(nativeStackBytes)
	in.stackBytes += nativeStackBytes
	ret := in.call(callee, args)
	in.stackBytes -= nativeStackBytes
	in.nested--
	return ret
}

// callee is the function to call for a value, which a metamethod may be.
func (in *Interp) callee(fn value, args []value, s *site) (*function, []value) {
	if fn.n == kindFunction {
		return fn.fn(), args
	}
	h := in.metamethod(fn, nameCall)
	if h.n != kindFunction {
		in.typeError("call", fn, s)
	}
	args = append(args, value{})
	copy(args[1:], args)
	args[0] = fn
	return h.fn(), args
}
