package lua

// This file has fast paths for expressions that are common in loops: x + y and x + 1 on uncaptured local variables,
// and comparisons of such variables with number literals.

// register returns the register of e if e is a local variable that no closure captures, and -1 otherwise.
func (e *exp) register() int {
	if e.op == expLocal && !e.variable.shared {
		return e.variable.slot
	}
	return -1
}

// arithLocal compiles a fast path for adding or subtracting a local variable and another local variable or a number
// literal. It returns nil if e has another form.
func (g *gen) arithLocal(e *exp) eval {
	if e.op != expAdd && e.op != expSub {
		return nil
	}
	a := e.left.register()
	b := e.right.register()
	rightIsDirect := b >= 0 || e.right.op == expNumber
	if a < 0 || !rightIsDirect {
		return nil
	}
	sa := g.namedSite(e.line, e.left)
	sb := g.namedSite(e.line, e.right)
	if b < 0 {
		return addNumber(e.op, a, e.right.num, sa, sb)
	}
	if e.op == expSub {
		return func(f *frame) value {
			x, y := f.regs[a], f.regs[b]
			if x.isNumber() && y.isNumber() {
				return number(minus(x.float(), y.float()))
			}
			return f.arith(expSub, x, y, sa, sb)
		}
	}
	return func(f *frame) value {
		x, y := f.regs[a], f.regs[b]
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
		x := f.regs[a]
		if x.isNumber() {
			return number(plus(x.float(), by))
		}
		return f.arith(op, x, number(y), sa, sb)
	}
}

// orderLocal compiles a fast path for comparing a local variable with a number literal using < or >. It returns nil
// if e has another form.
func (g *gen) orderLocal(e *exp) test {
	a := e.left.register()
	if a < 0 || e.right.op != expNumber {
		return nil
	}
	y := e.right.num
	general := g.order(&exp{op: e.op, line: e.line, left: &exp{op: expParen, left: e.left}, right: e.right})
	switch e.op {
	case expLt:
		return func(f *frame) bool {
			if x := f.regs[a]; x.isNumber() {
				return x.float() < y
			}
			return general(f)
		}
	case expGt:
		return func(f *frame) bool {
			if x := f.regs[a]; x.isNumber() {
				return x.float() > y
			}
			return general(f)
		}
	}
	return nil
}
