package lua_test

import (
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// limitGoStack makes a goroutine stack of more than n bytes fatal until the test ends.
func limitGoStack(t *testing.T, n int) {
	if info, ok := debug.ReadBuildInfo(); ok && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-race" || s.Key == "-gcflags"
	}) {
		n *= 2 // instrumented or unoptimized code has larger frames
	}
	old := debug.SetMaxStack(n)
	t.Cleanup(func() { debug.SetMaxStack(old) })
}

// nested returns inner inside n pairs of before and after.
func nested(n int, before, inner, after string) string {
	return strings.Repeat(before, n) + inner + strings.Repeat(after, n)
}

func TestRecursionOverflowsLuaStack(t *testing.T) {
	testenv.SkipShort(t, "fills large stacks")
	limitGoStack(t, 64<<20)
	loop := func(body string) string { return "local x, f = 1 function f() " + body + " end f()" }
	for name, source := range map[string]string{
		"plain":        loop(`return 1 + f()`),
		"tail call":    `local g local function f() return g() end function g() local x = 1 return f()` + strings.Repeat(" + x", 500) + ` end f()`,
		"deep tail":    `local g local function f() return g() end function g() return ` + nested(150, "{", "f()", "}") + ` end f()`,
		"sums":         loop(`return ` + nested(90, "(", "f()", strings.Repeat(" + x", 15)+")")),
		"comparisons":  loop(`return ` + nested(90, "(", "f()", strings.Repeat(" <= x", 15)+")")),
		"keys":         loop(`return ` + nested(150, "{[", "f()", "] = 1}")),
		"arguments":    loop(`return ` + nested(150, "type(1, 2, ", "f()", ")")),
		"methods":      loop(`return ` + nested(150, "('x'):rep(1, 2, ", "f()", ")")),
		"concat":       loop(`return ` + nested(60, "x .. (", "f()", ")")),
		"loops":        loop(nested(60, "for k in pairs{1} do x = 1 ", "x, x = f()", " x = 1 end")),
		"counted":      loop(nested(60, "for i = 1, 2 do x = 1 ", "f()", " x = 1 end")),
		"__index":      `return setmetatable({}, {__index = function(t, k) return t[k] end}).x`,
		"__call":       `setmetatable({}, {__call = function(t) t() end})()`,
		"__tostring":   `tostring(setmetatable({}, {__tostring = tostring}))`,
		"gsub":         loop(`string.gsub('x', '.', f)`),
		"sort":         loop(`table.sort({1, 2}, f)`),
		"coroutines":   loop(`coroutine.wrap(f)()`),
		"many results": `local function f(...) return f(` + strings.Repeat("1, ", 100000) + `...) end f()`,
	} {
		if len(source) > testenv.Long(1<<20, 200) && name != "tail call" && name != "counted" {
			continue // each of these fills 48 MiB of stack
		}
		t.Run(name, func(t *testing.T) {
			_, err := runFor(t, lua.New(), source, cancelAfter(t, 1e5))
			require.ErrorContains(t, err, "stack overflow")
		})
	}
}

func TestDeepRecursionSucceeds(t *testing.T) {
	got, err := run(t, lua.New(), `local function f(n) if n > 0 then for i = 1, 1 do return 1 + f(n - 1) end end return 0 end return f(16000)`)
	require.NoError(t, err)
	require.Equal(t, ":16000\r\n", got)
}

