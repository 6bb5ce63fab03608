package lua

// A stack is the call stack of a coroutine or of the script itself.
type stack struct {
	frame      *frame    // the running call
	chunks     [][]value // memory for registers
	top        int       // index of the chunk in use
	highest    int       // the largest top since the last run
	stackBytes int       // estimated bytes of Go stack in use
	peak       int       // bytes of Go stack that have been counted as memory
	nested     int       // native functions and metamethods in progress
	thread     *thread   // nil for the script itself
}

// Each chunk has twice the registers of the one before. The chunks that a run used are cleared
// after it, so the first, which is enough for most scripts, is small.
const (
	firstChunk    = 64
	maxChunkShift = 8 // later chunks stop growing
)

// Limits of one call stack.
const (
	maxCalls  = 20000    // calls in progress, as in C Lua
	maxNative = 200      // calls through native functions and metamethods, as in C Lua
	maxStack  = 48 << 20 // estimated bytes of Go stack
	maxValues = 1 << 20  // arguments or results of one call
)

// Estimates of the Go stack in bytes. They are generous, because Go rounds a stack up to a power
// of two.
const (
	baseStackBytes    = 16 << 10 // a new goroutine, with room for a library function
	callStackBytes    = 384      // a call of a Lua function
	levelStackBytes   = 192      // a level of nested expressions or blocks in it
	nativeStackBytes  = 2048     // a native function that calls back
	dataStackBytes    = 768      // a level of nested JSON or MessagePack
	patternStackBytes = 384      // a pattern item that may backtrack
	syntaxStackBytes  = 1536     // a level of recursion in the compiler
)

func newStack(in *Interp) stack {
	return stack{frame: &frame{in: in}, chunks: [][]value{make([]value, firstChunk)}, peak: baseStackBytes}
}

// grow returns size registers for a call that does not fit in the current chunk of the value stack. The stack is a
// list of separately allocated chunks; grow moves to the next one and allocates it if necessary.
func (in *Interp) grow(size int) []value {
	next := in.top + 1
	if next == len(in.chunks) {
		in.chunks = append(in.chunks, nil)
	}
	if len(in.chunks[next]) < size {
		n := max(firstChunk<<min(next, maxChunkShift), 2*size)
		in.heap.charge(n * valueSize)
		in.chunks[next] = make([]value, n)
	}
	in.top = next
	in.highest = max(in.highest, next)
	return in.chunks[next][:size]
}

// needStack charges n bytes of Go stack to the script's memory, in addition to the stack that the active calls use.
// It raises a Lua error if that exceeds a limit. Every recursion whose depth a script controls must call it.
func (in *Interp) needStack(n int) {
	if in.stackBytes+n > in.peak {
		in.growStack(in.stackBytes + n)
	}
}

// growStack raises the amount of Go stack charged to the script's memory to at least size bytes. It raises a stack
// overflow error if size exceeds maxStack.
func (in *Interp) growStack(size int) {
	if size > maxStack {
		in.fail("stack overflow")
	}
	size = min(size+size/8, maxStack)
	in.heap.charge(size - in.peak)
	in.peak = size
}

// push appends values to list, which must be at the top of the value stack, and returns the result. If the stack's
// current block of memory is too small, the result is allocated on the heap.
func (f *frame) push(list, values []value) []value {
	if len(values) > min(cap(list)-len(list), 16) {
		return f.pushMany(list, values)
	}
	return append(list, values...)
}

func (f *frame) pushMany(list, more []value) []value {
	n := len(list) + len(more)
	if n > maxValues {
		f.in.fail("stack overflow")
	}
	f.in.spend(len(more) / 4)
	if n <= cap(list) {
		return append(list, more...)
	}
	f.in.heap.charge(n * valueSize)
	f.spill = append(list, more...) //nolint:gocritic // list is in a chunk, and its copy is not
	return f.spill
}
