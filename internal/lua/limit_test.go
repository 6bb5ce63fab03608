package lua_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

const testLimit = 4 << 20

// liveHeap returns the bytes of reachable objects.
func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// allocated returns the bytes that f allocates.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// runLimited runs source under testLimit. In it, big() returns a new string of 256 KiB, and
// measure() records the size of the heap. runLimited returns the largest growth that was recorded.
func runLimited(t *testing.T, source string) (held int64, err error) {
	in, g := lua.New(), &memoryGauge{}
	in.SetMemory(testLimit)
	s := compiled(t, `local function big() return ('x'):rep(2^18) end local function measure() pcall(redis.call, 'x') end `+source)
	before := liveHeap()
	err = in.Run(cancelAfter(t, 1e6), g, s, nil, nil, &wire.Writer{})
	return int64(g.heap) - before, err
}

// retainScript returns a script that stores 100 values of an expression.
func retainScript(expression string) string {
	return `local t = {} for i = 1, 100 do t[i] = ` + expression + ` end measure()`
}

// recurse returns a script that runs body in 100 nested calls. The body calls f(n + 1).
func recurse(body string) string {
	return `local function f(n) if n == 100 then measure() return 1 end ` + body + ` end f(1)`
}

func TestDroppedValuesAreNotRetained(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	for name, source := range map[string]string{
		"sub":                    retainScript(`big():sub(2, 100)`),
		"match":                  retainScript(`big():match('x')`),
		"find":                   retainScript(`select(3, big():find('(xx)'))`),
		"gmatch":                 retainScript(`big():gmatch('x')()`),
		"cjson":                  retainScript(`cjson.decode('["a","' .. big() .. '"]')[1]`),
		"cmsgpack":               retainScript(`(cmsgpack.unpack(cmsgpack.pack('a', big())))`),
		"struct":                 retainScript(`(struct.unpack('c2', big()))`),
		"constant":               retainScript(`loadstring('return {name = 1} --' .. big(), '=chunk')()`),
		"chunk":                  retainScript(`loadstring('local name return name.x --' .. big(), '=chunk')`),
		"number in a local":      retainScript(`(function() local s = big() s = 1 return s end)()`),
		"loop variable":          `local t = {} for n = 1, 100 do do local s = big() end for i = 1, 1 do t[n] = i end end measure()`,
		"assigned loop variable": `local t = {} for i = 1, 100 do t[#t + 1] = i i = big() end measure()`,
		"shrunken array":         retainScript(`(function() local a = {} for j = 1, 8 do a[j] = j end a[8] = nil for j = 9, 2^13 do a[j - 1] = j end for j = 2, 2^13 do a[j] = nil end a.x = 1 return a end)()`),
		"finished calls":         `local function f(n) if n > 0 then f(n - 1) end local a, b, c, d, e, g, h, s s = big() end f(100) measure()`,
		"command arguments":      `for n = 100, 1, -1 do local a = {} for i = 1, n do a[i] = i end a[n] = big() redis.acl_check_cmd(unpack(a)) end measure()`,
		"unused coroutines":      `for i = 1, 100 do coroutine.wrap(function(s) coroutine.yield() end)(big()) end measure()`,
		"tail calls":             `local function f(n, ...) local ` + strings.Repeat("a, ", 150) + `z if n > 0 then return f(n - 1) end measure() end f(20000)`,
		"caught memory error":    `assert(not pcall(function() local a, b, c, t t = {} while true do t[#t + 1] = big() end end)) local s = big():rep(12)`,
		"caught in a builder": `local t = {} for i = 1, 4 do t[i] = big() end t[5] = type for i = 1, 20 do assert(not pcall(cjson.encode, t)) ` +
			`assert(not coroutine.resume(coroutine.create(function() table.concat(t) end))) end local s = big():rep(4)`,
		"one string many times": `local s, t = ('x'):rep(60), {} for i = 1, 1e5 do t[i] = s end for i = 1, 40 do big() end`,
	} {
		t.Run(name, func(t *testing.T) {
			held, err := runLimited(t, source)
			require.NoError(t, err)
			require.Less(t, held, int64(testLimit*3/2))
		})
	}
}

