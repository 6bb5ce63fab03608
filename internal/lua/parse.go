package lua

import "fmt"

// Lua 5.1's limits.
const (
	maxNesting  = 200
	maxLocals   = 200
	maxUpvalues = 60
)

// A parser builds a syntax tree from source code. It accepts the grammar of Lua 5.1 and reports the same errors.
type parser struct {
	lexer
	cur, ahead lexeme
	peeked     bool
	lastLine   int // line of the previous token
	depth      int
	fn         *funcTree
	loops      int
	compared   int             // variables that lookup has compared and not yet counted
	strings    map[string]*str // interned string constants
}

func (c *compiler) parse(src string) (tree *funcTree, err error) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case syntaxError:
			err = &Error{Text: e.text}
		default:
			panic(e)
		}
	}()

	// The tree takes a hundred times the memory of its source, and only an interpreter has a limit for that.
	if c.in == nil && len(src) > maxTokens {
		counter := lexer{compiler: c, src: src, line: 1}
		for counter.next().tok != tokEOF {
		}
		c.tokens = 0
	}

	p := &parser{lexer: lexer{compiler: c, src: src, line: 1}, strings: map[string]*str{}}
	p.lastLine = 1
	p.advance()
	p.fn = &funcTree{isVararg: true}
	p.fn.body = p.block()
	if p.cur.tok != tokEOF {
		p.expected(tokEOF)
	}
	return p.fn, nil
}

// constant returns s as a string constant. Strings of up to maxMessage bytes are interned, so names can be compared
// by pointer.
func (p *parser) constant(s string) *str {
	if len(s) > maxMessage {
		return p.newConstant(s)
	}
	p.spend(len(s) / bytesPerStep)
	c := p.strings[s]
	if c == nil {
		c = constants[s]
		if c == nil {
			c = p.newConstant(s)
		}
		p.strings[c.text] = c
	}
	return c
}

func (p *parser) advance() {
	p.lastLine = p.line
	if p.peeked {
		p.cur = p.ahead
		p.peeked = false
		return
	}
	p.cur = p.next()
}

func (p *parser) syntax(text string) { p.fail(text, p.cur.raw) }

func (p *parser) expected(t token) { p.syntax("'" + t.String() + "' expected") }

func (p *parser) accept(t token) bool {
	if p.cur.tok != t {
		return false
	}
	p.advance()
	return true
}

func (p *parser) expect(t token) {
	if !p.accept(t) {
		p.expected(t)
	}
}

