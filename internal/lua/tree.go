package lua

// A site is a source position for error messages: the line, and the name of the value being operated on.
type site struct {
	line int
	kind string // "global", "local", "upvalue", "field", "method", or "" if it has no name
	name string
}

// An exp is an expression in the syntax tree.
type exp struct {
	op          expOp
	line        int
	str         *str // a string literal, or the name of a global or method
	num         float64
	left, right *exp
	list        []*exp // arguments, operands of .., or the values of a table
	keys        []*exp // the key for each table value in list; nil for positional values
	variable    *variable
	up          int // upvalue index, or the register for expRegister
	fn          *funcTree
	spine       int // length of the left-associative operator chain through a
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

// isMulti reports whether e can yield any number of values, as a call or ... does.
func (e *exp) isMulti() bool { return e.op == expCall || e.op == expMethod || e.op == expDots }

// mayCall reports whether evaluating e may run Lua code.
func (e *exp) mayCall() bool { return e.op > expGlobal }

// A stat is a statement in the syntax tree.
type stat struct {
	op      statOp
	line    int
	vars    []*variable // variables declared by a local statement or a for loop
	targets []*exp
	list    []*exp
	blocks  []*block
	conds   []*exp // conditions; an extra entry in blocks is the else branch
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
	shared   bool // captured by a nested function
	assigned bool // it is the target of an assignment
	volatile bool // assigned by a nested function
	slot     int  // its register
}

// A funcTree is a function in the syntax tree.
type funcTree struct {
	parent   *funcTree
	params   []*variable
	isVararg bool
	arg      *variable // Lua 5.0's implicit table of the variable arguments
	needsArg bool      // arg is needed, because the body does not use ...
	ups      []*variable
	body     *block
	line     int // 0 for the main function
	active   []*variable
}

// truth reports whether the truth value of e is known at compile time and, if so, what it is.
func (e *exp) truth() (known, truth bool) {
	switch e.op {
	case expParen:
		return e.left.truth()
	case expNil, expFalse:
		return true, false
	case expTrue, expNumber, expString:
		return true, true
	}
	return false, false
}

// simplified returns e without the parts that C Lua compiles to nothing: parentheses, and the constant in
// expressions such as "true and x" or "false or x".
func (e *exp) simplified() *exp {
	switch e.op {
	case expParen:
		return e.left.simplified()
	case expAnd, expOr:
		if known, truth := e.left.truth(); known && truth == (e.op == expAnd) {
			return e.right.simplified()
		}
	}
	return e
}

// markAssigned records that a variable is the target of an assignment, if e refers to a variable.
func (e *exp) markAssigned() {
	if e.variable != nil {
		e.variable.assigned = true
		e.variable.volatile = e.variable.volatile || e.op == expUpvalue
	}
}
