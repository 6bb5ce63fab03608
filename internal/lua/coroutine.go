package lua

import (
	"errors"
	"iter"
)

// thread is a coroutine. It has a stack of its own, and a goroutine that runs when it is
// resumed, never beside another.
type thread struct {
	stack  stack
	fn     value
	state  threadState
	passed []value // what is given to the one who runs next
	err    *thrown
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	index  int // among the interpreter's threads
}

type threadState uint8

const (
	suspended threadState = iota
	running
	normal // has resumed another
	dead
)

var stateNames = [...]*str{newStr("suspended"), newStr("running"), newStr("normal"), newStr("dead")}

// threadCost is about what a coroutine takes beside what it stores.
const threadCost = 16 << 10

var errStopped = errors.New("lua: the script has ended")

func coroutineLibrary() library {
	return library{"create": coCreate, "resume": coResume, "running": coRunning, "status": coStatus, "wrap": coWrap, "yield": coYield}
}

func (in *Interp) newThread(fn value) *thread {
	in.heap.charge(threadCost)
	t := &thread{fn: fn, index: len(in.threads)}
	t.stack = stack{frame: &frame{in: in}, chunks: [][]value{make([]value, firstChunk)}, thread: t}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		defer func() {
			if in.raised != nil { // iter.Pull passes any other panic on to the resumer
				_ = recover()
				t.err, in.raised = in.raised, nil
			}
		}()
		f, args := in.callee(t.fn, append(in.chunks[0][:0], t.passed...), nil)
		t.passed = in.call(f, args)
	})
	in.threads = append(in.threads, t)
	return t
}

// resume runs a coroutine until it yields or ends.
func (in *Interp) resume(t *thread, args []value) (ret []value, err *thrown) {
	if t.state != suspended {
		return nil, &thrown{v: in.text("cannot resume " + stateNames[t.state].s + " coroutine")}
	}
	if in.depth++; in.depth > maxNative {
		in.depth--
		return nil, &thrown{v: in.text("C stack overflow")}
	}
	mine := in.stack
	if mine.thread != nil {
		mine.thread.state = normal
	}
	t.state, t.passed = running, args
	in.stack = t.stack
	in.weight += mine.weight
	_, more := t.next()
	in.weight -= mine.weight
	t.stack, in.stack = in.stack, mine
	if mine.thread != nil {
		mine.thread.state = running
	}
	in.depth--
	if more {
		t.state = suspended
		return t.passed, nil
	}
	in.forget(t)
	if t.err != nil && t.err.final != nil {
		in.rethrow(t.err)
	}
	return t.passed, t.err
}

// forget drops a coroutine that has ended.
func (in *Interp) forget(t *thread) {
	t.state = dead
	last := in.threads[len(in.threads)-1]
	in.threads[t.index], last.index = last, t.index
	in.threads = in.threads[:len(in.threads)-1]
}

// stopThreads ends the coroutines that a script has left.
func (in *Interp) stopThreads() {
	for _, t := range in.threads {
		t.stop()
		t.state = dead
	}
	clear(in.threads)
	in.threads = in.threads[:0]
}

func (in *Interp) checkThread(args []value) *thread {
	v := arg(args, 1)
	if v.n != kindThread {
		in.argError(1, "coroutine expected")
	}
	return v.thread()
}

func coCreate(in *Interp, args []value) []value {
	fn := in.checkFunction(args, 1)
	if fn.fn().native != nil {
		in.argError(1, "Lua function expected")
	}
	return give(args, threadOf(in.newThread(fn)))
}

func coResume(in *Interp, args []value) []value {
	ret, err := in.resume(in.checkThread(args), args[1:])
	if err != nil {
		return append(args[:0], boolean(false), err.v)
	}
	return append(give(args, boolean(true)), ret...)
}

func coWrap(in *Interp, args []value) []value {
	t := coCreate(in, args)[0].thread()
	return give(args, funcOf(&function{native: func(in *Interp, args []value) []value {
		ret, err := in.resume(t, args)
		if err == nil {
			return ret
		}
		if s, ok := toText(err.v); ok {
			in.throw(in.text(in.where(1) + s))
		}
		in.throw(err.v)
		return nil
	}}))
}

func coYield(in *Interp, args []value) []value {
	t := in.thread
	if t == nil || in.nested > 0 {
		in.throw(in.text("attempt to yield across metamethod/C-call boundary"))
	}
	t.passed = args
	if !t.yield(struct{}{}) {
		in.rethrow(&thrown{final: errStopped})
	}
	return t.passed
}

func coStatus(in *Interp, args []value) []value {
	return give(args, text(stateNames[in.checkThread(args).state]))
}

func coRunning(in *Interp, args []value) []value {
	if in.thread == nil {
		return give(args, value{})
	}
	return give(args, threadOf(in.thread))
}
