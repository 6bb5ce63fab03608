package lua_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
)

// canceler is a host whose first command starts a countdown of polls, after which its context is canceled.
type canceler struct {
	stubHost
	ctx   *pollCounter
	polls int
}

func (c *canceler) Do([][]byte, int) []byte {
	if c.polls > 0 {
		c.ctx.limit, c.polls = c.ctx.polls+c.polls, 0
		return []byte("+OK\r\n")
	}
	return c.reply
}

// requirePolls fails unless work, which runs after setup, polls its context more than 16 times.
func requirePolls(t *testing.T, setup, work, reply string) {
	t.Helper()
	h := &canceler{stubHost{[]byte(reply)}, cancelAfter(t, 1e9), 16}
	s := compiled(t, setup+" redis.call('start') "+work)
	require.ErrorIs(t, lua.New().Run(h.ctx, h, s, nil, nil, &wire.Writer{}), context.Canceled, work[:min(len(work), 100)])
}

// TestLongStringOperationsPoll checks that a single operation on a 2 MiB string polls the context at least every
// 128 KiB.
func TestLongStringOperationsPoll(t *testing.T) {
	for _, c := range []struct{ s, work string }{
		{`x`, `local t = s .. 'y'`}, {`x`, `local t = s == copy`}, {`x`, `local t = s < copy`}, {`x`, `local t = s >= copy`},
		{`x`, `rawequal(s, copy)`}, {`x`, `local t = {[s] = 1}`}, {`x`, `local t = KEYS[s] or string[s]`},
		{`x`, `redis.sha1hex(s)`}, {`x`, `s:upper()`}, {`x`, `s:lower()`}, {`x`, `s:reverse()`}, {`x`, `s:sub(2)`},
		{`x`, `s:rep(1)`}, {`x`, `string.rep('x', #s)`}, {`x`, `table.concat({s})`}, {`x`, `table.concat({1, 2}, s)`},
		{`x`, `s:format()`}, {`x`, `string.format('%s', s)`}, {`x`, `string.format('%q', s)`}, {`'\n'`, `string.format('%q', s)`},
		{`x`, `s:find('y', 1, true)`}, {`x`, `s:find(copy, 1, true)`}, {`x`, `string.find('', s)`}, {`x`, `s:find('^x*')`},
		{`x`, `s:find('^%bxy')`}, {`'[' .. x .. ']'`, `string.find('y', s)`}, {`x`, `string.match('', s)`},
		{`x`, `s:gsub('^', '')`}, {`x`, `string.gsub('a', 'a', s)`}, {`x`, `string.gsub('a', 'a', {a = s})`},
		{`'1'`, `tonumber(s)`}, {`'0'`, `tonumber(s, 16)`}, {`' '`, `tonumber(s)`}, {`'0'`, `local n = s + 1`},
		{`'0'`, `for i = s, 0 do end`}, {`'0'`, `math.abs(s)`},
		{`x`, `cjson.encode(s)`}, {`'"' .. x .. '"'`, `cjson.decode(s)`}, {`' '`, `cjson.decode(s)`}, {`'1'`, `cjson.decode(s)`},
		{`x`, `cmsgpack.pack(s)`}, {`cmsgpack.pack(x)`, `cmsgpack.unpack(s)`}, {`'\221\0\32\0\0' .. x`, `cmsgpack.unpack(s)`},
		{`x`, `struct.pack('s', s)`}, {`x`, `struct.pack(s)`}, {`x`, `struct.size(s)`}, {`x`, `struct.unpack('s', s)`},
		{`x`, `loadstring(s)`}, {`' '`, `loadstring(s)`}, {`'1'`, `loadstring(s)`}, {`'--' .. x`, `loadstring(s)`},
		{`'"' .. x`, `loadstring(s)`}, {`'[[' .. x`, `loadstring(s)`}, {`('a=1 '):rep(5000)`, `loadstring(s)`},
	} {
		requirePolls(t, `local x = ('x'):rep(2^21) local s = `+c.s+` if #s == 1 then s = s:rep(2^21) end local copy = s .. ''`, c.work, "")
	}
}

// TestLongTableOperationsPoll checks that a single operation on a table of 2^16 entries polls the context at least
// every 4096 entries.
func TestLongTableOperationsPoll(t *testing.T) {
	for _, work := range []string{
		`table.insert(t, 1, 0)`, `table.insert({}, -2^20, 0)`, `table.remove(t, 1)`, `table.concat(t)`, `table.sort(t)`,
		`table.maxn(t)`, `table.foreach(t, math.randomseed)`, `table.foreachi(t, math.randomseed)`, `cjson.encode(t)`,
		`cmsgpack.pack(t)`, `t.x = 1`, `return t`,
	} {
		requirePolls(t, `local t = {} for i = 1, 2^16 do t[i] = i end`, `do `+work+` end`, "")
	}
	requirePolls(t, `local t = {} for i = 1, 2^18 do t[i] = i end for i = 1, #t do t[i] = nil end`, `next(t)`, "")
	requirePolls(t, ``, `redis.call('x')`, "*65536\r\n"+strings.Repeat(":1\r\n", 65536))
	requirePolls(t, ``, `redis.call('x')`, "$2097152\r\n"+strings.Repeat("x", 2<<20)+"\r\n")
}

