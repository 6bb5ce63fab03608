package lua

func (g *gen) arith(expr *exp) eval {
	if x := g.arithLocal(expr); x != nil {
		return x
	}
	sa := g.namedSite(expr.line, expr.left)
	if expr.op == expNegate {
		a := g.eval(expr.left)
		return func(f *frame) value {
			x := a(f)
			if x.isNumber() {
				return number(-x.float())
			}
			return f.arith(expNegate, x, x, sa, sa)
		}
	}
	a, b := g.pair(expr.left, expr.right)
	sb := g.namedSite(expr.line, expr.right)
	if expr.right.op == expNumber {
		if x := g.arithConst(expr, a, sa, sb); x != nil {
			return x
		}
	}
	switch expr.op {
	case expAdd:
		return func(f *frame) value {
			x := a(f)
			y := b(f)
			if x.isNumber() && y.isNumber() {
				return number(plus(x.float(), y.float()))
			}
			return f.arith(expAdd, x, y, sa, sb)
		}
	case expSub:
		return func(f *frame) value {
			x := a(f)
			y := b(f)
			if x.isNumber() && y.isNumber() {
				return number(minus(x.float(), y.float()))
			}
			return f.arith(expSub, x, y, sa, sb)
		}
	}
	op := expr.op
	return func(f *frame) value {
		x := a(f)
		y := b(f)
		if x.isNumber() && y.isNumber() {
			return number(compute(op, x.float(), y.float()))
		}
		return f.arith(op, x, y, sa, sb)
	}
}

// arithConst compiles a fast path for e, a +, - or % expression whose right operand is a number literal. It returns
// nil for other operators. The parameter a is the compiled left operand, and sa and sb describe the two operands
// for error messages.
func (g *gen) arithConst(e *exp, a eval, sa, sb *site) eval {
	y := e.right.num
	switch e.op {
	case expSub, expAdd:
		op := e.op
		by := y
		if op == expSub {
			by = -y
		}
		return func(f *frame) value {
			x := a(f)
			if x.isNumber() {
				return number(plus(x.float(), by))
			}
			return f.arith(op, x, number(y), sa, sb)
		}
	case expMod:
		return func(f *frame) value {
			x := a(f)
			if x.isNumber() {
				return number(modulo(x.float(), y))
			}
			return f.arith(expMod, x, number(y), sa, sb)
		}
	}
	return nil
}

// test compiles expr as a condition, for which only the truth value is needed.
func (g *gen) test(expr *exp) test {
	free := g.free
	g.enterLevel()
	defer func() {
		g.depth--
		g.free = free
	}()
	op := expr.op
	if expr.spine > maxSpine {
		op = expNil // let eval split the long chain
	}
	switch op {
	case expParen:
		return g.test(expr.left)
	case expNot:
		t := g.test(expr.left)
		return func(f *frame) bool { return !t(f) }
	case expAnd:
		a := g.test(expr.left)
		b := g.test(expr.right)
		return func(f *frame) bool { return a(f) && b(f) }
	case expOr:
		a := g.test(expr.left)
		b := g.test(expr.right)
		return func(f *frame) bool { return a(f) || b(f) }
	case expEq, expNe:
		return g.equality(expr)
	case expLt, expLe, expGt, expGe:
		if t := g.orderLocal(expr); t != nil {
			return t
		}
		return g.order(expr)
	}
	v := g.eval(expr)
	return func(f *frame) bool { return v(f).truth() }
}

func (g *gen) equality(e *exp) test {
	a, b := g.pair(e.left, e.right)
	want := e.op == expEq
	s := g.site(e)
	return func(f *frame) bool {
		x := a(f)
		y := b(f)
		if x.isNumber() && y.isNumber() {
			return (x.float() == y.float()) == want
		}
		if x.bits == kindTable && y.bits == kindTable {
			f.at = s
		}
		return f.in.equal(f.free(), x, y) == want
	}
}

func (g *gen) order(e *exp) test {
	a, b := g.pair(e.left, e.right)
	site := g.site(e)
	var compare func(x, y float64) bool
	orEqual := e.op == expLe || e.op == expGe
	swap := e.op == expGt || e.op == expGe
	switch e.op {
	case expLt:
		return func(f *frame) bool {
			x := a(f)
			y := b(f)
			if x.isNumber() && y.isNumber() {
				return x.float() < y.float()
			}
			f.at = site
			return f.in.less(f.free(), x, y)
		}
	case expLe:
		compare = func(x, y float64) bool { return x <= y }
	case expGt:
		compare = func(x, y float64) bool { return x > y }
	case expGe:
		compare = func(x, y float64) bool { return x >= y }
	}
	return func(f *frame) bool {
		x := a(f)
		y := b(f)
		if x.isNumber() && y.isNumber() {
			return compare(x.float(), y.float())
		}
		f.at = site
		if swap {
			x, y = y, x
		}
		if orEqual {
			return f.in.lessEqual(f.free(), x, y)
		}
		return f.in.less(f.free(), x, y)
	}
}

func (g *gen) concat(e *exp) eval {
	at := g.free
	var parts []eval
	var sites []*site
	for _, p := range e.list {
		parts = append(parts, g.eval(p))
		sites = append(sites, g.namedSite(e.line, p))
		g.reserveRegs(1)
	}
	n := len(parts)
	return func(f *frame) value {
		for i, p := range parts {
			f.regs[at+i] = p(f)
		}
		return f.concat(f.regs[at:at+n], sites)
	}
}

// concat concatenates the values in list from right to left, the order that __concat metamethods observe. sites
// describes each operand for error messages.
func (f *frame) concat(list []value, sites []*site) value {
	for {
		from := len(list)
		var size int64
		for from > 0 && (list[from-1].bits == kindString || list[from-1].isNumber()) {
			from--
			if list[from].bits == kindString {
				size += int64(len(list[from].str().text))
			} else {
				size += 24
			}
		}
		if len(list)-from > 1 {
			list[from] = f.in.join(list[from:], size)
			list = list[:from+1]
		}
		if len(list) == 1 {
			return list[0]
		}
		a, b := list[len(list)-2], list[len(list)-1]
		f.at = sites[len(list)-2]
		h := f.in.metamethod(a, nameConcat)
		if h.isNil() {
			h = f.in.metamethod(b, nameConcat)
		}
		if h.isNil() {
			at := len(list) - 2
			if a.bits == kindString || a.isNumber() {
				at++
			}
			f.in.typeError("concatenate", list[at], sites[at])
		}
		list = list[:len(list)-1]
		list[len(list)-1] = first(f.in.callMeta(h, append(f.free(), a, b)))
	}
}

// join concatenates the strings and numbers in list. size is an upper bound on the length of the result.
func (in *Interp) join(list []value, size int64) value {
	if size <= 128 {
		b := make([]byte, 0, 128)
		for _, v := range list {
			if v.bits == kindString {
				b = append(b, v.str().text...)
			} else {
				b = appendNumber(b, v.float())
			}
		}
		return in.bytes(b)
	}
	in.checkStringSize(size)
	result, b := in.allocText(int(size))
	b = b[:0]
	for _, v := range list {
		if v.bits == kindString {
			b = in.appendString(b, v.str().text)
		} else {
			b = appendNumber(b, v.float())
		}
	}
	result.str().text = stringOf(b)
	return result
}
