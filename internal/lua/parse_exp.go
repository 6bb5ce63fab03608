package lua

func (p *parser) expressions() []*exp {
	list := []*exp{p.expression()}
	for p.accept(',') {
		list = append(list, p.expression())
	}
	return list
}

func (p *parser) expression() *exp { return p.subExpr(0) }

// binaryOps maps each binary operator to its left and right precedence.
var binaryOps = map[token]struct {
	op          expOp
	left, right int
}{
	'+': {expAdd, 6, 6}, '-': {expSub, 6, 6}, '*': {expMul, 7, 7}, '/': {expDiv, 7, 7}, '%': {expMod, 7, 7},
	'^': {expPow, 10, 9}, tokConcat: {expConcat, 5, 4},
	tokEq: {expEq, 3, 3}, tokNe: {expNe, 3, 3}, '<': {expLt, 3, 3}, tokLe: {expLe, 3, 3}, '>': {expGt, 3, 3}, tokGe: {expGe, 3, 3},
	tokAnd: {expAnd, 2, 2}, tokOr: {expOr, 1, 1},
}

var unaryOps = map[token]expOp{tokNot: expNot, '-': expNegate, '#': expLength}

const unaryPriority = 8

// subExpr parses an expression whose binary operators have a precedence higher than limit.
func (p *parser) subExpr(limit int) *exp {
	p.enter()
	var e *exp
	if op, ok := unaryOps[p.cur.tok]; ok {
		p.advance()
		e = fold(&exp{op: op, left: p.subExpr(unaryPriority), line: p.lastLine})
	} else {
		e = p.simple()
	}
	for {
		b, ok := binaryOps[p.cur.tok]
		if !ok || b.left <= limit {
			p.leave()
			return e
		}
		p.advance()
		right := p.subExpr(b.right)
		e = p.join(b.op, e, right)
	}
}

// join returns the binary expression a op b, folding constants. Consecutive concatenations are flattened into one
// operand list.
func (p *parser) join(op expOp, a, b *exp) *exp {
	if op != expConcat {
		return fold(extendChain(&exp{op: op, left: a, right: b, line: p.lastLine}))
	}
	if b.op == expConcat {
		b.list = append([]*exp{a}, b.list...)
		b.line = p.lastLine
		return b
	}
	return &exp{op: op, list: []*exp{a, b}, line: p.lastLine}
}

// extendChain sets e.spine, the length of the left-associative operator chain that ends at e, and returns e.
func extendChain(e *exp) *exp {
	e.spine = e.left.spine + 1
	return e
}

// fold performs constant folding: if e is arithmetic on number literals, it returns the result as a literal.
// Otherwise, and for a division by zero or a NaN result, it returns e.
func fold(e *exp) *exp {
	if e.left.op != expNumber {
		return e
	}
	if e.right != nil && e.right.op != expNumber {
		return e
	}
	switch {
	case e.op == expNegate:
		return &exp{op: expNumber, num: -e.left.num, line: e.line}
	case (e.op == expDiv || e.op == expMod) && e.right.num == 0:
		return e
	case expAdd <= e.op && e.op <= expPow:
		if r := compute(e.op, e.left.num, e.right.num); r == r {
			return &exp{op: expNumber, num: r, line: e.line}
		}
	}
	return e
}

func (p *parser) simple() *exp {
	expr := &exp{line: p.line}
	switch p.cur.tok {
	case tokNumber:
		expr.op = expNumber
		expr.num = p.cur.num
	case tokString:
		expr.op = expString
		expr.str = p.constant(p.cur.str)
	case tokNil:
		expr.op = expNil
	case tokTrue:
		expr.op = expTrue
	case tokFalse:
		expr.op = expFalse
	case tokDots:
		if !p.fn.isVararg {
			p.syntax("cannot use '...' outside a vararg function")
		}
		expr.op = expDots
		p.fn.needsArg = false
	case '{':
		return p.table()
	case tokFunction:
		line := p.line
		p.advance()
		return p.body(false, line)
	default:
		return p.suffixed()
	}
	p.advance()
	return expr
}

