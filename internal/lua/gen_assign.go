package lua

import "slices"

// assign compiles an assignment statement with one or more targets.
func (g *gen) assign(s *stat) exec {
	if len(s.targets) == 1 && len(s.list) == 1 {
		return g.assignOne(s.targets[0], s.list[0])
	}
	stores := make([]func(*frame, value), len(s.targets))
	var before []exec
	for i, t := range s.targets {
		if t.op != expIndex {
			stores[i] = g.store(t)
			continue
		}
		var o, k eval
		o, before = g.targetOperand(t.left, s.targets[i+1:], before)
		k, before = g.targetOperand(t.right, s.targets[i+1:], before)
		at := g.namedSite(t.line, t.left)
		stores[i] = func(f *frame, v value) { f.in.setIndex(f.free(), o(f), k(f), v, at) }
	}
	at := g.free
	fill := g.fill(s.list, len(stores))
	return func(f *frame) signal {
		for _, x := range before {
			x(f)
		}
		fill(f)
		for i := len(stores) - 1; i >= 0; i-- {
			stores[i](f, f.regs[at+i])
		}
		return sigNext
	}
}

// targetOperand compiles e, the table or the key in an assignment target such as t[k]. It returns an eval that
// yields e's value when the assignment is performed, and the updated code. Normally e is evaluated early: a
// statement that saves it in a register is appended to code.
//
// There is one exception, which matches C Lua. If e is a local variable that a function call may change, it is not
// saved but read when the assignment is performed. The exception does not apply if that variable is itself among
// the statement's following targets, which are passed in later.
func (g *gen) targetOperand(e *exp, later []*exp, code []exec) (eval, []exec) {
	v := e.volatile()
	if v != nil && !slices.ContainsFunc(later, func(t *exp) bool { return t.op == expLocal && t.variable == v }) {
		return g.eval(e), code
	}
	return g.toRegister(e, code)
}

// store compiles an assignment to the local variable, upvalue or global t.
func (g *gen) store(t *exp) func(*frame, value) {
	switch t.op {
	case expLocal:
		at := t.variable.slot
		if t.variable.shared {
			return func(f *frame, v value) { *f.regs[at].cell() = v }
		}
		return func(f *frame, v value) { f.regs[at] = v }
	case expUpvalue:
		up := t.up
		return func(f *frame, v value) { *f.fn.ups[up] = v }
	}
	name := text(t.str)
	s := g.site(t)
	return func(f *frame, v value) { f.in.setIndex(f.free(), tableOf(f.in.globals), name, v, s) }
}

func (g *gen) assignOne(t, e *exp) exec {
	if t.op == expIndex {
		return g.assignField(t, e)
	}
	x := g.eval(e)
	if t.op == expLocal && !t.variable.shared {
		at := t.variable.slot
		return func(f *frame) signal {
			v := x(f)
			if r := &f.regs[at]; v.isNumber() && r.ptr == nil {
				r.bits = v.bits // avoids the write barrier
			} else {
				*r = v
			}
			return sigNext
		}
	}
	store := g.store(t)
	return func(f *frame) signal {
		store(f, x(f))
		return sigNext
	}
}

func (g *gen) assignField(t, e *exp) exec {
	if t.right.op == expString {
		return g.assignNamed(t, e)
	}
	evals := g.operands(t.left, t.right, e)
	o := evals[0]
	k := evals[1]
	x := evals[2]
	s := g.namedSite(t.line, t.left)
	return func(f *frame) signal {
		to := o(f)
		key := k(f)
		v := x(f)
		if to.bits == kindTable {
			if t := to.table(); t.meta == nil && !t.readOnly {
				if i := int(key.float()); key.isNumber() && uint(i-1) < uint(len(t.array)) && float64(i) == key.float() {
					t.array[i-1] = v
					return sigNext
				}
			}
		}
		f.in.setIndex(f.free(), to, key, v, s)
		return sigNext
	}
}

// assignNamed compiles the assignment t = e, where t is a field with a constant string key, as in obj.name.
func (g *gen) assignNamed(t, e *exp) exec {
	o, x := g.pair(t.left, e)
	name := t.right.str
	s := g.namedSite(t.line, t.left)
	return func(f *frame) signal {
		to := o(f)
		v := x(f)
		if to.bits == kindTable {
			if t := to.table(); !t.readOnly && t.replace(name, v) {
				return sigNext
			}
		}
		f.in.setIndex(f.free(), to, text(name), v, s)
		return sigNext
	}
}
