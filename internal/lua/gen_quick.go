package lua

// What loops are made of gets Go functions of its own: x + y and x + 1 of plain local
// variables, and comparisons of them with numbers.

// register is where a plain local variable stands, -1 if the expression is none.
func (e *exp) register() int {
	if e.op == expLocal && !e.v.shared {
		return e.v.slot
	}
	return -1
}

// arithLocal is a sum or difference of local variables and numbers, nil for all else.
func (g *gen) arithLocal(e *exp) eval {
	if e.op != expAdd && e.op != expSub {
		return nil
	}
	a, b := e.a.register(), e.b.register()
	if a < 0 || b < 0 && e.b.op != expNumber {
		return nil
	}
	sa, sb := g.namedSite(e.line, e.a), g.namedSite(e.line, e.b)
	if b < 0 {
		return addNumber(e.op, a, e.b.num, sa, sb)
	}
	if e.op == expSub {
		return func(f *frame) value {
			x, y := f.r[a], f.r[b]
			if x.isNumber() && y.isNumber() {
				return number(x.float() - y.float())
			}
			return f.arith(expSub, x, y, sa, sb)
		}
	}
	return func(f *frame) value {
		x, y := f.r[a], f.r[b]
		if x.isNumber() && y.isNumber() {
			return number(x.float() + y.float())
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
			return number(x.float() + by)
		}
		return f.arith(op, x, number(y), sa, sb)
	}
}

// orderLocal is x < y and its like of a local variable and a number, nil for all else.
func (g *gen) orderLocal(e *exp) test {
	a := e.a.register()
	if a < 0 || e.b.op != expNumber {
		return nil
	}
	y, general := e.b.num, g.order(&exp{op: e.op, line: e.line, a: &exp{op: expParen, a: e.a}, b: e.b})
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
