package lua

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"github.com/residedb/reside/internal/wire"
)

// A Script is a compiled script. Any number of interpreters can run it concurrently.
type Script struct {
	SHA     string // hex SHA1 of the source, used by EVALSHA and in errors
	Flags   Flags
	Shebang bool // the source begins with a "#!lua" line
	fn      *function
}

// Compile compiles a script of at most a million tokens. The error's text is that of redis-server.
func Compile(source []byte) (*Script, error) {
	sum := sha1.Sum(source)
	s := &Script{SHA: hex.EncodeToString(sum[:])}
	text := stringOf(source)
	if strings.HasPrefix(text, "#!") {
		s.Shebang = true
		var err error
		if s.Flags, text, err = scriptShebang(text); err != nil {
			return nil, err
		}
	}
	p, err := compileSource(nil, text, "@user_script")
	if err != nil {
		return nil, &Error{Text: "ERR Error compiling script (new function): " + err.Error()}
	}
	s.fn = &function{proto: p, shared: true}
	return s, nil
}

// Size estimates the memory of the compiled script in bytes. The source text is not retained, so it is not
// included.
func (s *Script) Size() int { return scriptSize + s.fn.proto.chunk.size }

// scriptSize is the size of a Script with its digest and its main function.
const scriptSize = 48 + 12*wordSize

// An Error is a script error in the form that Redis sends it, with the error code, script name and line.
type Error struct {
	Text string
	// Counted is set if a command raised the error and has already counted it in the error statistics.
	Counted bool
	cause   error
}

// Error returns e.Text.
func (e *Error) Error() string { return e.Text }

// Unwrap returns the cause if the script was aborted, usually the context's error, and nil otherwise.
func (e *Error) Unwrap() error { return e.cause }

func asError(e *Error) error {
	if e == nil {
		return nil
	}
	return e
}

// Run runs s and writes its result to w in w's protocol version. On failure it writes nothing and returns an
// *Error. If ctx aborts the script, the error wraps the context's error.
//
// A panic in the Host or the interpreter, even inside a coroutine, propagates to the caller. Scripts cannot catch
// it, and no goroutine is leaked. The caller must then discard the Interp and anything written to w.
func (in *Interp) Run(ctx context.Context, h Host, s *Script, keys, args [][]byte, w *wire.Writer) error {
	return asError(in.run(ctx, h, s.SHA, w, func() value {
		in.arena.begin()
		in.globals = in.evalGlobals
		in.fillArray(in.keys, keys)
		in.fillArray(in.argv, args)
		return first(in.call(s.fn, in.chunks[0][:0]))
	}))
}

// run calls body as one script run and writes its result to w. It converts a Lua error to an *Error that refers to
// the script by name.
func (in *Interp) run(ctx context.Context, h Host, name string, w *wire.Writer, body func() value) (err *Error) {
	from := len(w.Buf)
	in.begin(ctx, h)
	defer func() {
		if e := in.raised; e != nil {
			_ = recover()
			in.raised = nil
			in.ctx = nil
			w.Buf = w.Buf[:from]
			err = toError(e, name)
		}
		in.end()
	}()
	in.writeResult(w, body())
	return nil
}

// begin resets the per-run state before a script starts.
func (in *Interp) begin(ctx context.Context, h Host) {
	in.ctx = ctx
	in.host = h
	in.steps = 0
	in.work = stepsBetween
	in.proto = 2
	in.heap.reset()
	if in.jsonUsed {
		in.json.reset()
		in.jsonUsed = false
	}
	in.seeded = false
}

// end closes the remaining coroutines and releases the values of a finished script.
func (in *Interp) end() {
	in.stopThreads()
	in.resetStack()
	in.unpin(len(in.pinned))
	if cap(in.pinned) > keepArgs {
		in.pinned = nil
	}
	if cap(in.argBuf) > keepArgs {
		in.argBuf = nil
		in.argDigits = nil
	}
	in.keys.reset()
	in.argv.reset()
	in.arena.end()
	in.ctx = nil
	in.host = nil
}

// resetStack clears the call frames and the value stack after a script has run. It keeps a limited amount of their
// memory allocated for the next run.
func (in *Interp) resetStack() {
	in.stackBytes = 0
	in.peak = baseStackBytes
	in.top = 0
	in.nested = 0
	for in.frame.prev != nil {
		in.frame = in.frame.prev
	}
	in.frame.spill = nil
	for f := in.frame.next; f != nil && (f.fn != nil || f.at != nil); f = f.next {
		*f = (frame{in: in, depth: f.depth, prev: f.prev, next: f.next})
		if f.depth == keepFrames {
			f.next = nil
		}
	}
	for i, c := range in.chunks {
		if i == keepChunks || len(c) > keepRegisters {
			clear(in.chunks[i:])
			in.chunks = in.chunks[:i]
			break
		}
		if i <= in.highest {
			clear(c)
		}
	}
	in.highest = 0
}

// reset empties t, which is the KEYS or ARGV table. It keeps a small array allocated for the next script run.
func (t *table) reset() {
	if t.nodes != nil || t.meta != nil {
		t.nodes = nil
		t.free = 0
		t.meta = nil
	}
	if cap(t.array) > 1024 {
		t.array = nil
	}
	for i := 0; i < len(t.array); i++ { // faster than clear for one or two values
		t.array[i] = value{}
	}
	t.array = t.array[:0]
}

// fillArray makes the empty table t an array of strings.
func (in *Interp) fillArray(t *table, list [][]byte) {
	size := arraySize(len(list))
	if cap(t.array) < size {
		in.heap.charge(size * valueSize)
		t.array = make([]value, size)
	}
	t.array = t.array[:size]
	for i, b := range list {
		in.spend(1)
		t.array[i] = in.bytes(b)
	}
}

// toError converts an uncaught Lua error to the error that Redis would send for the script with the given name.
func toError(e *luaError, name string) *Error {
	if e.fatal != nil {
		e.val = text(newStr("Script killed by user with SCRIPT KILL..."))
	}
	err := &Error{cause: e.fatal}
	source := e.source
	line := itoa(e.line)
	if e.val.bits == kindTable {
		t := e.val.table()
		err.Text = "ERR unknown error"
		if isText(t.getStr(nameErr)) {
			err.Text, _ = toText(t.getStr(nameErr))
		}
		err.Counted = t.getStr(nameCounted).bits == kindTrue
		if source == "" {
			source, _ = toText(t.getStr(constant("source")))
			line, _ = toText(t.getStr(constant("line")))
		}
	} else {
		err.Text = "ERR " + clip(plainText(e.val))
	}
	err.Text = clip(err.Text)
	if source != "" && line != "" {
		err.Text += " script: " + name + ", on " + clip(source) + ":" + clip(line) + "."
	}
	return err
}

func isText(v value) bool { return v.bits == kindString || v.isNumber() }

// The field names of a Redis error table.
var (
	nameErr     = constant("err")
	nameCounted = newStr("ignore_error_stats_update")
)
