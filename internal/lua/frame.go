package lua

import "unsafe"

// A frame is an active function call, like CallInfo in C Lua. Frames form a linked list and are reused.
type frame struct {
	regs       []value // registers; the slice's spare capacity is free stack space
	in         *Interp
	fn         *function // nil for a native function that calls back into Lua
	at         *site     // source position of the current operation
	varargs    []value   // the values of ...
	ret        []value   // the results
	tail       *function // the function to tail-call, with ret as its arguments
	tailCalled bool      // the frame was reused by a tail call
	depth      int32     // call depth, including this call
	spill      []value   // the most recent argument or result list that did not fit in a chunk
	prev       *frame
	next       *frame
}

// A function is a Lua closure or a native function, with its upvalues.
type function struct {
	proto  *proto
	native native
	ups    []*value
	seen   uint16 // epoch of the last memory measurement that counted it
	shared bool   // the main function of a Script, which is immutable
}

// A native is a Lua function implemented in Go. Its arguments and results are valid only until the next call, and
// the results may overwrite the arguments.
type native func(in *Interp, args []value) []value

// A proto is an immutable compiled function prototype.
type proto struct {
	body       exec
	params     int
	isVararg   bool
	arg        int   // register of the implicit arg table, or -1 if it is not needed
	cells      []int // registers of the parameters captured by closures
	ups        []upvalue
	size       int // number of registers
	stackBytes int // estimated Go stack usage of one call
	steps      int // cost of running the body once, excluding loop iterations
	line       int
	chunk      *chunk
}

// An upvalue describes where a new closure finds a captured variable: in a register of the enclosing function, or
// among that function's upvalues.
type upvalue struct {
	register bool
	index    int
}

// frameSize is the size of a frame in bytes.
const frameSize = int(unsafe.Sizeof(frame{}))

