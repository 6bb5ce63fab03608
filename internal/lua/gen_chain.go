package lua

import "slices"

// maxSpine is the number of operators of a chain that are evaluated by recursion.
const maxSpine = 16

// chain compiles a long left-associative chain, such as a+b+c or t.a:b()[c]. The grammar does not limit its length,
// so evaluating it recursively could overflow the stack. It is therefore split into segments that run in a loop and
// pass the intermediate value in a register.
func (g *gen) chain(e *exp) eval {
	at := g.reserveRegs(1)
	parts := []*exp{e}
	for n := 1; e.spine > 0; n++ {
		left := e.left
		if n%maxSpine == 0 {
			e.left = &exp{op: expRegister, up: at, left: left}
			parts = append(parts, left)
		}
		e.spine = 0
		e = left
	}
	evals := make([]eval, 0, len(parts))
	for _, part := range slices.Backward(parts) {
		evals = append(evals, g.eval(part))
	}
	return func(f *frame) value {
		for _, x := range evals {
			f.regs[at] = x(f)
		}
		return f.regs[at]
	}
}
