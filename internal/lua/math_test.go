package lua_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// newMathServer starts a redis-server. It skips the test except on linux/amd64, whose C math library the
// interpreter imitates.
func newMathServer(t *testing.T) *server {
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		t.Skip("the results of C's math functions depend on the system")
	}
	return newServer(t, oracle.StartRedis(t), 2)
}

// mapPairs evaluates a Lua expression of x and y for each pair of numbers, in the interpreter and on the server,
// and returns the concatenated results.
func (s *server) mapPairs(expression string, pairs [][2]float64) (ours, theirs string) {
	source := `local r = {} for i = 1, #ARGV[1], 16 do local x, y = struct.unpack('<dd', ARGV[1], i) ` +
		`r[#r + 1] = ` + expression + ` end return table.concat(r)`
	packed, err := binary.Append(nil, binary.LittleEndian, pairs)
	require.NoError(s.t, err)
	want, err := s.eval.Do("EVAL", source, "0", string(packed))
	require.NoError(s.t, err)
	w := wire.Writer{Proto: 2}
	require.NoError(s.t, lua.New().Run(s.t.Context(), s, compiled(s.t, source), nil, [][]byte{packed}, &w))
	return read(s.t, w.Buf).Text, want.Text
}

// compareMath returns the fraction of pairs for which expression matches the server, and the largest difference in
// units in the last place. Results with few significant digits must match exactly.
func (s *server) compareMath(expression string, pairs [][2]float64) (identical float64, worst uint64) {
	ours, theirs := s.mapPairs(`struct.pack('<d', (`+expression+`))`, pairs)
	same := 0
	for i, p := range pairs {
		a, b := binary.LittleEndian.Uint64([]byte(ours[8*i:8*i+8])), binary.LittleEndian.Uint64([]byte(theirs[8*i:8*i+8]))
		got, want := math.Float64frombits(a), math.Float64frombits(b)
		if a == b || got != got && want != want && a>>63 == b>>63 {
			same++
			continue
		}
		worst = max(worst, max(a, b)-min(a, b))
		nearOne := p[0] != 1 && math.Abs(p[0]-1) < 0x1p-48 // glibc rounds (1-2^-53)^-1 to 1, which is not the nearest
		if b<<40 == 0 && !nearOne || got != got || want != want {
			s.t.Errorf("%s of %v: got %v (%x), want %v (%x)", expression, p, got, a, want, b)
		}
	}
	return float64(same) / float64(len(pairs)), worst
}

// float returns a random number that is typical of scripts, or an arbitrary finite number.
func (r generator) float() float64 {
	switch r.IntN(8) {
	case 0:
		return float64(r.IntN(120) - 20)
	case 1:
		return float64(r.IntN(20000)) / 100
	case 2:
		return 1 / float64(1+r.IntN(12))
	case 3:
		return 2*r.Float64() - 1
	case 4:
		return 1 + math.Ldexp(r.NormFloat64(), -r.IntN(50))
	case 5:
		return 1500 * (r.Float64() - 0.5)
	case 6:
		return math.Ldexp(r.NormFloat64(), r.IntN(80)-40)
	}
	return math.Ldexp(2*r.Float64()-1, r.IntN(2098)-1074)
}

func (r generator) pairs(n int) [][2]float64 {
	pairs := make([][2]float64, n)
	for i := range pairs {
		pairs[i] = [2]float64{r.float(), r.float()}
	}
	return pairs
}

var (
	exactFunctions = []string{"x % y", "x % 7.3", "math.fmod(x, y)", "math.sqrt(x)", "math.floor(x)", "math.ceil(x)", "math.abs(x)",
		"math.deg(x)", "math.rad(x)", "math.modf(x)", "select(2, math.modf(x))", "math.frexp(x)", "select(2, math.frexp(x))",
		"math.ldexp(x, y)", "math.max(x, y)", "math.min(x, y)"}
	roundedFunctions = []string{"x ^ y", "math.pow(x, y)", "math.exp(x)", "math.log(x)", "math.log10(x)", "math.sin(x)", "math.cos(x)",
		"math.tan(x)", "math.asin(x)", "math.acos(x)", "math.atan(x)", "math.atan2(x, y)", "math.sinh(x)", "math.cosh(x)", "math.tanh(x)"}
)

