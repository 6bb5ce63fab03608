package traffic

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestFloatsAreTheSameOnEveryProcessor compares checksums of replies with those of amd64.
func TestFloatsAreTheSameOnEveryProcessor(t *testing.T) {
	for name, c := range map[string]struct {
		add  func(*workload)
		want string
	}{
		"geo":         {(*workload).addGeo, "2ad2790e"},
		"weights":     {(*workload).addWeights, "34f8c4e8"},
		"hyperloglog": {(*workload).addHyperLogLog, "3773fa82"},
		"lua math":    {(*workload).addLuaMath, "7b81c3da"},
		"lua limits":  {(*workload).addLuaLimits, "913a6fc0"},
	} {
		w := &workload{r: rand.New(rand.NewPCG(1, 0))}
		c.add(w)
		replies := oneByOne(t, newStore(t), w.take())
		require.NotContains(t, string(replies), "-ERR", name)
		assert.Equal(t, c.want, fmt.Sprintf("%08x", crc32.ChecksumIEEE(replies)), name)
	}
}

// decimal returns a number between -limit and limit with six decimal places.
func (w *workload) decimal(limit int64) string {
	return fmt.Sprintf("%de-6", w.r.Int64N(2*limit*1e6)-limit*1e6)
}

func (w *workload) addGeo() {
	for i := range 200 {
		member, size := strconv.Itoa(i), strconv.Itoa(w.r.IntN(50000>>w.r.IntN(6)))
		w.add("GEOADD", "g", w.decimal(180), w.decimal(85), member)
		w.add("GEOSEARCH", "g", "FROMMEMBER", member, "BYRADIUS", "0", "m", "WITHCOORD")
		w.add("GEOSEARCH", "g", "FROMMEMBER", member, "BYBOX", size, size, "km", "COUNT", "9", "WITHDIST")
		w.add("GEOSEARCHSTORE", "d", "g", "FROMMEMBER", member, "BYRADIUS", size, "km", "STOREDIST")
		w.add("ZRANGE", "d", "0", "-1", "WITHSCORES")
	}
}

func (w *workload) addWeights() {
	for i := range 100 {
		w.add("ZADD", "a", w.decimal(1000), strconv.Itoa(i))
		w.add("ZADD", "b", w.decimal(1000), strconv.Itoa(i))
	}
	for _, name := range []string{"ZINTER", "ZUNION"} {
		w.add(name, "2", "a", "b", "WEIGHTS", "0.1", "-0.3", "WITHSCORES")
	}
}

func (w *workload) addHyperLogLog() {
	for range 100 {
		words := []string{"PFADD", "h"}
		for range 200 {
			words = append(words, w.decimal(1000))
		}
		w.add(words...)
		w.add("PFCOUNT", "h")
	}
}

// addLua adds scripts that evaluate each of the expressions for all pairs x, y of the numbers.
func (w *workload) addLua(numbers []string, expressions ...string) {
	for _, e := range expressions {
		script := `local r = {}
			local function f(x, y) return ` + e + ` end
			for _, x in ipairs(ARGV) do for _, y in ipairs(ARGV) do
				local ok, v = pcall(f, tonumber(x), tonumber(y))
				r[#r+1] = ok and (type(v) == 'number' and string.format('%.17g', v) or tostring(v))
			end end
			return r`
		w.add(append([]string{"EVAL", script, "0"}, numbers...)...)
	}
}

const luaFunctions = "sin cos tan asin acos atan atan2 sinh cosh tanh exp log log10 pow sqrt deg rad fmod floor modf ldexp"

func (w *workload) addLuaMath() {
	var numbers []string
	for range 25 {
		numbers = append(numbers, w.decimal(3))
	}
	for name := range strings.FieldsSeq(luaFunctions) {
		w.addLua(numbers, "math."+name+"(x/y, y)")
	}
	w.addLua(numbers, "x*y + x", "x % y")
}

// addLuaLimits adds operations that give NaNs, or that convert numbers to integers of too few bits.
func (w *workload) addLuaLimits() {
	numbers := strings.Fields("0 -0 1 -1 0.5 3 inf -inf nan -nan 2147483648 4294967297 9223372036854775808 -1e300")
	for name := range strings.FieldsSeq(luaFunctions) {
		w.addLua(numbers, "math."+name+"(x, y)")
	}
	w.addLua(numbers, "x - y", "x / y", "x % y", "x + -1e999", "x * 0", "(x) - (y)", "x == x and x + y",
		"bit.lshift(x, y)", "string.format('%d %x', x, y)", "string.sub('abc', x, y)", "string.byte('abc', x, y)",
		"string.find('abc', 'c', x)", "select(x, 1, 2)", "unpack({1, 2}, x, y)", "({1, 2})[x]",
		"({[x] = 1})[9223372036854775808]", "table.remove({1, 2}, x)", "table.concat({1, 2}, '', x, y)",
		"struct.pack('<i8l', x, y)", "struct.unpack('<dc0', struct.pack('<d', x) .. 'abc')", "struct.unpack('b', 'abc', x)",
		"x == x and cmsgpack.pack(x)", "cjson.encode({[x] = y})")
}

// TestArgumentsAreNotTruncated runs commands with two huge arguments, which must give the same reply. They differ for
// a command that drops the high bits, as a conversion to a 32-bit int does.
func TestArgumentsAreNotTruncated(t *testing.T) {
	setup := []string{"RPUSH l a b a b a", "ZADD z 1 a 2 b 3 c", "SADD s 1 2 3", "HSET h f v g w", "MSET a abcxd b abcyd",
		"XADD x 1 f v", "XADD x 2 f v", "XGROUP CREATE x g 0", "GEOADD g 1 1 a 2 2 b"}
	for _, line := range []string{
		"LREM l # a", "LINDEX l #", "LSET l # v", "LRANGE l # -1", "LRANGE l 0 #", "LPOP l #", "LPOS l a RANK #",
		"LPOS l a COUNT #", "LPOS l b MAXLEN #", "LMPOP 1 l LEFT COUNT #", "SORT s LIMIT 0 #", "SORT s LIMIT # 1",
		"ZRANGE z 0 #", "ZRANGE z 0 9 BYSCORE LIMIT 0 #", "ZRANGE z - + BYLEX LIMIT # 1", "ZPOPMIN z #",
		"ZREMRANGEBYRANK z 0 #", "ZINTERCARD 1 z LIMIT #", "SINTERCARD 1 s LIMIT #", "SPOP s #", "HRANDFIELD h #",
		"GETRANGE a 0 #", "SETRANGE a # v", "GETBIT a #", "BITCOUNT a 0 #", "BITPOS a 1 # -1 BIT",
		"LCS a b IDX MINMATCHLEN #", "XRANGE x - + COUNT #", "XTRIM x MAXLEN #", "XREADGROUP GROUP g c COUNT # STREAMS x >",
		"GEORADIUS g 1 1 900 km COUNT #", "SCAN 0 MATCH l COUNT #", "SELECT #", "MOVE a #", "SWAPDB 0 #", "HELLO #",
	} {
		run := func(n int64) string {
			var w workload
			for _, line := range setup {
				w.add(strings.Fields(line)...)
			}
			w.add(strings.Fields(strings.Replace(line, "#", fmt.Sprint(n), 1))...)
			return string(oneByOne(t, newStore(t), w.take()))
		}
		for _, sign := range []int64{1, -1} {
			assert.Equal(t, run(sign*(1<<32+1000)), run(sign*(1<<32+1)), "%s with sign %d", line, sign)
		}
	}
}
