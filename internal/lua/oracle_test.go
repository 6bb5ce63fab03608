package lua_test

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// prelude defines Lua helpers that format any value as text. Tables are formatted in iteration order.
const prelude = `math.randomseed(7) local function show(v, deep) ` +
	`if type(v) == 'string' then return string.format('%q', v) end ` +
	`if type(v) == 'number' then return string.format('%.17g', v) end ` +
	`if type(v) ~= 'table' then return type(v) == 'function' and 'function' or tostring(v) end ` +
	`if (deep or 0) > 5 then return '...' end ` +
	`local r = {} for k, x in pairs(v) do r[#r + 1] = show(k, (deep or 0) + 1) .. '=' .. show(x, (deep or 0) + 1) end ` +
	`return '{' .. table.concat(r, ' ') .. '}' end ` +
	`local function all(...) local r = {select('#', ...)} for i = 1, select('#', ...) do r[#r + 1] = show((select(i, ...))) end return table.concat(r, ' ') end ` +
	`local function bad(source) return (select(2, loadstring(source))) end ` +
	`local function try(f, ...) return all(pcall(f, ...)) end `

// server is a connection to a real redis-server. It runs scripts for comparison, and is the host that executes the
// commands of our interpreter.
type server struct {
	t     *testing.T
	proto int
	eval  *oracle.Client
	calls [4]*oracle.Client // indexed by protocol version
	logs  []string
}

func newServer(t *testing.T, addr string, proto int) *server {
	s := &server{t: t, proto: proto}
	dial := func(proto int) *oracle.Client {
		c, err := oracle.Dial(addr, proto)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	}
	s.eval, s.calls[2], s.calls[3] = dial(proto), dial(2), dial(3)
	return s
}

func (s *server) Do(args [][]byte, proto int) []byte {
	words := make([]string, len(args))
	for i, a := range args {
		words[i] = string(a)
	}
	v, err := s.calls[proto].Do(words...)
	require.NoError(s.t, err)
	return appendValue(nil, v)
}

func (s *server) Allowed(args [][]byte) (bool, error) {
	if bytes.EqualFold(args[0], []byte("nosuch")) {
		return false, errors.New("Invalid command passed to redis.acl_check_cmd()")
	}
	return true, nil
}
func (s *server) Log(_ int, text string) { s.logs = append(s.logs, text) }

// appendValue appends the RESP encoding of v to b.
func appendValue(b []byte, v oracle.Value) []byte {
	w := wire.Writer{Buf: b, Proto: 3}
	switch v.Kind {
	case '$':
		w.BulkString(v.Text)
	case '0':
		w.Buf = append(w.Buf, "$-1\r\n"...)
	case '1':
		w.Buf = append(w.Buf, "*-1\r\n"...)
	case '=':
		w.Verbatim(v.Text[:3], v.Text[4:])
	case '*':
		w.Array(len(v.Elems))
	case '~':
		w.Set(len(v.Elems))
	case '%':
		w.Map(len(v.Elems) / 2)
	default:
		w.Buf = append(w.Buf, string(v.Kind)+v.Text+"\r\n"...)
	}
	for _, k := range v.Elems {
		w.Buf = appendValue(w.Buf, k)
	}
	return w.Buf
}

// evalLocal runs source in the interpreter and returns the formatted reply.
func (s *server) evalLocal(in *lua.Interp, source string, keys, args []string) string {
	w := wire.Writer{Proto: s.proto}
	c, err := lua.Compile([]byte(source))
	if err == nil {
		err = in.Run(s.t.Context(), s, c, toBytes(keys), toBytes(args), &w)
	}
	if err != nil {
		w.Error(err.Error())
	}
	v, err := oracle.ReadValue(bufio.NewReader(bytes.NewReader(w.Buf)))
	require.NoError(s.t, err, "%q", w.Buf)
	return v.String()
}

func toBytes(list []string) (b [][]byte) {
	for _, s := range list {
		b = append(b, []byte(s))
	}
	return b
}

// evalRedis runs source on redis-server and returns the formatted reply.
func (s *server) evalRedis(source string, keys, args []string) string {
	words := append([]string{"EVAL", source, string(rune('0' + len(keys)))}, append(keys, args...)...)
	v, err := s.eval.Do(words...)
	require.NoError(s.t, err, source)
	return v.String()
}

// TestSnippets checks that each line of the Lua files in testdata has the same result as on redis-server.
func TestSnippets(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	addr := oracle.StartRedis(t)
	paths, err := filepath.Glob("testdata/*.lua")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	in := lua.New()
	for proto := 2; proto <= 3; proto++ {
		s := newServer(t, addr, proto)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			for i, line := range strings.Split(string(text), "\n") {
				if line == "" || strings.HasPrefix(line, "--") {
					continue
				}
				source := prelude + line
				want := s.evalRedis(source, []string{"k1", "k2"}, []string{"a1", "", "3"})
				if got := s.evalLocal(in, source, []string{"k1", "k2"}, []string{"a1", "", "3"}); got != want {
					t.Errorf("RESP%d %s:%d: %s\n got %s\nwant %s", proto, path, i+1, line, got, want)
				}
			}
		}
	}
}

// TestEveryFunctionHasASnippet checks that every Lua function of redis-server exists in the interpreter and is used
// in testdata.
func TestEveryFunctionHasASnippet(t *testing.T) {
	testenv.Sequential(t)
	const list = `local names = {} for name, v in pairs(_G) do ` +
		`if type(v) == 'function' then names[#names + 1] = name end ` +
		`if type(v) == 'table' and v ~= _G then for field, f in pairs(v) do ` +
		`if type(f) == 'function' then names[#names + 1] = name .. '.' .. field end end end ` +
		`end return table.concat(names, ' ')`
	paths, err := filepath.Glob("testdata/*.lua")
	require.NoError(t, err)
	var snippets []byte
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		snippets = append(snippets, text...)
	}
	s := newServer(t, oracle.StartRedis(t), 2)
	ours := strings.Fields(strings.Trim(s.evalLocal(lua.New(), list, nil, nil), `"`))
	theirs := strings.Fields(strings.Trim(s.evalRedis(list, nil, nil), `"`))
	require.Contains(t, theirs, "struct.pack")
	for _, name := range theirs {
		if name == "__redis__err__handler" { // internal to Redis
			continue
		}
		if !slices.Contains(ours, name) {
			t.Errorf("the function %s is not implemented", name)
		}
		// String functions may be called as methods, and math functions are named in lists. string.dump is exempt
		// because the interpreter has no bytecode.
		called := strings.NewReplacer("string.", `(string\.|:)`, "math.", `(math\.|')`).Replace(name)
		if name != "string.dump" && !regexp.MustCompile(called+`\b`).Match(snippets) {
			t.Errorf("no snippet calls the function %s", name)
		}
	}
}
