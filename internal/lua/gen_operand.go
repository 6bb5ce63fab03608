package lua

import "slices"

// anchor returns an eval that computes x and also stores the value in a register, so that memory accounting finds
// it while laterExps are evaluated. It returns x itself if none of laterExps can run Lua code.
func (g *gen) anchor(x eval, laterExps ...*exp) eval {
	if !slices.ContainsFunc(laterExps, (*exp).mayCall) {
		return x
	}
	at := g.reserveRegs(1)
	return func(f *frame) value {
		v := x(f)
		f.regs[at] = v
		return v
	}
}

// volatile returns the local variable that e refers to, if a function call could change that variable because a
// nested function assigns to it. Otherwise it returns nil.
func (e *exp) volatile() *variable {
	e = e.simplified()
	if e.op == expLocal && e.variable.volatile {
		return e.variable
	}
	return nil
}

// operands compiles the operands of one operator and returns an eval for each. The caller must call the evals in
// order.
//
// The evals reproduce a quirk of C Lua, which reads a local variable only when the operator runs, after the other
// operands have been evaluated. For example, if f assigns to the local n, then n + f() uses the new value of n.
func (g *gen) operands(list ...*exp) []eval {
	for i, e := range list {
		if e.volatile() != nil && slices.ContainsFunc(list[i+1:], (*exp).mayCall) {
			return g.lateOperands(list)
		}
	}
	evals := make([]eval, len(list))
	for i, e := range list {
		evals[i] = g.eval(e)
		if e.op > expString && e.op != expLocal {
			evals[i] = g.anchor(evals[i], list[i+1:]...)
		}
	}
	return evals
}

// lateOperands compiles the operands of one operator so that local variables that a call may change are read after
// all other operands are evaluated, as in C Lua.
func (g *gen) lateOperands(list []*exp) []eval {
	defer g.nestBy(1)()
	evals := make([]eval, len(list))
	var before []exec
	for i, e := range list {
		if e.volatile() != nil {
			evals[i] = g.eval(e)
		} else {
			evals[i], before = g.toRegister(e, before)
		}
	}
	head := evals[0]
	evals[0] = func(f *frame) value {
		for _, x := range before {
			x(f)
		}
		return head(f)
	}
	return evals
}

// pair compiles the two operands of a binary operator. The caller must evaluate x before y.
func (g *gen) pair(a, b *exp) (x, y eval) {
	evals := g.operands(a, b)
	return evals[0], evals[1]
}

// toRegister appends to code a statement that evaluates e into a new register, and returns an eval that reads the
// register.
func (g *gen) toRegister(e *exp, code []exec) (eval, []exec) {
	x := g.eval(e)
	at := g.reserveRegs(1)
	read := func(f *frame) value { return f.regs[at] }
	return read, append(code, func(f *frame) signal {
		f.regs[at] = x(f)
		return sigNext
	})
}