func TestLongChainsAsRedis(t *testing.T) {
	testenv.Sequential(t)
	limitGoStack(t, 16<<20)
	s := newServer(t, oracle.StartRedis(t), 2)
	const setup = `local x, t = 1, {} t.t, t[1] = t, t function t:m() x = x + 1 return self end local function f() return f end `
	sources := []string{`return ` + nested(60, "(", "x", strings.Repeat(" + x", 1000)+")")}
	for _, n := range []int{15, 16, 17, 32, 33, 1000} {
		sources = append(sources,
			`return x`+strings.Repeat(" - x", n), `if x`+strings.Repeat(" and x", n)+` or y then return 1 end`,
			`return nil`+strings.Repeat(" or false", n)+` or x`, `return x`+strings.Repeat(" == x", n),
			`t`+strings.Repeat(":m()[1]", n)+`.x = 5 return {x, t.x}`, `return type(f`+strings.Repeat("()", n)+`)`,
			`function t`+strings.Repeat(".t", n)+`.g() return 7 end return t.g()`, `return t.t.none`+strings.Repeat(".a", n),
			`return t`+strings.Repeat(".t", n)+`.none`+strings.Repeat(".a", 16))
	}
	for _, source := range sources {
		require.Equal(t, s.evalRedis(setup+source, nil, nil), s.evalLocal(lua.New(), setup+source, nil, nil), source[:min(len(source), 200)])
	}
	got, err := run(t, lua.New(), `return loadstring('local x = 1 return x' .. ('+x'):rep(120000))()`)
	require.NoError(t, err)
	require.Equal(t, ":120001\r\n", got)
}

func TestLongPatternFails(t *testing.T) {
	limitGoStack(t, 32<<20)
	_, err := run(t, lua.New(), `return ('x'):find(('a*'):rep(1e6))`)
	require.ErrorContains(t, err, "pattern too complex")
}

func TestCoroutineLimit(t *testing.T) {
	_, err := run(t, lua.New(), `local t = {} for i = 1, 5001 do t[i] = coroutine.create(function() end) end`)
	require.ErrorContains(t, err, "too many coroutines")
}

// memoryGauge is a host that records the peak heap and stack sizes at the calls of commands.
type memoryGauge struct {
	stubHost
	heap, stack uint64
}

func (g *memoryGauge) Do([][]byte, int) []byte {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	g.heap, g.stack = max(g.heap, m.HeapAlloc), max(g.stack, m.StackInuse)
	return []byte("+OK\r\n")
}

func TestCoroutineStacksCountAsMemory(t *testing.T) {
	const limit = 16 << 20
	for name, body := range map[string]string{
		"calls":   `local function f(n) if n == 0 then coroutine.yield() end return 1 + f(n - 1) end f(1000)`,
		"pattern": `string.find('x', ('a*'):rep(5000))`,
		"json":    `cjson.decode(('['):rep(1000) .. (']'):rep(1000))`,
		"msgpack": `cmsgpack.unpack(('\145'):rep(1000) .. '\1')`,
	} {
		t.Run(name, func(t *testing.T) {
			in, g := lua.New(), &memoryGauge{}
			in.SetMemory(limit)
			s := compiled(t, `local t = {} local ok, err = pcall(function() for i = 1, 200 do `+
				`t[i] = coroutine.wrap(function() `+body+` coroutine.yield() end) t[i]() end end) pcall(redis.call, 'x') error(err, 0)`)
			// A new goroutine's stack has the average size that the last garbage collection found. After a test
			// with deep recursion, that is several megabytes, which StackInuse counts although they are unused.
			runtime.GC()

			// The runtime also caches such stacks of goroutines that have exited, so only the growth counts.
			g.Do(nil, 0)
			before := g.stack
			require.ErrorContains(t, in.Run(t.Context(), g, s, nil, nil, &wire.Writer{}), "not enough memory")
			require.Less(t, g.stack-before, testenv.Race[uint64](4*limit, 2*limit)) // the race detector enlarges frames
		})
	}
}

func TestCoroutineOfEarlierCallIsDead(t *testing.T) {
	in := lua.New()
	l, err := in.Load(t.Context(), stubHost{}, []byte("#!lua name=l\nlocal c redis.register_function('f', function() "+
		"c = c or coroutine.create(function() coroutine.yield() end) return select(2, coroutine.resume(c)) end)"))
	require.NoError(t, err)
	w := wire.Writer{Proto: 3}
	for range 2 {
		require.NoError(t, in.Call(t.Context(), stubHost{}, l.Functions[0], nil, nil, &w))
	}
	require.Equal(t, "_\r\n$28\r\ncannot resume dead coroutine\r\n", string(w.Buf))
}
