package lua_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// generator generates Lua source for random values.
type generator struct{ *rand.Rand }

func (r generator) pick(list ...string) string { return list[r.IntN(len(list))] }

func (r generator) number() string {
	switch r.IntN(6) {
	case 0:
		return strconv.Itoa(r.IntN(10))
	case 1:
		return strconv.Itoa(r.IntN(2000000) - 1000000)
	case 2:
		return strconv.FormatFloat(float64(r.IntN(1000))/8, 'g', -1, 64)
	case 3:
		return strconv.FormatFloat(math.Ldexp(float64(1+r.IntN(5)), r.IntN(70)), 'g', 17, 64)
	case 4:
		return strconv.FormatFloat(r.NormFloat64()*math.Pow(10, float64(r.IntN(40)-20)), 'g', 17, 64)
	}
	return r.pick("2^53", "-2^31", "2^32", "255", "256", "-128", "-129", "0.1", "1e15", "1e14")
}

func (r generator) text() string {
	var b strings.Builder
	b.WriteByte('"')
	for range r.IntN(r.IntN(50) + 1) {
		if r.IntN(4) > 0 {
			b.WriteByte(byte('a' + r.IntN(26)))
		} else {
			fmt.Fprintf(&b, "\\%03d", r.IntN(256))
		}
	}
	return b.String() + `"`
}

func (r generator) value(depth int) string {
	switch r.IntN(8) {
	case 0:
		return r.pick("true", "false", "nil", "cjson.null")
	case 1, 2:
		return r.number()
	case 3, 4:
		return r.text()
	}
	if depth == 0 {
		return "{}"
	}
	return r.table(depth - 1)
}

func (r generator) table(depth int) string {
	list := make([]string, r.IntN(8))
	keyed := r.IntN(3)
	for i := range list {
		list[i] = r.value(depth)
		switch {
		case keyed == 0 || r.IntN(5) > keyed:
		case r.IntN(2) == 0:
			list[i] = "[" + strconv.Itoa(r.IntN(12)) + "]=" + list[i]
		default:
			list[i] = "[" + r.text() + "]=" + list[i]
		}
	}
	if r.IntN(20) == 0 {
		list = append(list, r.pick("ok", "err", "map", "set", "big_number", "verbatim_string")+"="+r.value(depth))
	}
	return "{" + strings.Join(list, ",") + "}"
}

func newGenerator(t *testing.T) generator {
	seed := testenv.Seed(t)
	return generator{rand.New(rand.NewPCG(seed, 0))}
}

// TestRandomValues checks that random values match Redis when they are returned as replies or passed through each
// library.
func TestRandomValues(t *testing.T) {
	testenv.Sequential(t)
	addr := oracle.StartRedis(t)
	r := newGenerator(t)
	in := lua.New()
	servers := []*server{newServer(t, addr, 2), newServer(t, addr, 3)}
	for range testenv.Long(500, testenv.Short(150, 30)) {
		v := r.value(3)
		for _, use := range []string{
			`return v`, `redis.setresp(3) return v`, `return all(v, tostring(v) == tostring(v), type(v) == 'table' and #v)`,
			`return try(cjson.encode, v)`, `cjson.encode_sparse_array(true) local ok, s = pcall(cjson.encode, v) return all(ok and cjson.decode(s))`,
			`return cmsgpack.pack(v)`, `return try(cmsgpack.unpack, cmsgpack.pack(v))`,
			`return try(string.format, '%d %5.3f %g %x %s', v, v, v, v, v)`,
			`return all(try(struct.pack, '>bhilfd', v, v, v, v, v, v), try(struct.pack, 's', v), try(struct.pack, 'HIL', v, v, v))`,
			`return redis.call('echo', type(v) == 'table' and #v or v == nil and 'nil' or type(v) == 'string' and v or 'x')`,
			`return all(try(tonumber, v), try(bit.tohex, v), try(bit.tobit, v), try(math.floor, v), try(string.rep, v, 2), try(string.byte, v, 1, -1))`,
		} {
			s := servers[r.IntN(2)]
			source := prelude + "local v = " + v + " " + use
			if strings.Contains(use, "cjson") || strings.Contains(use, "return v") {
				// Redis retains cjson options between scripts.
				source = prelude + "cjson.encode_sparse_array(false) local v = " + v + " " + use
			}
			require.Equal(t, s.evalRedis(source, nil, nil), s.evalLocal(in, source, nil, nil), source[len(prelude):])
		}
	}
}