func (p *parser) prefix() *exp {
	line := p.line
	switch p.cur.tok {
	case '(':
		p.advance()
		e := p.expression()
		p.checkMatch(')', '(', line)
		return &exp{op: expParen, left: e, line: line}
	case tokName:
		e := p.resolve(p.name())
		e.line = line
		return e
	}
	p.syntax("unexpected symbol")
	return nil
}

// suffixed parses a prefix expression followed by any field accesses, indexes and calls.
func (p *parser) suffixed() *exp {
	e := p.prefix()
	for {
		switch p.cur.tok {
		case '.':
			p.advance()
			key := &exp{op: expString, str: p.constant(p.name())}
			e = extendChain(&exp{op: expIndex, left: e, right: key, line: p.lastLine})
		case '[':
			p.advance()
			key := p.expression()
			p.expect(']')
			e = extendChain(&exp{op: expIndex, left: e, right: key, line: p.lastLine})
		case ':':
			p.advance()
			name := p.constant(p.name())
			line := p.line
			e = extendChain(&exp{op: expMethod, left: e, str: name, list: p.arguments(), line: line})
		case '(', tokString, '{':
			line := p.line
			e = extendChain(&exp{op: expCall, left: e, list: p.arguments(), line: line})
		default:
			return e
		}
	}
}

func (p *parser) arguments() []*exp {
	switch p.cur.tok {
	case tokString:
		e := &exp{op: expString, str: p.constant(p.cur.str), line: p.line}
		p.advance()
		return []*exp{e}
	case '{':
		return []*exp{p.table()}
	case '(':
	default:
		p.syntax("function arguments expected")
	}
	line := p.line
	if line != p.lastLine {
		p.syntax("ambiguous syntax (function call x new statement)")
	}
	p.advance()
	if p.accept(')') {
		return nil
	}
	list := p.expressions()
	p.checkMatch(')', '(', line)
	return list
}

// table parses a table constructor.
func (p *parser) table() *exp {
	line := p.line
	expr := &exp{op: expTable, line: line}
	p.expect('{')
	for p.cur.tok != '}' {
		var key *exp
		switch p.cur.tok {
		case '[':
			p.advance()
			key = p.expression()
			p.expect(']')
			p.expect('=')
		case tokName:
			if !p.peeked {
				p.ahead = p.next()
				p.peeked = true
			}
			if p.ahead.tok == '=' {
				key = &exp{op: expString, str: p.constant(p.name()), line: p.line}
				p.advance()
			}
		}
		expr.keys = append(expr.keys, key)
		expr.list = append(expr.list, p.expression())
		if !p.accept(',') && !p.accept(';') {
			break
		}
	}
	p.checkMatch('}', '{', line)
	expr.line = p.lastLine
	return expr
}

// body parses a function's parameter list and body. If method is true, it adds the implicit self parameter.
func (p *parser) body(method bool, line int) *exp {
	fn := &funcTree{parent: p.fn, line: line}
	p.fn = fn
	loops := p.loops
	p.loops = 0
	if method {
		fn.params = append(fn.params, p.variable("self"))
	}
	p.expect('(')
	for p.cur.tok != ')' {
		if p.accept(tokDots) {
			fn.isVararg = true
			fn.needsArg = true
			break
		}
		if p.cur.tok != tokName {
			p.syntax("<name> or '...' expected")
		}
		fn.params = append(fn.params, p.variable(p.name()))
		if !p.accept(',') {
			break
		}
		if p.cur.tok == ')' {
			p.syntax("<name> or '...' expected")
		}
	}
	p.addLocals(fn.params...)
	if fn.isVararg {
		fn.arg = p.variable("arg")
		p.addLocals(fn.arg)
	}
	p.expect(')')
	fn.body = p.block()
	p.checkMatch(tokEnd, tokFunction, line)
	p.fn = fn.parent
	p.loops = loops
	return &exp{op: expFunction, fn: fn, line: p.lastLine}
}
