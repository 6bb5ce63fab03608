package lua_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

// stubHost is a host that returns the same reply to every command.
type stubHost struct{ reply []byte }

func (h stubHost) Do([][]byte, int) []byte        { return h.reply }
func (h stubHost) Allowed([][]byte) (bool, error) { return true, nil }
func (h stubHost) Log(int, string)                {}

func BenchmarkRun(b *testing.B) {
	for _, c := range []struct{ name, source string }{
		{"get", `return redis.call('GET', KEYS[1])`},
		{"unlock", `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) else return 0 end`},
		{"additions", `local x = 0 for i = 1, 100000 do x = x + i end return x`},
		{"while", `local x, i = 0, 0 while i < 100000 do i = i + 1 x = x + i end return x`},
		{"fib20", `local function fib(n) if n < 2 then return n end return fib(n - 1) + fib(n - 2) end return fib(20)`},
		{"table", `local t = {} for i = 1, 10000 do t[i] = i end local s = 0 for i, v in ipairs(t) do s = s + v end return s`},
		{"fields", `local t = {a = 1, b = 2} for i = 1, 10000 do t.a = t.a + t.b end return t.a`},
		{"concat", `local t = {} for i = 1, 1000 do t[#t + 1] = 'k' .. i end return table.concat(t, ',')`},
		{"pow", `local x = 0 for i = 1, 1000 do x = x + 2 ^ (i % 30) + 10 ^ (i % 9) + i ^ 2 + i ^ 0.3 end return x`},
		{"log", `local x = 0 for i = 1, 1000 do x = x + math.log(i) + math.exp(-i / 100) end return x`},
		{"trig", `local x = 0 for i = 1, 1000 do x = x + math.sin(i / 100) + math.atan2(i, 500) end return x`},
		{"strings", `local n = 0 for k, v in ('user:17=alice;'):rep(50):gmatch('(%w+:%d+)=(%a+)') do n = n + #('%s/%d'):format(k:sub(6), #v:upper()) end return n`},
		{"cmsgpack", `return cmsgpack.unpack(cmsgpack.pack({id = 17, tags = {'a', 'b'}, name = 'alice'})).id`},
		{"cjson", `return cjson.encode(cjson.decode('{"id":17,"tags":["a","b"],"user":{"name":"x","age":5}}'))`},
	} {
		b.Run(c.name, func(b *testing.B) {
			s, err := lua.Compile([]byte(c.source))
			require.NoError(b, err)
			in, h, w := lua.New(), stubHost{[]byte("$5\r\nvalue\r\n")}, &wire.Writer{Proto: 2}
			keys, args := [][]byte{[]byte("key")}, [][]byte{[]byte("value")}
			b.ReportAllocs()
			for b.Loop() {
				w.Reset()
				if err := in.Run(b.Context(), h, s, keys, args, w); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