// TestCostlyStepsPoll checks that a few hundred repetitions of an expensive step poll the context in proportion to
// their work.
func TestCostlyStepsPoll(t *testing.T) {
	const collide = `local t = {} for i = 1, 1000 do t[i * 1023 * 2^20] = i end`
	for _, c := range []struct{ setup, work string }{
		{`local x = 1`, strings.Repeat(`x = x + 1 `, 1000)},
		{`local x = 1 local function f() ` + strings.Repeat(`x = x + 1 `, 1000) + ` end`, `f()`},
		{`local t = {} for i = 1, 7000 do t[i] = i end`, `unpack(t)`},
		{`local s = ('x'):rep(7000)`, `s:byte(1, -1)`},
		{collide, `local v = t[2000 * 1023 * 2^20]`},
		{``, `redis.call('x')`},
	} {
		requirePolls(t, c.setup, `for i = 1, 300 do `+c.work+` end`, "+OK\r\n")
	}
}

func TestMemoryMeasurementPolls(t *testing.T) {
	in := lua.New()
	in.SetMemory(8 << 20)
	h := &canceler{ctx: cancelAfter(t, 1e9), polls: 16}
	s := compiled(t, `local t = {} for i = 1, 2^17 do t[i] = i end redis.call('start') string.rep('x', 7 * 2^20)`)
	require.ErrorIs(t, in.Run(h.ctx, h, s, nil, nil, &wire.Writer{}), context.Canceled)
}

func TestCanceledRehashKeepsTable(t *testing.T) {
	in := lua.New()
	l, err := in.Load(t.Context(), stubHost{}, []byte("#!lua name=l\nlocal t = {} for i = 1, 2^15 do t[-i] = i end "+
		"redis.register_function('add', function() t.x = 0 end) "+
		"redis.register_function('count', function() local n = 0 for _ in pairs(t) do n = n + 1 end return n end)"))
	require.NoError(t, err)
	w := wire.Writer{}
	require.ErrorIs(t, in.Call(cancelAfter(t, 16), stubHost{}, l.Functions[0], nil, nil, &w), context.Canceled)
	require.NoError(t, in.Call(t.Context(), stubHost{}, l.Functions[1], nil, nil, &w))
	require.Equal(t, ":32768\r\n", string(w.Buf))
}

// TestLongStringsAsRedis checks that operations that process strings in chunks match Redis at chunk and buffer
// boundaries.
func TestLongStringsAsRedis(t *testing.T) {
	s := newServer(t, oracle.StartRedis(t), 2)
	const source = `local r = {} for _, n in ipairs{256, 257, 4095, 4097, 8200, 65535, 65537} do
		local s, z = ('ab\n"/\1c'):rep(n):sub(1, n), ('0'):rep(n)
		local needle, t = ('q'):rep(70) .. 'r', {[s] = 1, [s .. 'x'] = 2, a = 3, b = 4}
		for _, v in ipairs{s:upper(), s:reverse(), s .. 1.5 .. s, ('%q%s%.3s'):format(s, s, s), cjson.encode(t), cmsgpack.pack(t),
			cjson.decode(cjson.encode(s)), struct.pack('sc0', s, s), table.concat({s, 1, s}, s), (s:gsub('(b)()', '%2%1')),
			loadstring(('return %q'):format(s))(), loadstring('return [=[' .. s:gsub('c', ']\r\n') .. ']=]')()} do
			r[#r + 1] = redis.sha1hex(v)
		end
		r[#r + 1] = all((s .. 'q' .. needle):find(needle, 1, true), (s:sub(2) .. 'yz'):find('yz'), z .. 'a' < z .. 'b', z < z .. '0',
			z .. 'a' == z .. 'b', tonumber(z .. '12.5'), tonumber('1' .. z .. 'e-' .. n), tonumber('.' .. z .. '7e' .. n),
			tonumber('9007199254740993.' .. z .. '1'), tonumber('9007199254740993.' .. z), tonumber('1e' .. z .. '2'), tonumber('1e-1' .. z),
			tonumber('0x' .. z .. 'f.8' .. z), tonumber('0x1' .. z .. 'p-' .. 4 * n), tonumber(z .. 'z', 36), tonumber('1' .. z, 2))
	end return r`
	require.Equal(t, s.evalRedis(prelude+source, nil, nil), s.evalLocal(lua.New(), prelude+source, nil, nil))
}
