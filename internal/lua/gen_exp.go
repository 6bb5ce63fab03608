package lua

// eval compiles e as an expression that yields exactly one value.
func (g *gen) eval(e *exp) eval {
	free := g.free
	g.enterLevel()
	x := g.value(e)
	g.depth--
	g.free = free
	return x
}

func (g *gen) value(expr *exp) eval {
	if expr.spine > maxSpine {
		return g.chain(expr)
	}
	switch expr.op {
	case expRegister:
		at := expr.up
		return func(f *frame) value { return f.regs[at] }
	case expNil, expFalse, expTrue, expNumber, expString:
		v := literal(expr)
		return func(*frame) value { return v }
	case expFunction:
		p := g.function(expr.fn, g.outer+g.depth)
		return func(f *frame) value { return f.closure(p) }
	case expLocal:
		at := expr.variable.slot
		if expr.variable.shared {
			return func(f *frame) value { return *f.regs[at].cell() }
		}
		return func(f *frame) value { return f.regs[at] }
	case expUpvalue:
		up := expr.up
		return func(f *frame) value { return *f.fn.ups[up] }
	case expGlobal:
		return g.global(expr)
	case expIndex:
		return g.index(expr)
	case expCall, expMethod, expDots:
		return g.firstValue(g.many(expr))
	case expParen:
		return g.eval(expr.left)
	case expTable:
		return g.table(expr)
	case expConcat:
		return g.concat(expr)
	case expAnd, expOr:
		return g.andOr(expr)
	case expEq, expNe, expLt, expLe, expGt, expGe, expNot:
		t := g.test(expr)
		return func(f *frame) value { return boolean(t(f)) }
	case expLength:
		a := g.eval(expr.left)
		s := g.namedSite(expr.line, expr.left)
		return func(f *frame) value { return f.length(a(f), s) }
	}
	return g.arith(expr)
}

func literal(e *exp) value {
	switch e.op {
	case expFalse, expTrue:
		return boolean(e.op == expTrue)
	case expNumber:
		return number(e.num)
	case expString:
		return text(e.str)
	}
	return value{}
}

// firstValue adapts a compiled multi-value expression to yield only its first value, or nil if it has none.
func (g *gen) firstValue(list many) eval {
	return func(f *frame) value {
		if ret := list(f); len(ret) > 0 {
			return ret[0]
		}
		return value{}
	}
}

func (g *gen) global(e *exp) eval {
	name := e.str
	s := g.site(e)
	return func(f *frame) value {
		if v := f.in.globals.getStr(name); !v.isNil() {
			return v
		}
		return f.in.index(f.free(), tableOf(f.in.globals), text(name), s)
	}
}

func (g *gen) index(expr *exp) eval {
	site := g.namedSite(expr.line, expr.left)
	if expr.right.op == expString {
		o := g.eval(expr.left)
		name := expr.right.str
		return func(f *frame) value {
			t := o(f)
			if t.bits == kindTable {
				if v := t.table().getStr(name); !v.isNil() {
					return v
				}
			}
			return f.in.index(f.free(), t, text(name), site)
		}
	}
	if expr.right.op == expNumber && expr.right.num == float64(int(expr.right.num)) {
		o := g.eval(expr.left)
		i := int(expr.right.num)
		return func(f *frame) value {
			t := o(f)
			if t.bits == kindTable {
				if v := t.table().getInt(i); !v.isNil() {
					return v
				}
			}
			return f.in.index(f.free(), t, number(float64(i)), site)
		}
	}
	o, k := g.pair(expr.left, expr.right)
	return func(f *frame) value {
		t := o(f)
		i := k(f)
		if t.bits == kindTable {
			if v := t.table().get(i); !v.isNil() {
				return v
			}
		}
		return f.in.index(f.free(), t, i, site)
	}
}

func (g *gen) andOr(e *exp) eval {
	a := g.eval(e.left)
	b := g.eval(e.right)
	and := e.op == expAnd
	return func(f *frame) value {
		if v := a(f); v.truth() != and {
			return v
		}
		return b(f)
	}
}

