package lua_test

import (
	"bufio"
	"bytes"
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
)

func read(t testing.TB, reply []byte) oracle.Value {
	v, err := oracle.ReadValue(bufio.NewReader(bytes.NewReader(reply)))
	require.NoError(t, err, "%q", reply)
	return v
}

// TestContextKillsScript checks that every kind of infinite loop stops when the context expires, with Redis's error
// text.
func TestContextKillsScript(t *testing.T) {
	in := lua.New()
	for name, source := range map[string]string{
		"loop":           `while true do end`,
		"numbers":        `for i = 1, 1e18 do end`,
		"repeat":         `repeat until false`,
		"pairs":          `local t = {1} while true do for k in pairs(t) do end end`,
		"calls":          `local function f() return f() end f()`,
		"caught":         `while true do pcall(function() while true do end end) end`,
		"handled":        `while true do xpcall(function() while true do end end, function() end) end`,
		"in a coroutine": `while true do coroutine.resume(coroutine.create(function() while true do end end)) end`,
		"in sort":        `local t = {} for i = 1, 100 do t[i] = i end while true do table.sort(t, function(a, b) return a < b end) end`,
		"pattern":        `local s = ('a'):rep(1000) return s:find(('a-'):rep(100) .. 'b')`,
		"metamethods":    `local t = setmetatable({}, {__index = function(t, k) while true do end end}) return t.x`,
		"commands":       `while true do redis.call('ping') end`,
		"on two lines":   "local x = 1\nwhile true do x = x + 1 end",
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			_, err := runFor(t, in, source, ctx)
			require.ErrorContains(t, err, "ERR Script killed by user with SCRIPT KILL... script: ")
			require.ErrorIs(t, err, context.DeadlineExceeded)
			if name == "on two lines" {
				require.ErrorContains(t, err, "on @user_script:2.")
			}
		})
	}
}

// TestRunResetsInterpreter checks that no state of a script is visible to the next script.
func TestRunResetsInterpreter(t *testing.T) {
	const look = `local r = {#KEYS, #ARGV, tostring(KEYS.x), tostring(getmetatable(KEYS)), cjson.encode_max_depth(), ` +
		`tostring(pcall(cjson.encode, {[100] = 1})), math.random(1000) > 0 and 1} ` +
		`for k in pairs(_G) do r[#r + 1] = k end r[#r + 1] = tostring(redis.call('ping').ok) return r`
	want, err := run(t, lua.New(), look)
	require.NoError(t, err)
	in := lua.New()
	for _, source := range []string{
		`KEYS.x = 1 ARGV[1] = 'x' KEYS[3] = 1`, `setmetatable(KEYS, {__index = function() return 1 end}) return KEYS.y`,
		`cjson.encode_max_depth(2) cjson.encode_sparse_array(true)`, `redis.setresp(3)`, `error('x')`, `local function f() return f() + 1 end f()`,
		`coroutine.wrap(function() coroutine.yield() end)()`, `coroutine.wrap(function() error('x') end)()`,
		`pcall(function() x = 1 end) pcall(rawset, _G, 'x', 1) pcall(setmetatable, _G, nil)`,
		`local t = {} for i = 1, 1000 do t[i] = coroutine.wrap(function() coroutine.yield() end) t[i]() end`,
		`return table.concat({unpack({}, 1, 0)})`, `local t = {} for i = 1, 7000 do t[i] = i end return select('#', unpack(t))`,
	} {
		_, _ = run(t, in, source)
		got, err := run(t, in, look)
		require.NoError(t, err)
		require.Equal(t, want, got, source)
	}
}

// TestRandomSequenceContinuesAcrossRuns checks that math.random starts as on a new redis-server and continues from
// run to run. A seed applies only to the script that sets it.
func TestRandomSequenceContinuesAcrossRuns(t *testing.T) {
	s := newServer(t, oracle.StartRedis(t), 2)
	in := lua.New()
	const source = `return {math.random(1000000), math.random(1000000)}`
	var second string
	for i := range 3 {
		want := s.evalRedis(source, nil, nil)
		require.Equal(t, want, s.evalLocal(in, source, nil, nil))
		if i == 1 {
			second = want
		}
	}
	in = lua.New()
	s.evalLocal(in, source, nil, nil)
	s.evalLocal(in, `math.randomseed(5) return math.random()`, nil, nil)
	require.Equal(t, second, s.evalLocal(in, source, nil, nil))
	in.Seed(5)
	require.Equal(t, s.evalRedis(`math.randomseed(5) `+source, nil, nil), s.evalLocal(in, source, nil, nil))
}

// TestScriptsAreShared checks that several interpreters can run one compiled script concurrently.
func TestScriptsAreShared(t *testing.T) {
	s, err := lua.Compile([]byte(`local t = {} for i = 1, 100 do t['k' .. i % 7] = (t['k' .. i % 7] or 0) + i end return t[ARGV[1]] .. cjson.encode(t)`))
	require.NoError(t, err)
	var wg sync.WaitGroup
	replies := make([]string, 8)
	for i := range replies {
		wg.Go(func() {
			in := lua.New()
			for range 50 {
				w := wire.Writer{Proto: 2}
				if err := in.Run(t.Context(), stubHost{}, s, nil, [][]byte{[]byte("k3")}, &w); err != nil {
					t.Error(err)
				}
				replies[i] = string(w.Buf)
			}
		})
	}
	wg.Wait()
	for _, r := range replies {
		require.Equal(t, replies[0], r)
		require.Contains(t, r, "679{")
	}
}

