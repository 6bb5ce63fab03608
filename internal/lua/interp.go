package lua

import (
	"context"
	"time"
)

// An Interp runs scripts, one at a time. It is meant to be reused; a script cannot see state left by the previous
// one.
type Interp struct {
	stack
	meter
	raised       *luaError // the error that is unwinding the Go stack; nil during any other panic
	pinned       []value   // values that only Go code refers to
	registered   []value   // functions of loaded libraries, which keep their variables between runs
	scratch      []byte    // reusable memory for small buffers
	steps        int       // calls and loop iterations left until the next checkpoint
	ctx          context.Context
	host         Host
	heap         *heap
	arena        arena
	proto        int       // RESP version of command replies: 2 or 3
	threads      []*thread // live coroutines
	depth        int       // nesting depth of coroutine.resume
	random       *Random
	seeded       bool   // the script has called math.randomseed
	seededRandom Random // replaces random while seeded is set
	startTime    time.Time
	version      uint32 // see SetRedisVersion

	json      *jsonConfig
	jsonUsed  bool     // the script has changed cjson options
	library   *Library // the library being loaded, or nil
	argBuf    [][]byte // arguments of the current redis.call
	argDigits []byte   // text of the numeric arguments in argBuf

	globals     *table // the current environment: one of the next three tables
	evalGlobals *table
	callGlobals *table
	loadGlobals *table
	keys, argv  *table
	stringMeta  *table
	next, inext value // the functions that pairs and ipairs return
}

// Limits on the memory that an interpreter retains between runs.
const (
	keepChunks    = 5
	keepFrames    = 100
	keepArgs      = 100
	keepRegisters = 2048 // in one chunk
)

// checkpoint is the interpreter's periodic check. It aborts the script if it was canceled. If a memory measurement
// has requested a sweep, it also clears stale values from the unused stack space, which starts at the slice free.
// Sweeping is safe only when all live values are in registers, so checkpoint is called at the start of calls and
// loop iterations.
func (in *Interp) checkpoint(free []value) {
	in.steps = stepsBetween
	in.checkContext()
	if in.heap.sweep {
		in.sweep(free)
	}
}

// checkContext aborts the script if its context is done.
func (in *Interp) checkContext() {
	if in.ctx == nil {
		return
	}
	if err := in.ctx.Err(); err != nil {
		in.raise(&luaError{fatal: err})
	}
}

// checkpoint records pos as the current source position and runs the interpreter's periodic cancellation and memory
// check. Loops call it.
func (f *frame) checkpoint(pos *site) {
	f.at = pos
	f.spill = nil
	f.in.checkpoint(f.free())
}
