package lua_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
)

// pollCounter is a context that counts the calls of Err. It is canceled after limit calls.
type pollCounter struct {
	context.Context
	polls, limit int
}

func (c *pollCounter) Err() error {
	if c.polls++; c.polls > c.limit {
		return context.Canceled
	}
	return nil
}

// cancelAfter returns a context that bounds the work of a script without a clock.
func cancelAfter(t testing.TB, polls int) *pollCounter {
	return &pollCounter{Context: t.Context(), limit: polls}
}

func TestUnboundedResultFails(t *testing.T) {
	for source, want := range map[string]string{
		`local t = {} t[1], t[2] = t, t return t`:                                          "ERR script result contains itself",
		`local t = {} t.map = {[t] = t} return t`:                                          "ERR script result contains itself",
		`local t = {1} for i = 1, 100 do t = {t, t} end return t`:                          "ERR not enough memory for the script result",
		`local t = {} for i = 1, 100 do t = {map = {a = t, b = t}} end return t`:           "ERR not enough memory for the script result",
		`local s, t = ('x'):rep(2^20), {} for i = 1, 2000 do t[i] = s end return t`:        "ERR not enough memory for the script result",
		`local s, t = {ok = ('x'):rep(2^20)}, {} for i = 1, 2000 do t[i] = s end return t`: "ERR not enough memory for the script result",
		`local t = {} for i = 1, 9000 do t = {t} end return {t, ('x'):rep(2^20)}`:          "ERR reached lua stack limit",
	} {
		got, err := runFor(t, lua.New(), source, cancelAfter(t, 1000))
		require.EqualError(t, err, want, source)
		require.Empty(t, got)
	}
}

func TestResultCountsAsMemory(t *testing.T) {
	in := lua.New()
	in.SetMemory(8 << 20)
	got, err := run(t, in, `local s = ('x'):rep(2^20) return {s, s, s}`)
	require.NoError(t, err)
	require.Greater(t, len(got), 3<<20)
	_, err = run(t, in, `return ('x'):rep(5 * 2^20)`)
	require.ErrorContains(t, err, "not enough memory")
}

func TestLargeResultAsRedis(t *testing.T) {
	addr := oracle.StartRedis(t)
	const source = `local s = ('a\r\n'):rep(200) local t = {s, -12, true, false, {ok = s}, {err = 'E ' .. s}, {double = 1.5}, ` +
		`{big_number = s}, {verbatim_string = {format = 'md', string = s}}, {map = {a = s}}, {set = {a = 1}}} ` +
		`local r = {} for i = 1, 100 do r[i] = t end return r`
	for proto := 2; proto <= 3; proto++ {
		s := newServer(t, addr, proto)
		require.Equal(t, s.evalRedis(source, nil, nil), s.evalLocal(lua.New(), source, nil, nil))
	}
}

func TestWritingResultIsCanceled(t *testing.T) {
	for _, source := range []string{
		`local t = {1} for i = 1, 22 do t = {t, t} end return t`,
		`local s = ('x'):rep(2^18) return {s, s, s, s, s, s, s, s, s, s, s, s, s, s, s, s}`,
	} {
		got, err := runFor(t, lua.New(), source, cancelAfter(t, 30))
		require.ErrorIs(t, err, context.Canceled, source)
		require.Empty(t, got)
	}
}

func TestArgumentsOverMemoryLimit(t *testing.T) {
	in := lua.New()
	in.SetMemory(1 << 20)
	args := toBytes([]string{strings.Repeat("x", 2<<20)})
	err := in.Run(t.Context(), stubHost{}, compiled(t, `return 1`), nil, args, &wire.Writer{})
	require.ErrorContains(t, err, "not enough memory")

	l, err := in.Load(t.Context(), stubHost{}, []byte("#!lua name=l\nredis.register_function('f', function() end)"))
	require.NoError(t, err)
	require.ErrorContains(t, in.Call(t.Context(), stubHost{}, l.Functions[0], nil, args, &wire.Writer{}), "not enough memory")
}

// panicking is a host whose commands panic.
type panicking struct{ stubHost }

func (panicking) Do([][]byte, int) []byte { panic("host failed") }

func TestPanicReachesCaller(t *testing.T) {
	const suspend = `local idle = coroutine.wrap(function() coroutine.yield() end) idle() local function f() redis.call('x') end `
	for _, body := range []string{
		`f()`, `pcall(f)`, `xpcall(f, function() end)`, `xpcall(error, f)`, `coroutine.resume(coroutine.create(f))`,
		`pcall(coroutine.wrap(function() pcall(coroutine.wrap(function() pcall(f) end)) end))`,
	} {
		before := goleak.IgnoreCurrent()
		requireHostPanic(t, func() {
			_ = lua.New().Run(t.Context(), panicking{}, compiled(t, suspend+body), nil, nil, &wire.Writer{})
		}, body)

		in := lua.New()
		l, err := in.Load(t.Context(), stubHost{}, []byte("#!lua name=l\nredis.register_function('f', function() "+suspend+body+" end)"))
		require.NoError(t, err)
		requireHostPanic(t, func() {
			_ = in.Call(t.Context(), panicking{}, l.Functions[0], nil, nil, &wire.Writer{})
		}, body)
		goleak.VerifyNone(t, before)
	}
}

func TestNilReplyEndsScript(t *testing.T) {
	err := lua.New().Run(t.Context(), stubHost{}, compiled(t, `pcall(redis.call, 'x') return 1`), nil, nil, &wire.Writer{})
	require.ErrorContains(t, err, "Script killed")
}

// requireHostPanic requires that f panics with the value of the failing host. A coroutine adds its stack to it.
func requireHostPanic(t *testing.T, f func(), source ...any) {
	t.Helper()
	defer func() { require.Equal(t, "host failed", ctxcall.Recovered(recover()).Value, source...) }()
	f()
}
