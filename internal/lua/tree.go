package lua

// site is a place in a source, for errors: its line, and what the value that is worked on
// there is called.
type site struct {
	line int
	kind string // "global", "local", "upvalue", "field", "method", or "" if it has no name
	name string
}

// exp is an expression of the source.
type exp struct {
	op    expOp
	line  int
	str   *str // of a string, or the name of a global or method
	num   float64
	a, b  *exp
	list  []*exp // arguments, operands of .., or the values of a table
	keys  []*exp // of a table's list; nil for the next integer
	v     *variable
	up    int // the index of a variable that belongs to a function around
	fn    *funcTree
	spine int // length of the chain of operators that leads through a
}

type expOp uint8

const (
	expNil expOp = iota
	expFalse
	expTrue
	expNumber
	expString
	expDots
	expFunction
	expLocal
	expUpvalue
	expRegister // the value of a, which is already in register up
	expGlobal
	expIndex
	expCall
	expMethod
	expParen
	expTable
	expConcat
	expAnd
	expOr
	expNot
	expNegate
	expLength
	expAdd
	expSub
	expMul
	expDiv
	expMod
	expPow
	expEq
	expNe
	expLt
	expLe
	expGt
	expGe
)

// isMulti reports whether an expression may have any number of values.
func (e *exp) isMulti() bool { return e.op == expCall || e.op == expMethod || e.op == expDots }

// mayCall reports whether evaluating e may run Lua code.
func (e *exp) mayCall() bool { return e.op > expGlobal }

// stat is a statement of the source.
type stat struct {
	op      statOp
	line    int
	vars    []*variable // of a local statement or a loop
	targets []*exp
	list    []*exp
	blocks  []*block
	conds   []*exp // of an if; one block more may follow as its else
}

type statOp uint8

const (
	statLocal statOp = iota
	statLocalFunction
	statAssign
	statCall
	statDo
	statWhile
	statRepeat
	statIf
	statFor
	statForIn
	statReturn
	statBreak
)

type block struct{ list []*stat }

// variable is a local variable.
type variable struct {
	name     *str
	fn       *funcTree
	shared   bool // a function inside uses it
	assigned bool // it is the target of an assignment
	volatile bool // a function inside assigns to it
	slot     int  // its register
}

// funcTree is a function of the source.
type funcTree struct {
	parent   *funcTree
	params   []*variable
	isVararg bool
	arg      *variable // the old way to reach what stands for the dots: a table,
	needsArg bool      // if the body does not name the dots
	ups      []*variable
	body     *block
	line     int // 0 for the main function
	active   []*variable
}

// truth is whether an expression is true; known is false if that is not seen in the source.
func (e *exp) truth() (known, truth bool) {
	switch e.op {
	case expParen:
		return e.a.truth()
	case expNil, expFalse:
		return true, false
	case expTrue, expNumber, expString:
		return true, true
	}
	return false, false
}

// simplified returns e without the parts that C Lua compiles to nothing: parentheses, and a constant that
// does not decide an "and" or an "or".
func (e *exp) simplified() *exp {
	switch e.op {
	case expParen:
		return e.a.simplified()
	case expAnd, expOr:
		if known, truth := e.a.truth(); known && truth == (e.op == expAnd) {
			return e.b.simplified()
		}
	}
	return e
}

// markAssigned records that the variable e, if it is one, is the target of an assignment.
func (e *exp) markAssigned() {
	if e.v != nil {
		e.v.assigned = true
		e.v.volatile = e.v.volatile || e.op == expUpvalue
	}
}