// TestReplies checks the conversion of each RESP type to a Lua value and back.
func TestReplies(t *testing.T) {
	show := func(reply, source string) string {
		s, err := lua.Compile([]byte(prelude + source))
		require.NoError(t, err)
		w := wire.Writer{Proto: 3}
		require.NoError(t, lua.New().Run(t.Context(), stubHost{[]byte(reply)}, s, nil, nil, &w))
		return read(t, w.Buf).String()
	}
	for _, c := range []struct{ reply, inLua, back string }{
		{":5\r\n", `5`, `:5`},
		{"$3\r\na\r\n\r\n", `"a\` + "r\\\n" + `"`, `"a\r\n"`},
		{"$-1\r\n", `false`, `#f`},
		{"*-1\r\n", `false`, `#f`},
		{"_\r\n", `nil`, `nil`},
		{"+OK\r\n", `{"ok"="OK"}`, `+OK`},
		{",1.5\r\n", `{"double"=1.5}`, `,1.5`},
		{",inf\r\n", `{"double"=inf}`, `,inf`},
		{"(123456789012345678901\r\n", `{"big_number"="123456789012345678901"}`, `(123456789012345678901`},
		{"#t\r\n", `true`, `#t`},
		{"#f\r\n", `false`, `#f`},
		{"=7\r\ntxt:a\nb\r\n", `{"verbatim_string"={"format"="txt" "string"="a\` + "\n" + `b"}}`, `=txt:"a\nb"`},
		{"*2\r\n:1\r\n*1\r\n:2\r\n", `{1=1 2={1=2}}`, `[:1 [:2]]`},
		{"%1\r\n+k\r\n:2\r\n", `{"map"={{"ok"="k"}=2}}`, `{+k :2}`},
		{"~2\r\n$1\r\na\r\n$1\r\nb\r\n", `{"set"={"a"=true "b"=true}}`, `~["a" "b"]`},
		{"|1\r\n+k\r\n+v\r\n:7\r\n", `7`, `:7`},
		{"*0\r\n", `{}`, `[]`},
	} {
		require.Equal(t, strconv.Quote(c.inLua), show(c.reply, `redis.setresp(3) return show(redis.call('x'))`), "%q", c.reply)
		require.Equal(t, c.back, show(c.reply, `redis.setresp(3) return redis.call('x')`), "%q", c.reply)
	}
	require.Equal(t, `"{\"ignore_error_stats_update\"=true \"err\"=\"MY text\"}"`, show("-MY text\r\n", `return show(redis.pcall('x'))`))
}

// TestErrorIsCounted checks that Error.Counted is set only for errors that come from a command.
func TestErrorIsCounted(t *testing.T) {
	for source, counted := range map[string]bool{`redis.call('x')`: true, `error('x')`: false, `error(redis.pcall('x'))`: true} {
		s, err := lua.Compile([]byte(source))
		require.NoError(t, err)
		err = lua.New().Run(t.Context(), stubHost{[]byte("-MY text\r\n")}, s, nil, nil, &wire.Writer{Proto: 2})
		var e *lua.Error
		require.ErrorAs(t, err, &e)
		require.Equal(t, counted, e.Counted, source)
	}
}

// TestNumberArgumentsAsRedis checks that numbers passed to commands are formatted as in Redis 7.2 and later. Redis
// 7.0 formats 0.1 as 0.10000000000000001.
func TestNumberArgumentsAsRedis(t *testing.T) {
	addr := oracle.StartOther(t, "redis-8.0")
	s := newServer(t, addr, 2)
	const source = `local r = {} for i, v in ipairs{0.1, 1e20, 3, -7, 1e15, 1e22, 123456789.123, 1e-7, -0.0, 1/3, 2^53, 1e17, 2^62, 2^63, 2^64, 1e21, 5e-324, 1.5e300} do ` +
		`r[i] = redis.call('echo', v) end return r`
	require.Equal(t, s.evalRedis(source, nil, nil), s.evalLocal(lua.New(), source, nil, nil))
}

// TestVersion checks that REDIS_VERSION_NUM agrees with RedisVersion.
func TestVersion(t *testing.T) {
	got, err := run(t, lua.New(), `local n = redis.REDIS_VERSION_NUM return string.format('%d.%d.%d', n / 65536, n / 256 % 256, n % 256)`)
	require.NoError(t, err)
	require.Equal(t, lua.RedisVersion, read(t, []byte(got)).Text)
}

// TestShebang checks that the first line of a script is parsed as by redis-server.
func TestShebang(t *testing.T) {
	s := newServer(t, oracle.StartRedis(t), 2)
	for _, line := range []string{"#!lua", "#!lua flags=no-writes,allow-oom", "#!lua flags=x", "#!lua flags=", "#!lua foo=1", "#!python", "#!", "#!lua name=x",
		"#!lua  flags=allow-stale  ", "#!lua flags=no-writes flags=allow-oom"} {
		for _, rest := range []string{"", "\nreturn 1", "\nreturn nosuch", "\n= 1"} {
			require.Equal(t, s.evalRedis(line+rest, nil, nil), s.evalLocal(lua.New(), line+rest, nil, nil), line+rest)
		}
	}
	c, err := lua.Compile([]byte("#!lua flags=no-writes,allow-cross-slot-keys\nreturn 1"))
	require.NoError(t, err)
	require.True(t, c.Shebang)
	require.Equal(t, "no-writes allow-cross-slot-keys", strings.Join(c.Flags.Names(), " "))
}
