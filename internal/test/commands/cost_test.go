package commands

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// costStore runs commands and measures the allocations of their ops.
type costStore struct {
	caller
	t     *testing.T
	table *command.Table
	out   wire.Writer
}

func newCostStore(t *testing.T) *costStore {
	e := engine.New(engine.Options{})
	t.Cleanup(e.Close)
	return &costStore{caller{eng: e}, t, command.NewTable(command.Defs()), wire.Writer{Proto: 2, Buf: make([]byte, 0, 16<<20)}}
}

// do runs a command and returns the number of bytes it allocated. The reply goes to the preallocated s.out.
func (s *costStore) do(line string) (allocated uint64, err error) {
	return s.doWords(strings.Fields(line))
}

func (s *costStore) doWords(words []string) (allocated uint64, err error) {
	row, _ := s.table.FindCalled(bytesOf(words))
	p, ok := s.prepare(row, words)
	require.True(s.t, ok, "%.60s", words[0])
	s.out.Reset()
	tx := s.eng.Begin(engine.Plan{AllKeys: true})
	defer tx.Commit()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err = p.call.Run(tx, &s.out)
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc, err
}

// must runs a command and returns its reply.
func (s *costStore) must(line string) string {
	_, err := s.do(line)
	require.NoError(s.t, err, "%.60s", line)
	return string(s.out.Buf)
}

// numbered formats the numbers 0 to n-1 with format and concatenates the results, each preceded by a space.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, " "+format, i)
	}
	return b.String()
}

// TestArgumentsDoNotInflateAllocations checks that commands allocate under 1 MiB when their arguments request much
// more, or much less, data than is stored.
func TestArgumentsDoNotInflateAllocations(t *testing.T) {
	testenv.Sequential(t)
	const huge = " 1000000000000"
	s := newCostStore(t)
	for _, line := range []string{
		"SADD set a b c", "HSET hash f v", "ZADD zset 1 a", "RPUSH list a b c", "XADD stream 1 f v", "GEOADD geo 1 1 a",
		"SADD bigset" + numbered("m%d", 5000), "ZADD bigzset" + numbered("%[1]d m%[1]d", 50_000), "RPUSH biglist" + numbered("%d", 50_000),
		"RPUSH same" + strings.Repeat(" a", 100), "SETRANGE value:a 100000 x", "SETRANGE x 2000 x", "SETRANGE y 2000 y",
	} {
		s.must(line)
	}
	for _, line := range []string{
		"SRANDMEMBER set -500000", "HRANDFIELD hash -500000 WITHVALUES", "ZRANDMEMBER zset -500000 WITHSCORES",
		"SRANDMEMBER set" + huge, "HRANDFIELD hash" + huge, "ZRANDMEMBER zset" + huge,
		"SORT same BY nosort GET value:*", "MGET" + strings.Repeat(" value:a", 100),
		"SORT bigzset BY nosort LIMIT 25000 10", "SORT biglist BY nosort DESC LIMIT 0 10",
		"SUNION" + strings.Repeat(" bigset", 100),
		"LCS x y IDX",
		"SCAN 0 COUNT" + huge, "SSCAN set 0 COUNT" + huge, "LPOS list a COUNT" + huge,
		"ZRANGEBYSCORE zset -inf +inf LIMIT 0" + huge, "GEOSEARCH geo FROMMEMBER a BYRADIUS 1 km COUNT" + huge,
		"XRANGE stream - + COUNT" + huge, "XREAD COUNT" + huge + " STREAMS stream 0",
		"LPOP list" + huge, "SPOP set" + huge, "ZPOPMIN zset" + huge,
	} {
		t.Run(fmt.Sprintf("%.40s", line), func(t *testing.T) {
			allocated, err := s.do(line)
			require.NoError(t, err)
			require.Less(t, allocated, uint64(1<<20))
		})
	}
}

func TestAmplifiedResultsRejected(t *testing.T) {
	s := newCostStore(t)
	s.must("RPUSH same" + strings.Repeat(" a", 2000))
	s.must("SETRANGE value:a 300000 x")
	for range 2000 {
		s.must("XADD stream * f v")
	}
	s.must("XGROUP CREATE stream g 0")
	streams := " STREAMS" + strings.Repeat(" stream", 600) + strings.Repeat(" 0", 600)
	for line, want := range map[string]string{
		"SORT same BY nosort" + strings.Repeat(" GET #", 600): "use LIMIT",
		"SORT same BY nosort GET value:* STORE copy":          "use LIMIT",
		"XREAD" + streams:                "use COUNT",
		"XREADGROUP GROUP g c" + streams: "use COUNT",
	} {
		_, err := s.do(line)
		require.ErrorContains(t, err, want, "%.60s", line)
	}
	s.must("SORT same BY nosort LIMIT 0 10" + strings.Repeat(" GET #", 600))
	s.must("XREAD COUNT 10" + streams)
}

