package lua

import "math"

// forNum compiles a numeric for loop.
func (g *gen) forNum(s *stat) exec {
	defer g.nestBy(1)()
	at := g.free
	from := g.nodes
	start := g.anchor(g.eval(s.list[0]), s.list[1:]...)
	limit := g.anchor(g.eval(s.list[1]), s.list[2:]...)
	step := func(*frame) value { return number(1) }
	if len(s.list) == 3 {
		step = g.eval(s.list[2])
	}
	g.free = at
	g.declare(s.vars[0])
	shared := s.vars[0].shared
	plain := !shared && !s.vars[0].assigned // its register always holds a number
	body := g.block(s.blocks[0])
	pos := g.siteAt(s.line)
	steps := g.stepsSince(from)
	return func(f *frame) signal {
		from, to, by := f.bounds(start(f), limit(f), step(f), pos)
		f.regs[at] = value{}
		// C Lua subtracts the step before it adds it for the first time, which may round.
		for i := from - by + by; (by > 0 && i <= to) || (by <= 0 && i >= to); i += by {
			f.in.steps -= steps
			if f.in.steps < 0 {
				f.checkpoint(pos)
			}
			switch {
			case plain:
				f.regs[at].bits = ^math.Float64bits(i) // avoids the write barrier
			case shared:
				f.regs[at] = f.in.cell(number(i))
			default:
				f.regs[at] = number(i)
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

func (f *frame) bounds(start, limit, step value, pos *site) (from, to, by float64) {
	convert := func(v value, name string) float64 {
		n, ok := f.in.toNumber(v)
		if !ok {
			f.failAt(pos, "'for' %s must be a number", name)
		}
		return n
	}
	return convert(start, "initial value"), convert(limit, "limit"), convert(step, "step")
}

// forIn compiles a generic for loop.
func (g *gen) forIn(s *stat) exec {
	defer g.nestBy(1)()
	state := g.free
	from := g.nodes
	fill := g.fill(s.list, 3)
	at := g.free
	for _, v := range s.vars {
		g.declare(v)
	}
	n := len(s.vars)
	shared := sharedSlots(s.vars)
	g.size = max(g.size, at+3)
	body := g.block(s.blocks[0])
	pos := g.siteAt(s.line)
	steps := g.stepsSince(from)
	return func(f *frame) signal {
		fill(f)
		var c cursor
		for {
			f.in.steps -= steps
			if f.in.steps < 0 {
				f.checkpoint(pos)
			}
			if !f.step(&c, f.regs[state:state+3], f.regs[at:at+max(n, 2)], pos) {
				return sigNext
			}
			f.regs[state+2] = f.regs[at]
			for _, slot := range shared {
				f.regs[slot] = f.in.cell(f.regs[slot])
			}
			if s := body(f); s != sigNext {
				if s == sigBreak {
					return sigNext
				}
				return s
			}
		}
	}
}

// step runs one iteration step of a generic for loop: it calls the iterator function and stores the results in
// vars. state holds the iterator function and its two arguments, and pos is the source position for errors. step
// returns false when the loop ends. The iterators of pairs and ipairs are inlined as a fast path; for pairs, c
// remembers the position in the table.
func (f *frame) step(c *cursor, state, vars []value, pos *site) (ok bool) {
	f.at = pos
	if fn := state[0]; state[1].bits == kindTable && (fn == f.in.next || fn == f.in.inext) {
		t := state[1].table()
		if fn == f.in.inext && state[2].isNumber() {
			i := int(int32(toInt(state[2].float()))) + 1
			vars[0] = number(float64(i))
			vars[1] = t.getInt(i)
			return !vars[1].isNil()
		}
		if fn == f.in.next {
			if vars[0], vars[1], ok = c.next(t, state[2]); !ok {
				f.in.throw(text(newStr("invalid key to 'next'")))
			}
			return !vars[0].isNil()
		}
	}
	fn, args := f.in.callee(state[0], return2(vars, state[1], state[2]), pos)
	got := copy(vars, f.in.callMeta(funcOf(fn), args))
	clear(vars[got:])
	return !vars[0].isNil()
}
