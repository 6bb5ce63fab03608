package lua

import (
	"context"
	"time"
)

// Interp runs scripts, one at a time. It is made once and used again: what a script leaves
// behind, the next does not see.
type Interp struct {
	stack
	meter
	raised       *luaError // the error that is unwinding the Go stack; nil during any other panic
	pinned       []value   // values that only Go code refers to
	registered   []value   // functions of loaded libraries, which keep their variables between runs
	scratch      []byte    // for small buffers
	steps        int       // calls and turns of loops until the next checkpoint
	ctx          context.Context
	host         Host
	heap         *heap
	proto        int       // the protocol of the replies that commands give: 2 or 3
	threads      []*thread // that have not ended
	depth        int       // coroutines that wait for each other
	random       *Random
	seeded       bool   // the script has called math.randomseed
	seededRandom Random // replaces random then, until the script ends
	startTime    time.Time

	json      *jsonConfig
	jsonUsed  bool     // the script has set options of cjson
	library   *Library // that is being loaded
	argBuf    [][]byte // of the command that is called
	argDigits []byte   // of the numbers in it

	globals     *table // what the running function sees: one of these
	evalGlobals *table
	callGlobals *table
	loadGlobals *table
	keys, argv  *table
	stringMeta  *table
	next, inext value // the functions that pairs and ipairs return
}

// What an interpreter keeps for the next run.
const (
	keepChunks    = 5
	keepFrames    = 100
	keepArgs      = 100
	keepRegisters = 2048 // in one chunk
)

// checkpoint polls the context and, after a weighing, sweeps the stack from free on. It is called
// at the start of calls and of loop iterations, where all values in use are in registers.
func (in *Interp) checkpoint(free []value) {
	in.steps = stepsBetween
	in.checkContext()
	if in.heap.sweep {
		in.sweep(free)
	}
}

// checkContext ends the script if its context is done.
func (in *Interp) checkContext() {
	if in.ctx == nil {
		return
	}
	if err := in.ctx.Err(); err != nil {
		in.raise(&luaError{fatal: err})
	}
}

// checkpoint is the interpreter's checkpoint in a loop.
func (f *frame) checkpoint(pos *site) {
	f.at, f.spill = pos, nil
	f.in.checkpoint(f.free())
}