// list compiles an expression list, whose last expression may yield any number of values.
func (g *gen) list(list []*exp) many {
	if len(list) == 1 && list[0].isMulti() {
		return g.many(list[0])
	}
	defer g.nestBy(1)()
	at := g.free
	var evals []eval
	var last many
	for i, e := range list {
		if i == len(list)-1 && e.isMulti() {
			last = g.many(e)
			break
		}
		evals = append(evals, g.eval(e))
		g.reserveRegs(1)
	}
	g.free = at
	n := len(evals)
	return func(f *frame) []value {
		for i, e := range evals {
			f.regs[at+i] = e(f)
		}
		if last == nil {
			return f.regs[at : at+n]
		}
		return f.push(f.regs[at:at+n], last(f))
	}
}

// many compiles e as an expression that yields all of its values.
func (g *gen) many(e *exp) many {
	free := g.free
	g.enterLevel()
	defer func() {
		g.depth--
		g.free = free
	}()
	switch e.op {
	case expDots:
		return func(f *frame) []value { return f.varargs }
	case expMethod:
		return g.method(e)
	case expCall:
		return g.call(e)
	}
	v := g.eval(e)
	at := g.reserveRegs(1)
	return func(f *frame) []value {
		f.regs[at] = v(f)
		return f.regs[at : at+1]
	}
}

func (g *gen) call(e *exp) many {
	fn := g.eval(e.left)
	s := g.namedSite(e.line, e.left)
	at := g.reserveRegs(1) // holds the callee, for memory accounting
	args := g.arguments(e.list)
	return func(f *frame) []value {
		callee := fn(f)
		f.regs[at] = callee
		list := args(f)
		f.at = s
		if callee.bits == kindFunction {
			return f.in.call(callee.fn(), list)
		}
		return f.in.call(f.in.callee(callee, list, s))
	}
}

// arguments compiles the argument list of a call, with fast paths for up to two arguments. The arguments become the
// callee's first registers, so they are always placed after all registers in use.
func (g *gen) arguments(list []*exp) many {
	at := g.free
	switch {
	case len(list) == 0:
		return func(f *frame) []value { return f.regs[at:at] }
	case len(list) == 1 && list[0].isMulti():
		all := g.many(list[0])
		return func(f *frame) []value { return f.push(f.regs[at:at], all(f)) }
	case len(list) == 1:
		a := g.eval(list[0])
		g.reserveRegs(1)
		return func(f *frame) []value {
			f.regs[at] = a(f)
			return f.regs[at : at+1]
		}
	case len(list) == 2 && !list[1].isMulti():
		a := g.eval(list[0])
		g.reserveRegs(1)
		b := g.eval(list[1])
		g.reserveRegs(1)
		return func(f *frame) []value {
			f.regs[at] = a(f)
			f.regs[at+1] = b(f)
			return f.regs[at : at+2]
		}
	}
	return g.list(list)
}

func (g *gen) method(e *exp) many {
	target := g.target(e)
	return func(f *frame) []value { return f.in.call(target(f)) }
}

// target compiles the callee and arguments of the call or method call e. The returned function evaluates them
// without making the call.
func (g *gen) target(e *exp) func(f *frame) (*function, []value) {
	defer g.nestBy(2)()
	if e.op == expCall {
		fn := g.eval(e.left)
		s := g.namedSite(e.line, e.left)
		at := g.reserveRegs(1)
		args := g.arguments(e.list)
		return func(f *frame) (*function, []value) {
			callee := fn(f)
			f.regs[at] = callee
			list := args(f)
			f.at = s
			return f.in.callee(callee, list, s)
		}
	}
	o := g.eval(e.left)
	of := g.namedSite(e.line, e.left)
	s := g.namedSite(e.line, e)
	at := g.reserveRegs(2) + 1 // the callee, then the first argument
	args := g.arguments(e.list)
	name := e.str
	return func(f *frame) (*function, []value) {
		self := o(f)
		f.regs[at] = self
		callee := f.in.index(f.free(), self, text(name), of)
		f.regs[at-1] = callee
		list := f.push(f.regs[at:at+1], args(f))
		f.at = s
		return f.in.callee(callee, list, s)
	}
}

// tailCall compiles "return e" for the call e. A Lua callee reuses the caller's frame; a native one is called
// normally.
func (g *gen) tailCall(e *exp) exec {
	target := g.target(e)
	return func(f *frame) signal {
		to, list := target(f)
		if to.native != nil {
			f.ret = f.in.call(to, list)
			return sigReturn
		}
		f.tail = to
		f.ret = list
		return sigTailCall
	}
}