// TestMathAsRedis checks that the math functions match Redis, exactly or within a few ULP. With -v it prints each
// function's accuracy.
func TestMathAsRedis(t *testing.T) {
	s := newMathServer(t)
	pairs := newGenerator(t).pairs(testenv.Long(200000, 3000))
	for _, f := range exactFunctions {
		_, worst := s.compareMath(f, pairs)
		require.Zero(t, worst, f)
	}
	for _, f := range roundedFunctions {
		identical, worst := s.compareMath(f, pairs)
		t.Logf("%-18s %7.3f%% identical, at most %d ULP apart", f, 100*identical, worst)
		if identical < 0.99 || worst > 4 {
			t.Errorf("the results of %s differ too much from those of Redis", f)
		}
	}
}

func TestMathOfSpecialValues(t *testing.T) {
	s := newMathServer(t)
	var values []float64
	for _, v := range []float64{0, 0.5, 1, 2, 3, 710, 745, 1074, 1 << 53, math.Pi, math.Pi / 2, 0x1p-1022,
		math.SmallestNonzeroFloat64, math.MaxFloat64, math.Inf(1), math.NaN()} {
		values = append(values, v, -v)
	}
	var pairs [][2]float64
	for _, x := range values {
		for _, y := range values {
			if x == x || y == y { // which of two NaNs survives is up to the C compiler
				pairs = append(pairs, [2]float64{x, y})
			}
		}
	}
	for _, list := range [][]string{exactFunctions, roundedFunctions} {
		for _, f := range list {
			_, worst := s.compareMath(f, pairs)
			require.LessOrEqual(t, worst, uint64(1), f)
		}
	}
}

func TestPowersAndRootsAsRedis(t *testing.T) {
	s := newMathServer(t)
	var tens, roots [][2]float64
	for i := -323; i <= 308; i++ {
		power, err := strconv.ParseFloat(fmt.Sprint("1e", i), 64)
		require.NoError(t, err)
		tens = append(tens, [2]float64{power, float64(i)})
	}
	for base := 2.0; base <= 100; base++ {
		for n, power := 1.0, base; power < 1<<53; n, power = n+1, power*base {
			roots = append(roots, [2]float64{power, n})
		}
	}
	for f, pairs := range map[string][][2]float64{
		"10 ^ y": tens, "2 ^ (3 * y)": tens, "math.log10(x)": tens, "x ^ (1 / y)": roots,
		"math.floor(x ^ (1 / y) + 0.5) ^ y": roots, "math.floor(math.log(x) / math.log(2))": roots,
	} {
		identical, worst := s.compareMath(f, pairs)
		t.Logf("%s: %.3f%% identical", f, 100*identical)
		require.Greater(t, identical, 0.995, f)
		require.LessOrEqual(t, worst, uint64(1), f)
	}
}

func TestNumberTextsAsRedis(t *testing.T) {
	s := newMathServer(t)
	pairs := newGenerator(t).pairs(testenv.Long(50000, 500))
	for _, f := range []string{
		`tostring(x)`, `x .. ''`, `cjson.encode({[x] = y, z = 1})`, `('%g %f %e %.17g %.0f %.3f'):format(x, x, x, x, x, x)`,
		`struct.pack('<ddd', tonumber(('%.16e'):format(x)), tonumber(tostring(x)), cjson.decode(('%.25g'):format(x)))`,
	} {
		ours, theirs := s.mapPairs(f+` .. '\n'`, pairs)
		require.Equal(t, theirs, ours, f)
	}
}

// TestSharedRandomAsRedis checks that scripts and functions share one random sequence, which loading a library does
// not reset.
func TestSharedRandomAsRedis(t *testing.T) {
	s := newServer(t, oracle.StartRedis(t), 2)
	const source = "#!lua name=l\nredis.register_function('f', function() return math.random(1e9) end)"
	var random lua.Random
	for range 3 {
		scripts, functions := lua.New(), lua.New()
		scripts.ShareRandom(&random)
		functions.ShareRandom(&random)
		require.Equal(t, s.evalRedis(`return math.random(1e9)`, nil, nil), s.evalLocal(scripts, `return math.random(1e9)`, nil, nil))

		_, err := s.eval.Do("FUNCTION", "LOAD", "REPLACE", source)
		require.NoError(t, err)
		want, err := s.eval.Do("FCALL", "f", "0")
		require.NoError(t, err)
		l, err := functions.Load(t.Context(), s, []byte(source))
		require.NoError(t, err)
		w := wire.Writer{Proto: 2}
		require.NoError(t, functions.Call(t.Context(), s, l.Functions[0], nil, nil, &w))
		require.Equal(t, want.String(), read(t, w.Buf).String())
	}
}
