package lua

// This file has fast paths for expressions that are common in loops: x + y and x + 1 on uncaptured local variables,
// and comparisons of such variables with number literals.

// register returns the register of e if e is a local variable that no closure captures, and -1 otherwise.
func (e *exp) register() int {
	if e.op == expLocal && !e.v.shared {
		return e.v.slot
	}
	return -1
}

// arithLocal compiles a fast path for adding or subtracting a local variable and another local variable or a number
// literal. It returns nil if e has another form.
func (g *gen) arithLocal(e *exp) eval {
	if e.op != expAdd && e.op != expSub {
		return nil
	}
	a := e.a.register()
	b := e.b.register()
	if a < 0 || b < 0 && e.b.op != expNumber {
		return nil
	}
	sa := g.namedSite(e.line, e.a)
	sb := g.namedSite(e.line, e.b)
	if b < 0 {
		return addNumber(e.op, a, e.b.num, sa, sb)
	}
	if e.op == expSub {
		return func(f *frame) value {
			x, y := f.r[a], f.r[b]
			if x.isNumber() && y.isNumber() {
				return number(minus(x.float(), y.float()))
			}
			return f.arith(expSub, x, y, sa, sb)
		}
	}
	return func(f *frame) value {
		x, y := f.r[a], f.r[b]
		if x.isNumber() && y.isNumber() {
			return number(plus(x.float(), y.float()))
		}
		return f.arith(expAdd, x, y, sa, sb)
	}
}

func addNumber(op expOp, a int, y float64, sa, sb *site) eval {
	by := y
	if op == expSub {
		by = -y
	}
	return func(f *frame) value {
		x := f.r[a]
		if x.isNumber() {
			return number(plus(x.float(), by))
		}
		return f.arith(op, x, number(y), sa, sb)
	}
}

// orderLocal compiles a fast path for comparing a local variable with a number literal using < or >. It returns nil
// if e has another form.
func (g *gen) orderLocal(e *exp) test {
	a := e.a.register()
	if a < 0 || e.b.op != expNumber {
		return nil
	}
	y := e.b.num
	general := g.order(&exp{op: e.op, line: e.line, a: &exp{op: expParen, a: e.a}, b: e.b})
	switch e.op {
	case expLt:
		return func(f *frame) bool {
			if x := f.r[a]; x.isNumber() {
				return x.float() < y
			}
			return general(f)
		}
	case expGt:
		return func(f *frame) bool {
			if x := f.r[a]; x.isNumber() {
				return x.float() > y
			}
			return general(f)
		}
	}
	return nil
}
