package lua

import (
	"fmt"
	"strconv"
	"strings"
)

// A luaError is a Lua error that is propagating as a Go panic.
type luaError struct {
	val    value
	source string // where it was raised
	line   int
	memory bool  // the script exceeded its memory limit
	fatal  error // if not nil, the script is aborted and pcall cannot catch the error
}

// throw raises v as a Lua error.
func (in *Interp) throw(v value) { in.raise(&luaError{val: v}) }

// raise records the script's current source name and line in the error t, and raises t as a Lua error.
func (in *Interp) raise(t *luaError) {
	switch f := in.frame; {
	case f.fn != nil:
		t.source = f.fn.proto.chunk.source
		t.line = f.line()
	case f.prev != nil:
		t.source = "=[C]"
		t.line = -1
	}
	in.rethrow(t)
}

// rethrow raises the Lua error t by panicking, and keeps the source position already recorded in t. It first stores
// t in in.raised, which marks the panic as a Lua error. The interpreter recovers only from panics with that mark,
// so any other panic reaches the interpreter's caller untouched.
func (in *Interp) rethrow(t *luaError) {
	in.raised = t
	in.steps -= 20
	panic(t)
}

// maxMessage is the length in bytes at which error and log messages are truncated.
const maxMessage = 1 << 20

// clip truncates a message to maxMessage bytes. The result does not keep a longer string alive.
func clip(s string) string {
	if len(s) > maxMessage {
		return strings.Clone(s[:maxMessage])
	}
	return s
}

// fail raises a formatted error message, prefixed with the current script position.
func (in *Interp) fail(format string, args ...any) {
	for i, a := range args {
		if s, ok := a.(string); ok {
			args[i] = clip(s)
		}
	}
	in.throw(in.text(in.where(1) + fmt.Sprintf(format, args...)))
}

// failAt sets the frame's source position to s and raises a formatted error message.
func (f *frame) failAt(s *site, format string, args ...any) {
	f.at = s
	f.in.fail(format, args...)
}

func (f *frame) line() int {
	if f.at == nil {
		return f.fn.proto.line
	}
	return f.at.line
}

// level returns the frame at call level n, where 1 is the running function. f is nil if a tail call has replaced
// that frame. ok is false if the stack has fewer than n levels.
func (in *Interp) level(n int) (f *frame, ok bool) {
	for f = in.frame; f != nil; f = f.prev {
		in.work-- // without a poll, because the Host may be the caller
		n--
		if n == 0 {
			return f, f.prev != nil
		}
		if f.tailCalled {
			n--
			if n == 0 {
				return nil, true
			}
		}
	}
	return nil, false
}

// where returns the "script:line: " prefix for an error at the given call level, or "" if that level is not a Lua
// function.
func (in *Interp) where(level int) string {
	f, _ := in.level(level)
	if f == nil || f.fn == nil {
		return ""
	}
	return f.fn.proto.chunk.name + ":" + strconv.Itoa(f.line()) + ": "
}

// typeError raises an error such as "attempt to index a nil value", where operation is "index". s, if not nil,
// gives the source position and the variable name of v.
func (in *Interp) typeError(operation string, v value, s *site) {
	if s != nil {
		in.frame.at = s
		if s.kind != "" {
			in.fail("attempt to %s %s '%s' (a %s value)", operation, s.kind, s.name, v.typeName())
		}
	}
	in.fail("attempt to %s a %s value", operation, v.typeName())
}

// argError raises a "bad argument" error for argument n, counting from 1, of the running native function.
func (in *Interp) argError(n int, text string) {
	name := "?"
	if f := in.frame; f.fn != nil && f.at != nil && f.at.kind != "" {
		name = f.at.name
		if f.at.kind == "method" {
			n--
			if n == 0 {
				in.fail("calling '%s' on bad self (%s)", name, text)
			}
		}
	}
	in.fail("bad argument #%d to '%s' (%s)", n, name, text)
}

// argTypeError raises a "bad argument" error saying that argument n does not have the wanted type.
func (in *Interp) argTypeError(args []value, n int, want string) {
	got := "no value"
	if n <= len(args) {
		got = args[n-1].typeName()
	}
	in.argError(n, want+" expected, got "+got)
}