// call calls fn and returns its results. args must be at the top of the value stack. Tail calls reuse the frame.
func (in *Interp) call(fn *function, args []value) []value {
	if fn.native != nil {
		in.steps--
		if in.steps < 0 {
			in.checkpoint(args[len(args):])
		}
		return fn.native(in, args)
	}
	frame := in.frame.next
	if frame == nil {
		frame = in.newFrame()
	}
	top := in.top
	stackBytes := in.stackBytes
	var sig signal
	for frame.tailCalled = false; ; frame.tailCalled = true {
		in.stackBytes = stackBytes + fn.proto.stackBytes
		if in.stackBytes > in.peak {
			in.growStack(in.stackBytes)
		}
		in.frame = frame
		frame.begin(fn, args)
		in.steps -= fn.proto.steps
		if in.steps < 0 {
			in.checkpoint(frame.free())
		}
		sig = fn.proto.body(frame)
		if sig != sigTailCall {
			break
		}
		fn = frame.tail
		args = frame.prev.push(args[:0], frame.ret)
		in.top = top
	}
	in.top = top
	in.stackBytes = stackBytes
	in.frame = frame.prev
	if sig == sigNext {
		return nil
	}
	return frame.ret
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

// begin sets up the frame for a call of fn: it allocates the registers and stores the parameters from args in the
// first ones.
func (f *frame) begin(fn *function, args []value) {
	proto := fn.proto
	f.fn = fn
	f.at = nil
	n := len(args)
	r := args[:0]
	if proto.isVararg {
		r = args[n:]
		f.varargs = args[min(n, proto.params):]
	}
	if cap(r) < proto.size {
		r = f.in.grow(proto.size)
	} else {
		r = r[:proto.size]
	}
	if proto.isVararg || cap(args) == 0 || &r[0] != &args[:1][0] {
		copy(r, args[:min(n, proto.params)])
	}
	for i := n; i < proto.params; i++ {
		r[i] = value{}
	}
	if proto.isVararg {
		r[proto.params] = value{} // the implicit arg variable
	}
	f.regs = r
	if proto.cells != nil || proto.arg >= 0 {
		f.boxParams(proto)
	}
}

// boxParams moves the parameters that closures capture into heap cells, and creates the implicit arg table if p
// needs it.
func (f *frame) boxParams(p *proto) {
	if p.arg >= 0 {
		t := f.in.newTable(len(f.varargs), 1)
		copy(t.array, f.varargs)
		t.setStr(constant("n"), number(float64(len(f.varargs))))
		f.regs[p.arg] = tableOf(t)
	}
	for _, i := range p.cells {
		f.regs[i] = f.in.cell(f.regs[i])
	}
}

// cell boxes v in a heap cell, so that closures can share the variable.
func (in *Interp) cell(v value) value {
	in.heap.charge(valueSize)
	return value{unsafe.Pointer(&v), kindCell}
}

// closure creates a closure of p that captures its upvalues from f.
func (f *frame) closure(p *proto) value {
	f.in.heap.charge(functionSize + upvalueSize*len(p.ups))
	fn := &function{proto: p}
	if len(p.ups) > 0 {
		fn.ups = make([]*value, len(p.ups))
	}
	for i, u := range p.ups {
		if u.register {
			fn.ups[i] = f.regs[u.index].cell()
		} else {
			fn.ups[i] = f.fn.ups[u.index]
		}
	}
	return funcOf(fn)
}

// nativeClosure returns a Lua function that calls f. a and b are the values that f captures; they are recorded so
// that memory accounting finds them.
func (in *Interp) nativeClosure(f native, a, b value) value {
	in.heap.charge(functionSize + 2*upvalueSize)
	c := &struct {
		function
		cells  [2]*value
		values [2]value
	}{values: [2]value{a, b}}
	c.cells = [2]*value{&c.values[0], &c.values[1]}
	c.native = f
	c.ups = c.cells[:]
	return funcOf(&c.function)
}

// free returns the unused stack space after the frame's registers, as an empty slice to append to.
func (f *frame) free() []value { return f.regs[len(f.regs):] }

// callValue calls fn, which may be any callable Lua value, from a native function. It copies args into the slice
// free, which must be unused stack space.
func (in *Interp) callValue(fn value, free []value, args ...value) []value {
	return in.callFromNative(fn, append(free, args...))
}

// callFromNative calls fn from a native function. args must already be at the top of the value stack.
func (in *Interp) callFromNative(fn value, args []value) []value {
	f := in.enterNative(args)
	ret := in.callMeta(fn, args)
	in.frame = f.prev
	return ret
}

// nativeSite is the placeholder source position in the frames of native functions.
var nativeSite = &site{}

// enterNative pushes and returns a call frame for the running native (Go) function, whose arguments are args. Lua
// functions that it calls then see it as their caller. The frame has no source position, so an error that an
// operator raises in it, such as a failed comparison, has no "script:line:" prefix.
func (in *Interp) enterNative(args []value) *frame {
	f := in.frame.next
	if f == nil {
		f = in.newFrame()
	}
	f.fn = nil
	f.tailCalled = false
	f.regs = args
	f.at = nativeSite
	in.frame = f
	return f
}

// callMeta calls fn as a metamethod or callback of the running function. As in C Lua, such calls have a much lower
// nesting limit (maxNative) than ordinary Lua calls.
func (in *Interp) callMeta(fn value, args []value) []value {
	in.nested++
	if in.nested >= maxNative {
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

// callee returns the function and arguments for a call of the value fn. If fn is not a function, it returns the
// __call metamethod with fn prepended to args, or raises a type error at s.
func (in *Interp) callee(fn value, args []value, s *site) (*function, []value) {
	if fn.bits == kindFunction {
		return fn.fn(), args
	}
	h := in.metamethod(fn, nameCall)
	if h.bits != kindFunction {
		in.typeError("call", fn, s)
	}
	args = append(args, value{})
	copy(args[1:], args)
	args[0] = fn
	return h.fn(), args
}
