package lua_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// program generates a random Lua program. Every function counts its calls, which guarantees termination.
type program struct {
	generator
	strings.Builder
	scope []string // local variables
	dots  bool
	names int
	co    bool // in a coroutine
}

func (p *program) fresh() string {
	p.names++
	return "v" + strconv.Itoa(p.names)
}

func (p *program) variable() string {
	if len(p.scope) == 0 {
		return "t"
	}
	return p.scope[p.IntN(len(p.scope))]
}

func (p *program) list(depth, most int) string {
	list := make([]string, p.IntN(most+1))
	for i := range list {
		list[i] = p.exp(depth)
	}
	if len(list) > 0 && p.dots && p.IntN(4) == 0 {
		list[len(list)-1] = "..."
	}
	return strings.Join(list, ", ")
}

func (p *program) exp(depth int) string {
	if depth == 0 || p.IntN(4) == 0 {
		return p.pick(p.variable(), p.variable(), p.variable(), strconv.Itoa(p.IntN(9)), "'s"+strconv.Itoa(p.IntN(9))+"'", "nil", "true", "false", "'7'", "t.a", "t[1]", "t")
	}
	a := func() string { return p.exp(depth - 1) }
	as := func(kind string) string { // nearly always of the right type
		if p.IntN(12) == 0 {
			return a()
		}
		return kind + "(" + a() + ")"
	}
	switch p.IntN(14) {
	case 0, 1:
		return as("num") + p.pick(" + ", " - ", " * ", " / ", " % ") + p.pick(as("num"), p.variable())
	case 2:
		return as("str") + " .. " + as("str")
	case 3:
		return as("num") + p.pick(" == ", " ~= ", " < ", " <= ", " > ", " >= ") + as("num")
	case 4, 5:
		return "(" + a() + p.pick(" and ", " or ") + a() + ")"
	case 6:
		return p.pick("not "+a(), "#"+as("str"), "- "+as("num"))
	case 7:
		return "{" + p.pick("", "a = "+a()+", ", "[2] = "+a()+", ", "["+a()+"] = 1, ") + p.list(depth-1, 4) + "}"
	case 8, 9, 10:
		return p.call(depth)
	case 11:
		if p.dots {
			return p.pick("select('#', ...)", "(...)", "{...}")
		}
		return p.variable() + p.pick(".a", "[1]", ".b.c")
	case 12:
		if p.co {
			return "coroutine.yield(" + p.list(depth-1, 2) + ")"
		}
	}
	return p.function(depth - 1)
}

func (p *program) call(depth int) string {
	if p.IntN(12) == 0 {
		return p.pick(p.variable(), "select", "type", "unpack", "next") + "(" + p.list(depth-1, 3) + ")"
	}
	return p.pick("f", "g", "h", "t.f", "pcall", "fn("+p.variable()+")", "fn("+p.exp(depth-1)+")") + "(" + p.list(depth-1, 3) + ")"
}

// function returns the source of a random function. It uses a separate builder for the body.
func (p *program) function(depth int) string {
	inner := &program{generator: p.generator, scope: append([]string(nil), p.scope...), names: p.names, dots: p.IntN(2) == 0, co: p.co}
	var params []string
	for range p.IntN(3) {
		params = append(params, inner.fresh())
	}
	inner.scope = append(inner.scope, params...)
	if inner.dots {
		params = append(params, "...")
	}
	inner.block(depth)
	if p.IntN(3) > 0 {
		inner.WriteString("return " + inner.list(2, 3) + " ")
	}
	p.names = inner.names
	return "function(" + strings.Join(params, ", ") + ") count() " + inner.String() + "end"
}

func (p *program) block(depth int) {
	scope := len(p.scope)
	for range 1 + p.IntN(4) {
		p.statement(depth)
	}
	p.scope = p.scope[:scope]
}