func TestRetainedValuesAreCounted(t *testing.T) {
	const closure = `(function(s) return function() return s end end)(big())`
	for name, source := range map[string]string{
		"gmatch":         retainScript(`big():gmatch('x')`),
		"chunk constant": retainScript(`loadstring('return "' .. big() .. '"', '=chunk')`),
		"chunk name":     retainScript(`loadstring('return 1', big())`),
		"chunk code":     retainScript(`loadstring('local a ' .. ('a = a.b '):rep(1000), '=chunk')`),
		"upvalue":        retainScript(closure),
		"metatable":      retainScript(`setmetatable({}, {big()})`),
		"new coroutine":  retainScript(`coroutine.create(` + closure + `)`),
		"KEYS":           `for i = 1, 100 do KEYS[i] = big() end`,
		"resumer":        recurse(`local s = big() coroutine.wrap(f)(n + 1)`),
		"callee":         recurse(closure + `(f(n + 1))`),
		"loop bound":     recurse(`for i = big(), f(n + 1) do end`),
		"gsub buffer":    recurse(`local first = true string.gsub('ab', '.', function() if first then first = false return big() end f(n + 1) end)`),
		"load buffer":    recurse(`local first = true load(function() if first then first = false return big() end f(n + 1) end)`),
		"captures":       `big():match(('('):rep(32) .. '.*' .. (')'):rep(32))`,
		"command":        `local s, t = big(), {} for i = 1, 100 do t[i] = s end redis.call(unpack(t))`,
	} {
		t.Run(name, func(t *testing.T) {
			_, err := runLimited(t, source)
			require.ErrorContains(t, err, "not enough memory")
		})
	}
}

func TestBuildersStopAtLimit(t *testing.T) {
	const many = `local s, t = big(), {} for i = 1, 500 do t[i] = s end `
	for name, source := range map[string]string{
		"cjson.decode":    `cjson.decode('[' .. ('[],'):rep(5e5) .. '1]')`,
		"cjson.encode":    many + `cjson.encode(t)`,
		"sparse array":    `cjson.encode_sparse_array(false, 0) cjson.encode({[2^30] = 1})`,
		"cmsgpack.unpack": `cmsgpack.unpack('\221\0\16\0\0' .. ('\144'):rep(2^20))`,
		"cmsgpack.pack":   many + `cmsgpack.pack(t)`,
		"struct.pack":     many + `struct.pack(('s'):rep(500), unpack(t))`,
		"table.concat":    many + `table.concat(t)`,
		"format":          many + `string.format(('%q'):rep(500), unpack(t))`,
		"gsub":            `big():gsub('.+', ('%0'):rep(500))`,
		"rep":             `big():rep(2^31 - 1)`,
		"loadstring":      `loadstring(('a=1 '):rep(2e5))`,
	} {
		t.Run(name, func(t *testing.T) {
			var err error
			bytes := allocated(func() { _, err = runLimited(t, source) })
			require.ErrorContains(t, err, "not enough memory")
			require.Less(t, bytes, uint64(6*testLimit))
		})
	}
}

func TestLargeReplyStopsAtLimit(t *testing.T) {
	in, h := lua.New(), stubHost{[]byte("*1000\r\n" + strings.Repeat("*1000\r\n"+strings.Repeat("*0\r\n", 1000), 1000))}
	in.SetMemory(testLimit)
	s := compiled(t, `redis.call('x')`)
	require.Less(t, allocated(func() {
		require.ErrorContains(t, in.Run(t.Context(), h, s, nil, nil, &wire.Writer{}), "not enough memory")
	}), uint64(2*testLimit))
}

func TestCatchingMemoryErrorsIsBounded(t *testing.T) {
	const grow = `local t local function grow() while true do t = {t, ('x'):rep(1000)} end end `
	held, _ := runLimited(t, grow+`for i = 1, 30 do pcall(grow) end measure()`)
	require.Less(t, held, int64(testLimit*3/2))

	in := lua.New()
	in.SetMemory(testLimit)
	_, err := runFor(t, in, grow+`while true do pcall(grow) end`, cancelAfter(t, 2000))
	require.ErrorIs(t, err, context.Canceled)
}

