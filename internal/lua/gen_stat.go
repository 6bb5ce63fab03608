package lua

func (g *gen) stat(stmt *stat) exec {
	g.addNode()
	free := g.free
	var run exec
	switch stmt.op {
	case statLocal:
		return g.local(stmt)
	case statLocalFunction:
		return g.localFunction(stmt)
	case statAssign:
		run = g.assign(stmt)
	case statCall:
		call := g.many(stmt.list[0])
		run = func(f *frame) signal {
			call(f)
			return sigNext
		}
	case statDo:
		run = g.block(stmt.blocks[0])
	case statWhile:
		run = g.while(stmt)
	case statRepeat:
		run = g.repeat(stmt)
	case statIf:
		run = g.ifStat(stmt)
	case statFor:
		run = g.forNum(stmt)
	case statForIn:
		run = g.forIn(stmt)
	case statReturn:
		run = g.returnStat(stmt)
	case statBreak:
		run = func(*frame) signal { return sigBreak }
	}
	g.free = free
	return run
}

// local compiles a local declaration. The values are evaluated directly into the variables' registers.
func (g *gen) local(s *stat) exec {
	at := g.free
	if len(s.vars) == 1 && len(s.list) == 1 {
		e := g.eval(s.list[0])
		g.declare(s.vars[0])
		if s.vars[0].shared {
			return func(f *frame) signal {
				f.regs[at] = f.in.cell(e(f))
				return sigNext
			}
		}
		return func(f *frame) signal {
			f.regs[at] = e(f)
			return sigNext
		}
	}
	fill := g.fill(s.list, len(s.vars))
	g.free = at
	for _, v := range s.vars {
		g.declare(v)
	}
	shared := sharedSlots(s.vars)
	return func(f *frame) signal {
		fill(f)
		for _, slot := range shared {
			f.regs[slot] = f.in.cell(f.regs[slot])
		}
		return sigNext
	}
}

// fill reserves n registers and compiles code that evaluates list into them. Extra values are discarded, and
// missing ones are nil.
func (g *gen) fill(list []*exp, n int) func(f *frame) {
	at := g.free
	g.reserveRegs(n)
	g.free = at
	var evals []eval
	var last many
	for i, e := range list {
		if i == len(list)-1 && i < n-1 && e.isMulti() {
			last = g.many(e)
			break
		}
		evals = append(evals, g.eval(e))
		if i < n {
			g.reserveRegs(1)
		}
	}
	g.free = at + n
	return func(f *frame) {
		for i, e := range evals {
			v := e(f)
			if i < n {
				f.regs[at+i] = v
			}
		}
		to := f.regs[at+min(len(evals), n) : at+n]
		if last != nil {
			to = to[copy(to, last(f)):]
		}
		clear(to)
	}
}

func (g *gen) localFunction(s *stat) exec {
	v := s.vars[0]
	g.declare(v)
	at := v.slot
	shared := v.shared
	make := g.eval(s.list[0])
	return func(f *frame) signal {
		if !shared {
			f.regs[at] = make(f)
			return sigNext
		}
		f.regs[at] = f.in.cell(value{})
		*f.regs[at].cell() = make(f)
		return sigNext
	}
}

func (g *gen) while(s *stat) exec {
	from := g.nodes
	cond := g.test(s.conds[0])
	body := g.block(s.blocks[0])
	pos := g.siteAt(s.line)
	steps := g.stepsSince(from)
	return func(f *frame) signal {
		for cond(f) {
			f.in.steps -= steps
			if f.in.steps < 0 {
				f.checkpoint(pos)
			}
			if s := body(f); s != sigNext {
				if s == sigBreak {
					break
				}
				return s
			}
		}
		return sigNext
	}
}

func (g *gen) repeat(s *stat) exec {
	from := g.nodes
	body := g.statements(s.blocks[0])
	cond := g.test(s.conds[0])
	pos := g.siteAt(s.line)
	steps := g.stepsSince(from)
	return func(f *frame) signal {
		for {
			f.in.steps -= steps
			if f.in.steps < 0 {
				f.checkpoint(pos)
			}
			if s := body(f); s != sigNext {
				if s == sigBreak {
					return sigNext
				}
				return s
			}
			if cond(f) {
				return sigNext
			}
		}
	}
}

func (g *gen) ifStat(s *stat) exec {
	var conds []test
	var blocks []exec
	for i, b := range s.blocks {
		if i < len(s.conds) {
			conds = append(conds, g.test(s.conds[i]))
		}
		blocks = append(blocks, g.block(b))
	}
	switch {
	case len(blocks) == 1:
		cond := conds[0]
		then := blocks[0]
		return func(f *frame) signal {
			if cond(f) {
				return then(f)
			}
			return sigNext
		}
	case len(blocks) == 2 && len(conds) == 1:
		cond := conds[0]
		then := blocks[0]
		other := blocks[1]
		return func(f *frame) signal {
			if cond(f) {
				return then(f)
			}
			return other(f)
		}
	}
	return func(f *frame) signal {
		for i, c := range conds {
			if c(f) {
				return blocks[i](f)
			}
		}
		if len(blocks) > len(conds) {
			return blocks[len(conds)](f)
		}
		return sigNext
	}
}

// returnStat compiles a return statement. Returning a single call is a tail call.
func (g *gen) returnStat(s *stat) exec {
	switch {
	case len(s.list) == 0:
		return func(f *frame) signal {
			f.ret = nil
			return sigReturn
		}
	case len(s.list) == 1 && (s.list[0].op == expCall || s.list[0].op == expMethod):
		return g.tailCall(s.list[0])
	case len(s.list) == 1 && !s.list[0].isMulti():
		e := g.eval(s.list[0])
		return func(f *frame) signal {
			f.regs[0] = e(f)
			f.ret = f.regs[:1]
			return sigReturn
		}
	}
	list := g.list(s.list)
	return func(f *frame) signal {
		f.ret = list(f)
		return sigReturn
	}
}