func (p *program) statement(depth int) {
	if depth <= 0 {
		p.WriteString("emit(" + p.list(1, 3) + ") ")
		return
	}
	switch p.IntN(13) {
	case 0, 1, 2:
		a, b := p.fresh(), p.fresh()
		fmt.Fprintf(p, "local %s, %s = %s, %s ", a, b, p.exp(2), p.exp(2))
		p.scope = append(p.scope, a, b)
	case 3:
		fmt.Fprintf(p, "%s = %s ", p.variable(), p.exp(2))
	case 4:
		fmt.Fprintf(p, "%s, %s = %s, %s ", p.variable(), p.pick("t.a", "t[1]", p.variable()), p.exp(2), p.exp(2))
	case 5:
		fmt.Fprintf(p, "if %s then ", p.exp(2))
		p.block(depth - 1)
		p.WriteString("else ")
		p.block(depth - 1)
		p.WriteString("end ")
	case 6:
		v := p.fresh()
		fmt.Fprintf(p, "for %s = %d, %d, %s do count() ", v, p.IntN(4), p.IntN(5), p.pick("1", "2", "-1", "0.5"))
		p.body(depth, v)
	case 7:
		k, v := p.fresh(), p.fresh()
		fmt.Fprintf(p, "for %s, %s in %s(%s) do count() ", k, v, p.pick("pairs", "ipairs"), p.pick("t", "tab("+p.variable()+")", "{"+p.list(1, 4)+"}"))
		p.body(depth, k, v)
	case 8:
		p.WriteString("repeat count() ")
		p.block(depth - 1)
		fmt.Fprintf(p, "until %s ", p.exp(2))
	case 9:
		fmt.Fprintf(p, "emit(pcall(%s, %s)) ", p.function(depth-1), p.exp(1))
	case 10:
		v, co := p.fresh(), p.co
		p.co = true
		fmt.Fprintf(p, "local %s = coroutine.wrap(%s) emit(pcall(%s, %s)) emit(pcall(%s)) ", v, p.function(depth-1), v, p.exp(1), v)
		p.co = co
		p.scope = append(p.scope, v)
	default:
		p.WriteString("emit(" + p.list(2, 3) + ") ")
	}
}

func (p *program) body(depth int, vars ...string) {
	scope := len(p.scope)
	p.scope = append(p.scope, vars...)
	p.block(depth - 1)
	if p.IntN(4) == 0 {
		fmt.Fprintf(p, "if %s then break end ", p.exp(1))
	}
	p.scope = p.scope[:scope]
	p.WriteString("end ")
}

// TestRandomPrograms checks that random programs have the same results, errors and intermediate values as on
// redis-server.
func TestRandomPrograms(t *testing.T) {
	testenv.Sequential(t)
	s := newServer(t, oracle.StartRedis(t), 2)
	r := newGenerator(t)
	in := lua.New()
	for range testenv.Long(300, testenv.Short(120, 60)) {
		p := &program{generator: r}
		p.WriteString(prelude + `local out, n = {}, 0 local function count() n = n + 1 if n > 60 then error('enough', 0) end end ` +
			`local function emit(...) out[#out + 1] = all(...):sub(1, 300) if #out > 200 then error('enough', 0) end end ` +
			`local function num(x) return tonumber(x) or type(x) == 'table' and #x or x and 1 or 0 end ` +
			`local function str(x) return type(x) == 'string' and x:sub(1, 50) or tostring(num(x)) end ` +
			`local function fn(x) return type(x) == 'function' and x or function(...) return x, ... end end ` +
			`local function tab(x) return type(x) == 'table' and x or {x} end ` +
			`local t, f, g, h = {1, 2, a = 'x'} t.t = t `)
		for _, name := range []string{"f", "g", "h", "t.f"} {
			fmt.Fprintf(p, "%s = %s ", name, p.function(3))
		}
		fmt.Fprintf(p, "emit(pcall(%s)) emit(pcall(f, g, 1)) emit(pcall(g, 2, h, 3)) emit(pcall(h)) return out", p.function(4))
		source := p.String()
		got, want := s.evalLocal(in, source, nil, nil), s.evalRedis(source, nil, nil)
		require.NotContains(t, want, "Error compiling", source[len(prelude):])
		if got == want {
			continue
		}
		g, w := strings.Split(got, "\" \""), strings.Split(want, "\" \"")
		for i := range min(len(g), len(w)) {
			require.Equal(t, w[i], g[i], "line %d of\n%s", i+1, source[len(prelude):])
		}
		require.Equal(t, want, got)
	}
}