// TestAlgebraOfManySets uses enough sets for the commands to merge them.
func TestAlgebraOfManySets(t *testing.T) {
	s := newCostStore(t)
	s.must("SADD big" + numbered("%d", 1000))
	for i := range 30 {
		s.must(fmt.Sprint("SADD k", i, " ", 2*i, " ", 1000+i))
	}
	others := numbered("k%d", 31) + " k0" // one is missing, and one repeats
	sorted := func(reply string) []string { return slices.Sorted(strings.SplitSeq(reply, "\r\n")) }
	s.must("SADD union" + numbered("%d", 1030))
	require.Equal(t, sorted(s.must("SMEMBERS union")), sorted(s.must("SUNION big"+others)))
	s.must("COPY big rest")
	for i := range 30 {
		s.must(fmt.Sprint("SREM rest ", 2*i))
	}
	want := sorted(s.must("SMEMBERS rest"))
	require.Equal(t, want, sorted(s.must("SDIFF big"+others)))
	require.Equal(t, want, sorted(s.must("ZDIFF 33 big"+others)))
}

func TestPicksStopAtTheReplyLimit(t *testing.T) {
	s := newCostStore(t)
	s.must("HSET hash f v")
	s.out = wire.Writer{Proto: 3, Limit: func() int { return 100_000 }}
	require.Less(t, len(s.must("HRANDFIELD hash -1000000 WITHVALUES")), 200_000)
	require.True(t, s.out.Overflowed())
}

func TestLongRepliesAreComplete(t *testing.T) {
	s := newCostStore(t)
	value := strings.Repeat("v", 1<<20)
	for _, line := range []string{"SET k " + value, "SADD set " + value, "RPUSH list" + strings.Repeat(" "+value, 6)} {
		s.must(line)
	}
	want := "*6\r\n" + strings.Repeat("$1048576\r\n"+value+"\r\n", 6)
	for _, line := range []string{"MGET k k k k k k", "SRANDMEMBER set -6", "LRANGE list 0 -1", "LPOP list 6"} {
		s.out = wire.Writer{Proto: 2, Limit: func() int { return 1 << 30 }}
		require.True(t, want == s.must(line), line)
	}
}

// The op runs under a lock, so it must refuse a long text without reading it.
func TestLongJSONIsMeasuredBeforeTheOp(t *testing.T) {
	s := newCostStore(t)
	text := []byte(strings.Repeat(" ", 100_000) + strings.Repeat("[", 129))
	call := command.Bind(command.JSONSet).NewCall().(command.Keyed)
	require.NoError(t, call.Decode(new(arg.Walker), [][]byte{[]byte("k"), []byte("$"), text}, 0))
	clear(text)

	tx := s.eng.Begin(engine.Plan{AllKeys: true})
	defer tx.Commit()
	require.ErrorIs(t, call.Run(tx, &s.out), engine.ErrTooLong)
}

// TestLongJSONTextsHaveTheSameResults pads the texts, so that they are measured before they are parsed.
func TestLongJSONTextsHaveTheSameResults(t *testing.T) {
	short, long := newCostStore(t), newCostStore(t)
	for _, line := range []string{
		`JSON.SET k $.a 1_`, `JSON.SET k $ 1_ XX`, `JSON.SET k $ {"a":[1],"b":{"c":"s"},"n":1}_`, `JSON.SET k $ 2_ NX`,
		`JSON.SET k $.d [[]]_`, `JSON.SET k $.n.x 1_`, `JSON.SET k $.x.y 1_`, `JSON.SET k $..c "t"_`, `JSON.SET k $[ 1_`,
		`JSON.SET k $ [1,]_`, `JSON.MERGE k $.* {"m":null}_`, `JSON.MERGE k $ {"a":[2],"b":"s","n":1,"d":null}_`,
		`JSON.MSET k $.e 1 new $ {}_ new $.a 2`, `JSON.MSET k $.f 1 new $ }_`, `JSON.ARRAPPEND k $.* 3 [4]_`,
		`JSON.ARRAPPEND k .b 3_`, `JSON.ARRAPPEND none $ 3_`, `JSON.ARRINSERT k $.a 9 0_`, `JSON.ARRINSERT k $.a 0 0_`,
		`JSON.ARRINDEX k $.a [4]_`, `JSON.STRAPPEND k $.* "u"_`, `JSON.NUMINCRBY k $.n 2_`, `JSON.MGET k new $`,
	} {
		_, want := short.do(strings.ReplaceAll(line, "_", ""))
		words := strings.Fields(line)
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "_", strings.Repeat(" ", 100_000))
		}
		_, got := long.doWords(words)
		require.Equal(t, want, got, line)
		require.Equal(t, string(short.out.Buf), string(long.out.Buf), line)
	}
}
