package lua

// The code generator compiles a Lua function to a tree of Go closures, one for each expression and statement. Local
// variables are stored in registers, and temporaries in the registers after them.
type (
	eval   func(f *frame) value
	many   func(f *frame) []value // the results are valid until the next call
	test   func(f *frame) bool
	exec   func(f *frame) signal
	signal uint8
)

// The signals with which a statement completes.
const (
	sigNext signal = iota
	sigBreak
	sigReturn
	sigTailCall // tail call of frame.tail
)

// A gen generates the prototype of one function.
type gen struct {
	*compiler
	tree     *funcTree
	outer    int // nesting depth of the enclosing functions
	nodes    int // expressions, statements and blocks so far
	free     int // the first unused register
	size     int // registers needed so far
	depth    int // nesting depth of the current expression
	maxDepth int // the greatest depth so far
}

// function compiles the syntax tree of a Lua function. The parameter outer is the nesting depth at which the
// function is defined.
func (c *compiler) function(tree *funcTree, outer int) *proto {
	g := &gen{compiler: c, tree: tree, outer: outer, size: 1}
	p := &proto{params: len(tree.params), isVararg: tree.isVararg, arg: -1, line: tree.line, chunk: c.chunk}
	for _, v := range tree.params {
		g.declare(v)
		if v.shared {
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
	p.size = g.size
	p.stackBytes = callStackBytes + g.maxDepth*levelStackBytes
	p.steps = g.stepsSince(0)
	c.chunk.size += protoSize + 16*len(p.ups)
	return p
}

// upvalue tells where a closure of the function being compiled finds v, a variable that it captures. The result is
// a register of the enclosing function if that function declares v, and otherwise one of the enclosing function's
// own upvalues.
func (g *gen) upvalue(v *variable) upvalue {
	if v.fn == g.tree.parent {
		return upvalue{true, v.slot}
	}
	for i, up := range g.tree.parent.ups {
		if up == v {
			return upvalue{false, i}
		}
	}
	panic("lua: internal error: captured variable not found in the enclosing function")
}

func (g *gen) declare(v *variable) { v.slot = g.reserveRegs(1) }

// reserveRegs reserves n consecutive registers and returns the index of the first.
func (g *gen) reserveRegs(n int) (from int) {
	from = g.free
	g.free += n
	g.size = max(g.size, g.free)
	return from
}

// block compiles the statements of b and then frees the registers of its local variables.
func (g *gen) block(b *block) exec {
	free := g.free
	list := g.statements(b)
	g.free = free
	return list
}

// statements compiles the statements of b and leaves its local variables in scope, as repeat-until requires.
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

// enterLevel records one more level of expression or block nesting, to estimate Go stack usage. The caller
// decrements g.depth afterwards.
func (g *gen) enterLevel() {
	g.addNode()
	g.depth++
	g.recurse(g.outer + g.depth)
	g.maxDepth = max(g.maxDepth, g.depth)
}

// nestBy adds levels to the nesting depth, for a construct with large Go stack frames. It returns a function that
// undoes this.
func (g *gen) nestBy(levels int) func() {
	g.depth += levels
	return func() { g.depth -= levels }
}

func (g *gen) addNode() {
	g.spend(5)
	g.nodes++
	g.chunk.size += nodeCode
}

// stepsSince estimates the cost of running the code that was compiled since the node counter g.nodes was
// startNodes. The cost is in steps, the unit of work by which the interpreter schedules cancellation checks.
func (g *gen) stepsSince(startNodes int) int { return 1 + (g.nodes-startNodes)/16 }

func (g *gen) site(e *exp) *site { return g.siteAt(e.line) }

func (g *gen) siteAt(line int) *site {
	g.chunk.size += siteSize
	return &site{line: line}
}

// sharedSlots returns the registers of the variables in vars that closures capture. Compiled code keeps these
// numbers instead of the variables, because a *variable would keep the whole syntax tree alive.
func sharedSlots(vars []*variable) (slots []int) {
	for _, v := range vars {
		if v.shared {
			slots = append(slots, v.slot)
		}
	}
	return slots
}

// namedSite returns a source position for error messages. It holds line and a description of operand, such as
// "local 'x'".
func (g *gen) namedSite(line int, operand *exp) *site {
	if operand.op == expRegister {
		operand = operand.left
	}
	s := g.siteAt(line)
	operand = operand.simplified()
	switch operand.op {
	case expLocal:
		s.kind = "local"
		s.name = operand.variable.name.text
	case expUpvalue:
		s.kind = "upvalue"
		s.name = operand.variable.name.text
	case expGlobal:
		s.kind = "global"
		s.name = operand.str.text
	case expMethod:
		s.kind = "method"
		s.name = operand.str.text
	case expIndex:
		s.kind = "field"
		s.name = "?"
		if operand.right.op == expString {
			s.name = operand.right.str.text
		}
	}
	return s
}
