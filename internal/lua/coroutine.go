package lua

import (
	"errors"
	"iter"

	"github.com/residedb/reside/internal/base/ctxcall"
)

// A thread is a coroutine. It has its own stack and goroutine. The goroutine runs only while the coroutine is
// resumed, never concurrently with the rest of the script.
type thread struct {
	stack  stack // its own stack while suspended; its resumer's while active
	fn     value
	state  threadState
	passed []value // values transferred by resume, yield or return
	err    *luaError
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	index  int    // index in Interp.threads
	seen   uint16 // epoch of the last memory measurement that counted it
}

type threadState uint8

const (
	suspended threadState = iota
	running
	normal // has resumed another coroutine
	dead
)

var stateNames = [...]*str{newStr("suspended"), newStr("running"), newStr("normal"), newStr("dead")}

// maxThreads is the number of coroutines that may exist at once. Each has a goroutine.
const maxThreads = 5000

var errStopped = errors.New("lua: execution stopped because the script has ended or was aborted")

func coroutineLibrary() library {
	return library{"create": coCreate, "resume": coResume, "running": coRunning, "status": coStatus, "wrap": coWrap, "yield": coYield}
}

func (in *Interp) newThread(fn value) *thread {
	if len(in.threads) >= maxThreads {
		in.collectThreads()
	}
	if len(in.threads) >= maxThreads {
		in.fail("too many coroutines")
	}
	in.heap.charge(baseStackBytes)
	in.spend(50)
	t := &thread{fn: fn, index: len(in.threads), stack: newStack(in)}
	t.stack.thread = t
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		defer func() {
			v := recover()
			if in.raised != nil {
				t.err = in.raised
				in.raised = nil
			} else if v != nil {
				panic(ctxcall.Recovered(v)) // iter.Pull propagates the panic to the resumer, but not its stack trace
			}
		}()
		t.passed = in.call(t.fn.fn(), in.frame.push(in.chunks[0][:0], t.passed))
	})
	in.threads = append(in.threads, t)
	return t
}

// resume runs a coroutine until it yields or ends.
func (in *Interp) resume(t *thread, args []value) (ret []value, err *luaError) {
	if t.state != suspended {
		return nil, &luaError{val: in.text("cannot resume " + stateNames[t.state].text + " coroutine")}
	}
	if in.depth == maxNative {
		return nil, &luaError{val: in.text("C stack overflow")}
	}
	in.spend(10)
	t.passed = args
	held := in.holdings()
	yielded := in.switchTo(t)
	in.restore(held)
	ret = t.passed
	err = t.err
	t.passed = nil
	if yielded {
		t.state = suspended
		return ret, nil
	}
	in.closeThread(t)
	if err != nil && err.fatal != nil {
		in.rethrow(err)
	}
	return ret, err
}

// switchTo runs the coroutine t on its own stack until it yields or ends, and reports whether it yielded.
func (in *Interp) switchTo(t *thread) (yielded bool) {
	resumer := in.thread
	if resumer != nil {
		resumer.state = normal
	}
	t.state = running
	in.depth++
	in.stack, t.stack = t.stack, in.stack
	defer func() {
		in.stack, t.stack = t.stack, in.stack
		in.depth--
		if resumer != nil {
			resumer.state = running
		}
	}()
	_, yielded = t.next()
	return yielded
}

// closeThread marks the coroutine t as dead and releases its goroutine and stack.
func (in *Interp) closeThread(t *thread) {
	t.stop()
	n := len(in.threads) - 1
	last := in.threads[n]
	in.threads[t.index] = last
	last.index = t.index
	in.threads[n] = nil
	in.threads = in.threads[:n]
	*t = thread{state: dead}
}

// collectThreads closes the coroutines that the script can no longer reach. Every Lua value in use must be in a
// register or registered with in.pin, or it is considered unreachable.
func (in *Interp) collectThreads() {
	in.heap.orphans = false
	for _, t := range in.measureAll().orphans {
		in.spend(50 + t.stack.stackBytes/256)
		in.closeThread(t)
	}
}

// stopThreads closes all coroutines that are still alive when a script ends.
func (in *Interp) stopThreads() {
	for len(in.threads) > 0 {
		in.closeThread(in.threads[0])
	}
}

func (in *Interp) checkThread(args []value) *thread {
	v := arg(args, 1)
	if v.bits != kindThread {
		in.argError(1, "coroutine expected")
	}
	return v.thread()
}

func coCreate(in *Interp, args []value) []value {
	fn := in.checkFunction(args, 1)
	if fn.fn().native != nil {
		in.argError(1, "Lua function expected")
	}
	return return1(args, threadOf(in.newThread(fn)))
}

func coResume(in *Interp, args []value) []value {
	ret, err := in.resume(in.checkThread(args), args[1:])
	if err != nil {
		return append(args[:0], boolean(false), err.val)
	}
	return in.frame.push(return1(args, boolean(true)), ret)
}

func coWrap(in *Interp, args []value) []value {
	t := coCreate(in, args)[0].thread()
	return return1(args, in.nativeClosure(func(in *Interp, args []value) []value {
		ret, err := in.resume(t, args)
		if err == nil {
			return ret
		}
		if s, ok := toText(err.val); ok {
			in.throw(in.text(in.where(1) + clip(s)))
		}
		in.throw(err.val)
		return nil
	}, threadOf(t), value{}))
}

func coYield(in *Interp, args []value) []value {
	t := in.thread
	if t == nil || in.nested > 0 {
		in.throw(in.text("attempt to yield across metamethod/C-call boundary"))
	}
	t.passed = args
	if !t.yield(struct{}{}) {
		in.rethrow(&luaError{fatal: errStopped})
	}
	return t.passed
}

func coStatus(in *Interp, args []value) []value {
	return return1(args, text(stateNames[in.checkThread(args).state]))
}

func coRunning(in *Interp, args []value) []value {
	if in.thread == nil {
		return return1(args, value{})
	}
	return return1(args, threadOf(in.thread))
}