// TestRandomTables checks that iteration order, length and next match C Lua after random table updates. It stops
// Redis's garbage collector, which discards the slots of removed keys and would make the results nondeterministic.
func TestRandomTables(t *testing.T) {
	testenv.Sequential(t)
	s := newServer(t, oracle.StartRedis(t), 2)
	r := newGenerator(t)
	in := lua.New()
	for range 300 {
		var b strings.Builder
		b.WriteString(prelude + "collectgarbage('stop') local r, t = {}, " + r.pick("{}", "{1,2,3}", "{a=1,b=2}", "{nil,nil,3}", "{1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18}") + " ")
		span := 1 + r.IntN(40)
		for range r.IntN(80) {
			key := strconv.Itoa(r.IntN(span))
			switch r.IntN(10) {
			case 0, 1, 2:
				key = `"k` + key + `"`
			case 3:
				key = "-" + key + ".5"
			case 4:
				key = r.pick("true", "false", "'x'", "2^40", "#t + 1", "#t")
			}
			fmt.Fprintf(&b, "t[%s] = %s ", key, r.pick("1", "2", "'v'", "nil"))
			if r.IntN(10) == 0 {
				b.WriteString(r.pick("r[#r + 1] = #t ", "table.insert(t, 5) ", "table.remove(t) ", "table.remove(t, 1) ", "for k in pairs(t) do t[k] = nil end ", "r[#r + 1] = show(t) "))
			}
		}
		b.WriteString("return all(r, t, #t, table.maxn(t), cmsgpack.pack(t))")
		source := b.String()
		require.Equal(t, s.evalRedis(source, nil, nil), s.evalLocal(in, source, nil, nil), source[len(prelude):])
	}
}

// TestRandomPatterns checks that random patterns match as in Redis, on random strings from a small alphabet.
func TestRandomPatterns(t *testing.T) {
	testenv.Sequential(t)
	s := newServer(t, oracle.StartRedis(t), 2)
	r := newGenerator(t)
	in := lua.New()
	for range testenv.Short(300, 60) {
		var calls []string
		for range 20 {
			var p, text strings.Builder
			for range 1 + r.IntN(6) {
				p.WriteString(r.pick("a", "b", ".", "%a", "%w", "[ab]", "[^a]", "[a-c]", "%d", "(", ")", "()", "%1", "%b()", "%f[a]", "^", "$", "%%", "[%a-]", "%z", "[]]"))
				p.WriteString(r.pick("", "", "", "*", "+", "-", "?"))
			}
			for range r.IntN(12) {
				text.WriteString(r.pick("a", "b", "c", "(", ")", "1", "-", "%", "\\0", " ", "]"))
			}
			args := fmt.Sprintf("'%s', '%s'", text.String(), p.String())
			calls = append(calls, "try(string.find, "+args+")", "try(string.match, "+args+", "+strconv.Itoa(r.IntN(9)-4)+")",
				"try(string.gsub, "+args+", '<%0>')", "try(string.gsub, "+args+", '%1', 2)")
		}
		s.requireSameResults(in, calls)
	}
}

// TestRandomFormats checks that string.format matches Redis for random formats and arguments.
func TestRandomFormats(t *testing.T) {
	testenv.Sequential(t)
	s := newServer(t, oracle.StartRedis(t), 2)
	r := newGenerator(t)
	in := lua.New()
	for range 200 {
		var calls []string
		for range 30 {
			var f strings.Builder
			f.WriteByte('%')
			for range r.IntN(3) {
				f.WriteString(r.pick("-", "+", " ", "#", "0"))
			}
			f.WriteString(r.pick("", "", "1", "5", "12", "30"))
			f.WriteString(r.pick("", "", ".", ".0", ".1", ".3", ".12"))
			f.WriteString(r.pick("d", "i", "u", "o", "x", "X", "e", "E", "f", "g", "G", "c", "s", "q"))
			calls = append(calls, "try(string.format, '"+f.String()+"', "+r.pick(r.number(), r.number(), r.text(), "1/0", "0", "-0.5")+")")
		}
		s.requireSameResults(in, calls)
	}
}

// TestFormatsWhereRoundingCarries formats the numbers around each power of ten, where
// rounding adds a digit and %g changes its form.
func TestFormatsWhereRoundingCarries(t *testing.T) {
	testenv.Sequential(t)
	s, in := newServer(t, oracle.StartRedis(t), 2), lua.New()
	for _, format := range []string{"%Pg", "%#Pg", "%#020PG", "%#Pe", "%#Pf"} {
		for _, precision := range []string{"", ".0", ".1", ".2", ".3", ".12", ".15", ".17", ".23", ".30"} {
			var calls []string
			for exp := -7; exp <= 31; exp++ {
				for _, digits := range []string{"1", "0.94", "0.95", "0.995", "0.9994", "0.9995", "0.9999996", "0.9999999999996", "0.9999999999999999"} {
					calls = append(calls, fmt.Sprintf("string.format('%s', %se%d)", strings.Replace(format, "P", precision, 1), digits, exp))
				}
			}
			s.requireSameResults(in, calls)
		}
	}
}

// requireSameResults evaluates calls in one script, in the interpreter and on Redis, and reports the first call
// whose results differ.
func (s *server) requireSameResults(in *lua.Interp, calls []string) {
	s.t.Helper()
	source := prelude + "return {" + strings.Join(calls, ",") + "}"
	want, got := s.evalRedis(source, nil, nil), s.evalLocal(in, source, nil, nil)
	if got == want {
		return
	}
	for _, call := range calls {
		one := prelude + "return " + call
		require.Equal(s.t, s.evalRedis(one, nil, nil), s.evalLocal(in, one, nil, nil), call)
	}
	require.Equal(s.t, want, got)
}
