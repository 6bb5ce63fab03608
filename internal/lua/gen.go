package lua

// A function of the source becomes Go functions that call each other, one for each
// expression and statement. Their variables have registers; what is computed on the way
// stands in the registers behind them.
type (
	eval   func(f *frame) value
	many   func(f *frame) []value // the results are borrowed until the next call
	test   func(f *frame) bool
	exec   func(f *frame) signal
	signal uint8
)

// How a statement ends.
const (
	sigNext signal = iota
	sigBreak
	sigReturn
	sigTailCall // returns what a call in its place returns
)

// gen makes the prototype of one function.
type gen struct {
	*compiler
	tree     *funcTree
	outer    int // the depth of the enclosing functions
	nodes    int // expressions, statements and blocks so far
	free     int // the first register that nothing uses
	size     int // registers needed so far
	depth    int // of the expression at hand
	maxDepth int // the greatest depth
}

// function compiles a function that is nested outer levels deep.
func (c *compiler) function(tree *funcTree, outer int) *proto {
	g := &gen{compiler: c, tree: tree, outer: outer, size: 1}
	p := &proto{params: len(tree.params), isVararg: tree.isVararg, arg: -1, line: tree.line, chunk: c.chunk}
	for _, v := range tree.params {
		if g.declare(v); v.shared {
			p.cells = append(p.cells, v.slot)
		}
	}
	if tree.arg != nil {
		g.declare(tree.arg)
		if tree.needsArg {
			p.arg = tree.arg.slot
		}
		if tree.arg.shared {
			p.cells = append(p.cells, tree.arg.slot)
		}
	}
	for _, v := range tree.ups {
		p.ups = append(p.ups, g.upvalue(v))
	}
	p.body = g.block(tree.body)
	p.size, p.stackBytes = g.size, callStackBytes+g.maxDepth*levelStackBytes
	p.steps = g.stepsSince(0)
	c.chunk.size += protoSize + 16*len(p.ups)
	return p
}

// upvalue tells where the function around has a variable.
func (g *gen) upvalue(v *variable) upvalue {
	if v.fn == g.tree.parent {
		return upvalue{true, v.slot}
	}
	for i, up := range g.tree.parent.ups {
		if up == v {
			return upvalue{false, i}
		}
	}
	panic("lua: a variable is lost")
}

func (g *gen) declare(v *variable) { v.slot = g.reserveRegs(1) }

// reserveRegs reserves registers.
func (g *gen) reserveRegs(n int) (from int) {
	from = g.free
	g.free += n
	g.size = max(g.size, g.free)
	return from
}

// block runs statements until one ends it.
func (g *gen) block(b *block) exec {
	free := g.free
	list := g.statements(b)
	g.free = free
	return list
}

// statements is block, with its variables still in place behind it.
func (g *gen) statements(b *block) exec {
	g.enterLevel()
	list := make([]exec, 0, len(b.list))
	for _, s := range b.list {
		list = append(list, g.stat(s))
	}
	g.depth--
	switch len(list) {
	case 0:
		return func(*frame) signal { return sigNext }
	case 1:
		return list[0]
	case 2:
		a, b := list[0], list[1]
		return func(f *frame) signal {
			if s := a(f); s != sigNext {
				return s
			}
			return b(f)
		}
	}
	return func(f *frame) signal {
		for _, x := range list {
			if s := x(f); s != sigNext {
				return s
			}
		}
		return sigNext
	}
}

// enterLevel counts nested expressions and blocks: each takes some of Go's stack.
func (g *gen) enterLevel() {
	g.addNode()
	g.depth++
	g.recurse(g.outer + g.depth)
	g.maxDepth = max(g.maxDepth, g.depth)
}

// nestBy adds levels for a construct with large Go frames. It returns a function that removes them.
func (g *gen) nestBy(levels int) func() {
	g.depth += levels
	return func() { g.depth -= levels }
}

func (g *gen) addNode() {
	g.spend(5)
	g.nodes++
	g.chunk.size += nodeCode
}

// stepsSince returns the steps that it takes to run the code compiled since there were from nodes.
func (g *gen) stepsSince(from int) int { return 1 + (g.nodes-from)/16 }

func (g *gen) site(e *exp) *site { return g.siteAt(e.line) }

func (g *gen) siteAt(line int) *site {
	g.chunk.size += siteSize
	return &site{line: line}
}

// sharedSlots returns the registers of those vars that closures use. Compiled code must not refer
// to a variable, which would keep the whole syntax tree alive.
func sharedSlots(vars []*variable) (slots []int) {
	for _, v := range vars {
		if v.shared {
			slots = append(slots, v.slot)
		}
	}
	return slots
}

// namedSite is the place of e with the name of what it works on.
func (g *gen) namedSite(line int, of *exp) *site {
	if of.op == expRegister {
		of = of.a
	}
	s := g.siteAt(line)
	switch of = of.simplified(); of.op {
	case expLocal:
		s.kind, s.name = "local", of.v.name.s
	case expUpvalue:
		s.kind, s.name = "upvalue", of.v.name.s
	case expGlobal:
		s.kind, s.name = "global", of.str.s
	case expMethod:
		s.kind, s.name = "method", of.str.s
	case expIndex:
		s.kind, s.name = "field", "?"
		if of.b.op == expString {
			s.name = of.b.str.s
		}
	}
	return s
}