// checkMatch consumes closer, a token such as "end" or ")", or raises a syntax error if it is missing. The error
// refers to the matching token opener on the given line.
func (p *parser) checkMatch(closer, opener token, line int) {
	if p.accept(closer) {
		return
	}
	if line == p.line {
		p.expected(closer)
	}
	p.syntax(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", closer, opener, line))
}

func (p *parser) name() string {
	s := p.cur.str
	if p.cur.tok == tokName && len(s) > maxMessage {
		p.fail("lexical element too long", "")
	}
	p.expect(tokName)
	return s
}

// enter increments the syntactic nesting depth, and raises an error if it exceeds maxNesting. The caller undoes it
// with p.leave.
func (p *parser) enter() {
	p.depth++
	if p.depth > maxNesting {
		p.fail("chunk has too many syntax levels", "")
	}
	p.recurse(p.depth)
}

func (p *parser) leave() { p.depth-- }

func (p *parser) limit(n, limit int, what string) {
	if n <= limit {
		return
	}
	where := "main function"
	if p.fn.line > 0 {
		where = fmt.Sprintf("function at line %d", p.fn.line)
	}
	p.fail(fmt.Sprintf("%s has more than %d %s", where, limit, what), "")
}

// declare brings v into scope until the end of the current block.
func (p *parser) declare(v *variable) {
	p.fn.active = append(p.fn.active, v)
}

func (p *parser) variable(name string) *variable { return &variable{name: p.constant(name), fn: p.fn} }

// resolve returns an expression for the local variable, upvalue or global that name refers to.
func (p *parser) resolve(name string) *exp {
	id := p.constant(name)
	v := p.lookup(id)
	switch {
	case v == nil:
		return &exp{op: expGlobal, str: id}
	case v.fn == p.fn:
		return &exp{op: expLocal, variable: v}
	}
	v.shared = true
	return &exp{op: expUpvalue, variable: v, up: p.capture(p.fn, v)}
}

// lookup returns the innermost variable with the given name, or nil.
func (p *parser) lookup(name *str) *variable {
	const perToken = 1024 // comparisons that take as long as a token
	p.count(p.compared / perToken)
	p.compared %= perToken
	for fn := p.fn; fn != nil; fn = fn.parent {
		for i := len(fn.active) - 1; i >= 0; i-- {
			p.compared++
			if fn.active[i].name == name {
				return fn.active[i]
			}
		}
	}
	return nil
}

// capture returns the upvalue index in fn of v, a variable of an enclosing function. If necessary it adds v to the
// upvalues of fn and of the functions in between.
func (p *parser) capture(fn *funcTree, v *variable) int {
	for i, up := range fn.ups {
		if up == v {
			return i
		}
	}
	if fn.parent != v.fn {
		p.capture(fn.parent, v)
	}
	p.limit(len(fn.ups)+1, maxUpvalues, "upvalues")
	fn.ups = append(fn.ups, v)
	return len(fn.ups) - 1
}

func (p *parser) blockEnds() bool {
	switch p.cur.tok {
	case tokElse, tokElseif, tokEnd, tokEOF, tokUntil:
		return true
	}
	return false
}

// block parses a list of statements in a new scope.
func (p *parser) block() *block {
	active := len(p.fn.active)
	b := p.statements()
	p.fn.active = p.fn.active[:active]
	return b
}

// statements parses a list of statements and leaves their local variables in scope, as repeat-until requires.
func (p *parser) statements() *block {
	b := &block{}
	p.enter()
	for last := false; !last && !p.blockEnds(); {
		last = p.cur.tok == tokReturn || p.cur.tok == tokBreak
		b.list = append(b.list, p.statement())
		p.accept(';')
	}
	p.leave()
	return b
}

func (p *parser) statement() *stat {
	line := p.line
	switch p.cur.tok {
	case tokIf:
		return p.ifStat(line)
	case tokWhile:
		p.advance()
		cond := p.expression()
		p.expect(tokDo)
		s := &stat{op: statWhile, line: line, conds: []*exp{cond}, blocks: []*block{p.loop()}}
		p.checkMatch(tokEnd, tokWhile, line)
		return s
	case tokDo:
		p.advance()
		s := &stat{op: statDo, line: line, blocks: []*block{p.block()}}
		p.checkMatch(tokEnd, tokDo, line)
		return s
	case tokFor:
		return p.forStat(line)
	case tokRepeat:
		return p.repeatStat(line)
	case tokFunction:
		return p.functionStat(line)
	case tokLocal:
		p.advance()
		if p.accept(tokFunction) {
			v := p.variable(p.name())
			p.addLocals(v)
			return &stat{op: statLocalFunction, line: line, vars: []*variable{v}, list: []*exp{p.body(false, line)}}
		}
		return p.localStat(line)
	case tokReturn:
		return p.returnStat(line)
	case tokBreak:
		p.advance()
		if p.loops == 0 {
			p.syntax("no loop to break")
		}
		return &stat{op: statBreak, line: line}
	}
	return p.exprStat(line)
}

// loop parses a loop body: a block in which break is allowed.
func (p *parser) loop() *block {
	p.loops++
	b := p.block()
	p.loops--
	return b
}

func (p *parser) ifStat(line int) *stat {
	s := &stat{op: statIf, line: line}
	for more := true; more; more = p.cur.tok == tokElseif {
		p.advance()
		s.conds = append(s.conds, p.expression())
		p.expect(tokThen)
		s.blocks = append(s.blocks, p.block())
	}
	if p.accept(tokElse) {
		s.blocks = append(s.blocks, p.block())
	}
	p.checkMatch(tokEnd, tokIf, line)
	return s
}

func (p *parser) repeatStat(line int) *stat {
	p.advance()
	active := len(p.fn.active)
	p.loops++
	b := p.statements()
	p.loops--
	p.checkMatch(tokUntil, tokRepeat, line)
	s := &stat{op: statRepeat, line: line, blocks: []*block{b}, conds: []*exp{p.expression()}}
	p.fn.active = p.fn.active[:active]
	return s
}

func (p *parser) forStat(line int) *stat {
	p.advance()
	stmt := &stat{line: line, vars: []*variable{p.variable(p.name())}}
	switch p.cur.tok {
	case '=':
		p.advance()
		stmt.op = statFor
		stmt.list = append(stmt.list, p.expression())
		p.expect(',')
		stmt.list = append(stmt.list, p.expression())
		if p.accept(',') {
			stmt.list = append(stmt.list, p.expression())
		}
	case ',', tokIn:
		stmt.op = statForIn
		for p.accept(',') {
			stmt.vars = append(stmt.vars, p.variable(p.name()))
		}
		p.expect(tokIn)
		stmt.list = p.expressions()
	default:
		p.syntax("'=' or 'in' expected")
	}
	stmt.line = p.lastLine
	p.expect(tokDo)
	active := len(p.fn.active)
	p.addLocals(stmt.vars...)
	stmt.blocks = []*block{p.loop()}
	p.fn.active = p.fn.active[:active]
	p.checkMatch(tokEnd, tokFor, line)
	return stmt
}

func (p *parser) addLocals(vars ...*variable) {
	p.limit(len(p.fn.active)+len(vars), maxLocals, "local variables")
	for _, v := range vars {
		p.declare(v)
	}
}

func (p *parser) functionStat(line int) *stat {
	p.advance()
	target := p.resolve(p.name())
	target.line = line
	method := false
	for !method && (p.cur.tok == '.' || p.cur.tok == ':') {
		method = p.cur.tok == ':'
		p.advance()
		key := &exp{op: expString, str: p.constant(p.name())}
		target = extendChain(&exp{op: expIndex, line: p.lastLine, left: target, right: key})
	}
	target.markAssigned()
	return &stat{op: statAssign, line: line, targets: []*exp{target}, list: []*exp{p.body(method, line)}}
}

func (p *parser) localStat(line int) *stat {
	s := &stat{op: statLocal, line: line, vars: []*variable{p.variable(p.name())}}
	for p.accept(',') {
		s.vars = append(s.vars, p.variable(p.name()))
	}
	if p.accept('=') {
		s.list = p.expressions()
	}
	p.addLocals(s.vars...)
	return s
}

func (p *parser) returnStat(line int) *stat {
	p.advance()
	s := &stat{op: statReturn, line: line}
	if !p.blockEnds() && p.cur.tok != ';' {
		s.list = p.expressions()
	}
	return s
}

func (p *parser) exprStat(line int) *stat {
	e := p.suffixed()
	if e.op == expCall || e.op == expMethod {
		return &stat{op: statCall, line: line, list: []*exp{e}}
	}
	s := &stat{op: statAssign, line: line}
	for {
		if e.op != expLocal && e.op != expUpvalue && e.op != expGlobal && e.op != expIndex {
			p.syntax("syntax error")
		}
		e.markAssigned()
		s.targets = append(s.targets, e)
		p.limit(len(s.targets), maxNesting-1-p.depth, "variables in assignment")
		if !p.accept(',') {
			break
		}
		e = p.suffixed()
	}
	p.expect('=')
	s.list = p.expressions()
	return s
}
