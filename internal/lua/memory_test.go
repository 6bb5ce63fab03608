package lua_test

import (
	"context"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// run runs source on a host that replies OK to every command, and returns the RESP3 reply.
func run(t testing.TB, in *lua.Interp, source string) (string, error) {
	t.Helper()
	return runFor(t, in, source, t.Context())
}

func runFor(t testing.TB, in *lua.Interp, source string, ctx context.Context) (string, error) {
	t.Helper()
	s, err := lua.Compile([]byte(source))
	require.NoError(t, err)
	w := wire.Writer{Proto: 3}
	err = in.Run(ctx, stubHost{[]byte("+OK\r\n")}, s, nil, nil, &w)
	return string(w.Buf), err
}

// watchMemory samples the size of the heap until ctx is done, and then sends the peak on the returned channel.
func watchMemory(ctx context.Context) <-chan uint64 {
	peak := make(chan uint64, 1)
	go func() {
		sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		for most, tick := uint64(0), time.Tick(5*time.Millisecond); ; {
			select {
			case <-ctx.Done():
				peak <- most
				return
			case <-tick:
				metrics.Read(sample)
				most = max(most, sample[0].Value.Uint64())
			}
		}
	}()
	return peak
}

// TestHeldMemoryIsLimited checks that a script fails at the memory limit, however it retains its values.
func TestHeldMemoryIsLimited(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	in := lua.New()
	in.SetMemory(30 << 20)
	for name, source := range map[string]string{
		"strings in a table":   `local t = {} while true do t[#t + 1] = ('x'):rep(1000) .. #t end`,
		"small strings":        `local t = {} while true do t[#t + 1] = 'x' .. #t end`,
		"keys":                 `local t, i = {}, 0 while true do i = i + 1 t['k' .. i] = true end`,
		"one string":           `local s = 'x' while true do s = s .. s end`,
		"tables":               `local t = {} while true do t = {t} end`,
		"functions":            `local f while true do local g = f f = function() return g end end`,
		"functions in a table": `local t = {} while true do t[#t + 1] = function() end end`,
		"coroutines":           `local t = {} while true do local c = coroutine.wrap(coroutine.yield and function() coroutine.yield() end) c() t[#t + 1] = c end`,
		"arguments":            `local t = {} for i = 1, 7000 do t[i] = i end local function f(...) return 1 + f(unpack(t)) end f()`,
		"locals of many calls": `local function f(n) local s = ('x'):rep(1e6) .. n return #s + f(n + 1) end f(1)`,
		"temporary values":     `local function f(n) return ('x'):rep(1e6) .. f(n + 1) end f(1)`,
		"results of gsub":      `local s = ('x'):rep(1e5) while true do s = s:gsub('.+', '%0%0') end`,
		"results of concat":    `local t = {} for i = 1, 1e4 do t[i] = 'x' end while true do local s = table.concat(t) for i = 1, 1e4 do t[i] = s end end`,
		"decoded data":         `local t, s = {}, '[' .. ('[],'):rep(1e5) .. '1]' while true do t[#t + 1] = cjson.decode(s) end`,
		"replies":              `local t = {} while true do t[#t + 1] = redis.call('ping') end`,
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
			defer cancel()
			peak := watchMemory(ctx)
			_, err := runFor(t, in, source, ctx)
			cancel()
			require.Less(t, <-peak, uint64(300<<20))
			require.Error(t, err)
			require.Regexp(t, "not enough memory|too large|stack overflow", err.Error())
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			require.Less(t, m.HeapAlloc, uint64(50<<20), "the interpreter must release the script's memory")
		})
	}
}

func TestGarbageDoesNotCountTowardLimit(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	in := lua.New()
	in.SetMemory(50 << 20)
	got, err := run(t, in, `local n = 0 for i = 1, 300 do local s = ('x'):rep(1e6) .. i n = n + #s end return n`)
	require.NoError(t, err)
	require.Equal(t, ":300000792\r\n", got)
}

// TestDeepDataIsRefused checks that deep nesting is an error regardless of the limit that the script sets. A Go
// stack overflow would crash the process.
func TestDeepDataIsRefused(t *testing.T) {
	for source, want := range map[string]string{
		`cjson.decode_max_depth(1e9) cjson.decode(('['):rep(5000) .. (']'):rep(5000))`:            "too many nested",
		`cjson.encode_max_depth(1e9) local t = {} for i = 1, 5000 do t = {t} end cjson.encode(t)`: "excessive nesting",
		`cmsgpack.unpack(('\145'):rep(5000) .. '\1')`:                                             "stack overflow",
	} {
		_, err := run(t, lua.New(), source)
		require.ErrorContains(t, err, want, source)
	}
}
