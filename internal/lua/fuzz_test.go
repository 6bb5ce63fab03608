package lua_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

// runUntrusted runs s with untrusted arguments and returns its reply or error text. The script must terminate, in
// bounded memory, with a result or a Lua error.
func runUntrusted(t *testing.T, in *lua.Interp, s *lua.Script, args ...string) string {
	return runWithTimeout(t, time.Minute, in, s, args...)
}

// runWithTimeout runs s and returns its reply or error text. It kills the script after d.
func runWithTimeout(t *testing.T, d time.Duration, in *lua.Interp, s *lua.Script, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	w := wire.Writer{Proto: 3}
	if err := in.Run(ctx, stubHost{[]byte("+OK\r\n")}, s, nil, toBytes(args), &w); err != nil {
		return err.Error()
	}
	return string(w.Buf)
}

func newLimitedInterp() *lua.Interp {
	in := lua.New()
	in.SetMemory(64 << 20)
	return in
}

func compiled(t testing.TB, source string) *lua.Script {
	s, err := lua.Compile([]byte(source))
	require.NoError(t, err)
	return s
}

// FuzzJSON checks that cjson.decode handles arbitrary input, and that every decoded value survives a round trip.
// As in Redis, a round trip may reorder the members of an object, so their bytes are compared in sorted order.
func FuzzJSON(f *testing.F) {
	for _, seed := range []string{`{"a":[1,2.5e3,null,true,{"b":"\u00e9\ud83d\ude00"}],"":{}}`, "{\"`\":1,\"ll,tr\":{}}", `[[[[`, `"\u12`, `-0x1p-3`, `nan`, strings.Repeat(`{"a":`, 2000), "[1,\x00"} {
		f.Add(seed)
	}
	in := newLimitedInterp()
	s := compiled(f, `cjson.encode_sparse_array(true) cjson.encode_invalid_numbers(true) cjson.encode_max_depth(5000) cjson.decode_max_depth(5000) `+
		`local ok, v = pcall(cjson.decode, ARGV[1]) if not ok then return 'refused' end `+
		`local s = cjson.encode(v) local again = cjson.encode(cjson.decode(s)) `+
		`local function sorted(s) local t = {} for i = 1, #s do t[i] = s:byte(i) end table.sort(t) return table.concat(t, ' ') end `+
		`return (again == s or s:find('{', 1, true) and sorted(again) == sorted(s)) and 'same' or s`)
	f.Fuzz(func(t *testing.T, input string) {
		require.Regexp(t, "refused|same", runUntrusted(t, in, s, input))
	})
}

// FuzzMessagePack unpacks arbitrary input and packs the result again.
func FuzzMessagePack(f *testing.F) {
	for _, seed := range []string{"\x93\x01\xa1x\xc0", "\xdd\xff\xff\xff\xff", "\x81\xc0\x01", "\xcf\xff\xff\xff\xff\xff\xff\xff\xff", "\xcb\x7f\xf8\x00\x00\x00\x00\x00\x01",
		"\xcb\xff\xff\xff\xff\xff\xff\xff\xff", strings.Repeat("\x91", 9000), strings.Repeat("\xdf\x00\x00\xff\xff", 100),
		strings.Repeat("\x91", 15) + "\x81\x90\x01"} {
		f.Add(seed)
	}
	in := newLimitedInterp()
	s := compiled(f, `local r = {pcall(cmsgpack.unpack, ARGV[1])} if not r[1] then return 'refused' end `+
		`pcall(cmsgpack.unpack_one, ARGV[1], 1) pcall(cmsgpack.unpack_limit, ARGV[1], 3, 2) `+
		`local s = cmsgpack.pack(unpack(r, 1, 5)) return cmsgpack.pack(cmsgpack.unpack(s)) == s and 'same' or 'differs'`)
	f.Fuzz(func(t *testing.T, input string) {
		// As in Redis, a table that is nested too deeply is packed as nil, even if it is a key.
		require.Regexp(t, "refused|same|differs|table index is nil", runUntrusted(t, in, s, input))
	})
}

// FuzzStruct calls struct.pack and struct.unpack with arbitrary formats.
func FuzzStruct(f *testing.F) {
	for _, seed := range [][2]string{{">bhild", "12345678901234567890"}, {"Bc0", "\xffabc"}, {"!16i32", "a"}, {"c2147483647", "a"}, {"!2147483648d", "a"}, {"dc0", "\x00\x00\x00\x00\x00\x00\xf8\x7f"}} {
		f.Add(seed[0], seed[1])
	}
	in := newLimitedInterp()
	s := compiled(f, `pcall(struct.size, ARGV[1]) local r = {pcall(struct.unpack, ARGV[1], ARGV[2])} pcall(struct.unpack, ARGV[1], ARGV[2], #ARGV[1]) `+
		`if not r[1] then pcall(struct.pack, ARGV[1], 1, ARGV[2], -1e300, 5, 6) return 'refused' end `+
		`pcall(struct.pack, ARGV[1], unpack(r, 2)) return 'fine'`)
	f.Fuzz(func(t *testing.T, format, data string) {
		require.Regexp(t, "refused|fine", runUntrusted(t, in, s, format, data))
	})
}

// FuzzScript compiles and runs arbitrary source. The snippets in testdata are the seed corpus.
func FuzzScript(f *testing.F) {
	paths, err := filepath.Glob("testdata/*.lua")
	require.NoError(f, err)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(f, err)
		for line := range strings.Lines(string(text)) {
			f.Add(line)
		}
	}
	in := newLimitedInterp()
	after := compiled(f, `return #KEYS + #ARGV + cjson.decode('[1]')[1]`)
	f.Fuzz(func(t *testing.T, source string) {
		s, err := lua.Compile([]byte(prelude + source))
		if err != nil {
			return
		}
		runWithTimeout(t, 200*time.Millisecond, in, s, "a", "b")
		require.Equal(t, ":1\r\n", runUntrusted(t, in, after))
	})
}
