package lua

// assign is one or more targets, and as many values.
func (g *gen) assign(s *stat) exec {
	if len(s.targets) == 1 && len(s.list) == 1 {
		return g.assignOne(s.targets[0], s.list[0])
	}
	stores := make([]func(*frame, value), len(s.targets))
	var before []exec
	for i, t := range s.targets {
		if t.op == expIndex {
			o := g.free
			before = append(before, g.keep(t.a), g.keep(t.b))
			stores[i] = g.storeAt(t, o)
		} else {
			stores[i] = g.store(t)
		}
	}
	at := g.free
	fill := g.fill(s.list, len(stores))
	return func(f *frame) signal {
		for _, x := range before {
			x(f)
		}
		fill(f)
		for i := len(stores) - 1; i >= 0; i-- {
			stores[i](f, f.r[at+i])
		}
		return goOn
	}
}

// keep computes an expression into the next free register.
func (g *gen) keep(e *exp) exec {
	x := g.eval(e)
	at := g.take(1)
	return func(f *frame) signal { f.r[at] = x(f); return goOn }
}

// storeAt sets a field of a table that stands in a register, by the key behind it.
func (g *gen) storeAt(t *exp, o int) func(*frame, value) {
	s := g.named(t.line, t.a)
	return func(f *frame, v value) { f.in.setIndex(f.free(), f.r[o], f.r[o+1], v, s) }
}

// store sets a variable.
func (g *gen) store(t *exp) func(*frame, value) {
	switch t.op {
	case expLocal:
		at := t.v.slot
		if t.v.shared {
			return func(f *frame, v value) { *f.r[at].cell() = v }
		}
		return func(f *frame, v value) { f.r[at] = v }
	case expUpvalue:
		up := t.up
		return func(f *frame, v value) { *f.fn.ups[up] = v }
	}
	name, s := text(t.str), g.site(t)
	return func(f *frame, v value) { f.in.setIndex(f.free(), tableOf(f.in.globals), name, v, s) }
}

func (g *gen) assignOne(t, e *exp) exec {
	if t.op == expIndex {
		return g.assignField(t, e)
	}
	x := g.eval(e)
	if t.op == expLocal && !t.v.shared {
		at := t.v.slot
		return func(f *frame) signal {
			v := x(f)
			if r := &f.r[at]; v.isNumber() && r.p == nil {
				r.n = v.n // avoids the write barrier
			} else {
				*r = v
			}
			return goOn
		}
	}
	store := g.store(t)
	return func(f *frame) signal { store(f, x(f)); return goOn }
}

func (g *gen) assignField(t, e *exp) exec {
	if t.b.op == expString {
		return g.assignNamed(t, e)
	}
	o := g.hold(g.eval(t.a), t.b)
	if t.b.op <= expGlobal {
		o = g.hold(o, e)
	}
	k := g.hold(g.eval(t.b), e)
	x := g.eval(e)
	s := g.named(t.line, t.a)
	return func(f *frame) signal {
		to := o(f)
		key := k(f)
		v := x(f)
		if to.n == kindTable {
			if t := to.table(); t.meta == nil && !t.readOnly {
				if i := int(key.float()); key.isNumber() && uint(i-1) < uint(len(t.array)) && float64(i) == key.float() {
					t.array[i-1] = v
					return goOn
				}
			}
		}
		f.in.setIndex(f.free(), to, key, v, s)
		return goOn
	}
}

// assignNamed is t.name = e.
func (g *gen) assignNamed(t, e *exp) exec {
	o, name, s := g.hold(g.eval(t.a), e), t.b.str, g.named(t.line, t.a)
	x := g.eval(e)
	return func(f *frame) signal {
		to := o(f)
		v := x(f)
		if to.n == kindTable {
			if t := to.table(); !t.readOnly && t.replace(name, v) {
				return goOn
			}
		}
		f.in.setIndex(f.free(), to, text(name), v, s)
		return goOn
	}
}