func TestLibraryStateIsLimited(t *testing.T) {
	in := lua.New()
	l, err := in.Load(t.Context(), stubHost{}, []byte("#!lua name=l\nlocal t = {} "+
		"redis.register_function('add', function() t[#t + 1] = ('x'):rep(2^18) end) redis.register_function('clear', function() t = nil t = {} end)"))
	require.NoError(t, err)
	call := func(i int) error {
		in.SetMemory(testLimit)
		return in.Call(t.Context(), stubHost{}, l.Functions[i], nil, nil, &wire.Writer{})
	}
	added := 0
	for range 100 {
		if err = call(0); err == nil {
			added++
		}
	}
	require.ErrorContains(t, err, "not enough memory")
	require.InDelta(t, testLimit>>18, added, 5)
	require.NoError(t, call(1))
	require.NoError(t, call(0))
}

func TestIdleInterpreterRetainsLittle(t *testing.T) {
	in := lua.New()
	before := liveHeap()
	_, err := run(t, in, `KEYS.x, ARGV[1] = ('x'):rep(2^22), ('x'):rep(2^22) `+
		`loadstring('redis.call(' .. ('1e9,'):rep(1e5) .. '1)')()`)
	require.NoError(t, err)
	require.Less(t, liveHeap()-before, int64(256<<10))
	runtime.KeepAlive(in)
}

func TestUnreachableCoroutinesAreCollected(t *testing.T) {
	got, err := run(t, lua.New(), `local function count() for i = 1, 1e9 do coroutine.yield(i) end end `+
		`local kept, sum = coroutine.wrap(count), 0 for i = 1, 6000 do kept() sum = sum + coroutine.wrap(count)() end return sum + kept()`)
	require.NoError(t, err)
	require.Equal(t, ":12001\r\n", got)
}

func TestCompileLargeSource(t *testing.T) {
	testenv.SkipShort(t, "compiles a million tokens")
	var err error
	source := []byte("return {" + strings.Repeat("1,", 10<<20) + "}")
	require.Less(t, allocated(func() { _, err = lua.Compile(source) }), uint64(2*len(source)))
	require.ErrorContains(t, err, "user_script:1: chunk has more than 1000000 tokens")

	// The source is copied, and its string is unescaped once to count the tokens and once to compile it.
	source = []byte("return '" + strings.Repeat("x", 8<<20) + "\\n'")
	require.Less(t, allocated(func() { _, err = lua.Compile(source) }), uint64(4*len(source)))
	require.NoError(t, err)
}

func TestScriptSize(t *testing.T) {
	var fields strings.Builder
	for i := range 500 {
		fmt.Fprintf(&fields, "key%d = %d, ", i, i)
	}
	for name, source := range map[string]string{
		"tiny":      `return 1`,
		"lock":      `if redis.call('get', 'lock:17') == 'me' then return redis.call('del', 'lock:17') end return 0`,
		"functions": prelude,
		"locals":    strings.Repeat(`do local a, b = 1, 2 for k, v in pairs(a) do b = b + v end end `, 50),
		"numbers":   `return {` + strings.Repeat("1, ", 1000) + `}`,
		"fields":    `return {` + fields.String() + `}`,
		"string":    `return '` + strings.Repeat("x", 20000) + `'`,
		"comment":   `local name return name.field --` + strings.Repeat("x", 20000),
	} {
		scripts := make([]*lua.Script, 1+(1<<19)/compiled(t, source).Size())
		before := liveHeap()
		for i := range scripts {
			scripts[i] = compiled(t, source)
		}
		actual := float64(liveHeap()-before) / float64(len(scripts))
		ratio := float64(scripts[0].Size()) / actual
		require.True(t, 0.6 < ratio && ratio < 1.7, "%s: Size is %.2f times the %.0f bytes retained", name, ratio, actual)
		runtime.KeepAlive(scripts)
	}
}

func TestLongMessagesAreTruncated(t *testing.T) {
	g := &memoryGauge{}
	s := compiled(t, `local t = {} for i = 1, 8 do t[i] = select(2, pcall(error, ('x'):rep(2^22))) end redis.call('x') error(t[1] .. t[2], 0)`)
	before := liveHeap()
	err := lua.New().Run(t.Context(), g, s, nil, nil, &wire.Writer{})
	require.InDelta(t, 1<<20, len(err.Error()), 100)
	require.Less(t, int64(g.heap)-before, int64(16<<20))
}
