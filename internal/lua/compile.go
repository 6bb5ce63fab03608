package lua

import (
	"math/bits"
	"strings"
)

// A chunk is a compiled unit of source code.
type chunk struct {
	source    string  // as debug.getinfo reports it: "@user_script"
	name      string  // as shown in errors: "user_script"
	size      int     // estimated bytes of the code, and of the constants if it is shared
	constants []value // string constants of an unshared chunk, which are measured individually
	shared    bool    // run by several interpreters, so immutable and not counted as script memory
	seen      uint16  // epoch of the last memory measurement that counted it
}

// maxTokens limits the time and memory of a compilation. Strings and comments may have any length.
const maxTokens = 1_000_000

// Estimated sizes in bytes.
const (
	tokenSize = 224 // the syntax tree and the code of a token, during compilation
	wordSize  = bits.UintSize / 8
	nodeCode  = 5 * wordSize // the closure of an expression, statement or block
	siteSize  = 6 * wordSize
	protoSize = 16 * wordSize
)

// A compiler holds the state and the limits of one compilation.
type compiler struct {
	*meter
	in     *Interp // the interpreter that pays for the work and owns the result; nil for a shared chunk
	chunk  *chunk
	tokens int
}

// compileSource compiles source as a Lua chunk with the given name. The result does not retain the memory of source
// or name. If an interpreter is given, the work counts against its limits, and only that interpreter may run the
// result.
func compileSource(in *Interp, source, name string) (*proto, error) {
	name = strings.Clone(clip(name))
	c := &compiler{meter: &meter{}, in: in, chunk: &chunk{source: name, name: chunkName(name), shared: in == nil}}
	if strings.HasPrefix(source, "\x1bLua") {
		return nil, &Error{Text: c.chunk.name + ": binary chunks are not supported"}
	}
	if in != nil {
		c.meter = &in.meter
		defer in.restore(in.holdings())
	}
	c.chunk.size = protoSize + len(name) + len(c.chunk.name)
	c.allocate(c.chunk.size)
	tree, err := c.parse(source)
	if err != nil {
		return nil, err
	}
	return c.function(tree, 0), nil
}

// allocate charges n bytes that the compilation is about to use against the interpreter's memory limit, if there is
// an interpreter.
func (c *compiler) allocate(n int) {
	if c.in != nil {
		c.in.heap.hold(n)
	}
}

// recurse charges the Go stack that the compiler needs at the given recursion depth against the interpreter's
// limits, if there is an interpreter.
func (c *compiler) recurse(depth int) {
	if c.in != nil {
		c.in.needStack(depth * syntaxStackBytes)
	}
}

// newConstant returns a copy of s as a constant of the chunk.
func (c *compiler) newConstant(s string) *str {
	c.allocate(textSize + len(s))
	k := &str{text: stringOf(c.appendString(make([]byte, 0, len(s)), s)), shared: c.chunk.shared}
	c.hash(k)
	if k.shared {
		c.chunk.size += textSize + len(s)
	} else {
		c.chunk.size += valueSize
		c.chunk.constants = append(c.chunk.constants, text(k))
	}
	return k
}

// chunkName returns the name by which messages refer to a source.
func chunkName(source string) string {
	const maxLen = 80
	if name, ok := strings.CutPrefix(source, "="); ok {
		return name[:min(len(name), maxLen-1)]
	}
	if name, ok := strings.CutPrefix(source, "@"); ok {
		if avail := maxLen - len(" '...' ") - 1; len(name) > avail {
			return "..." + name[len(name)-avail:]
		}
		return name
	}
	source, _, _ = strings.Cut(source[:min(len(source), maxLen)], "\x00")
	line := source
	if i := strings.IndexAny(line, "\r\n"); i >= 0 {
		line = line[:i]
	}
	line = line[:min(len(line), maxLen-len(` [string "..."] `)-1)]
	if len(line) < len(source) {
		line += "..."
	}
	return `[string "` + line + `"]`
}
