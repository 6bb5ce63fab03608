package traffic

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

const mib = 1 << 20

// A refusal may allocate this many bytes for each byte of its input, plus the buffers that the server pools.
const (
	bytesPerInputByte = 8
	pooledBytes       = 12 * mib
)

// A refusal is an input that exceeds a limit. It is a command, unless it has a call.
type refusal struct {
	name   string
	store  store.Options
	server resp.Options
	setup  []string // commands

	// The input is made by a function, so that the table does not hold all of them.
	input func() string
	call  func(t *testing.T, s *store.Store, input []byte) error
	want  string // a part of the error

	// extra is for limits that show only while the work is done, such as a script's memory.
	extra int64
}

// repeat returns an input that has n times unit in place of each "...".
func repeat(pattern, unit string, n int) func() string {
	return func() string { return strings.ReplaceAll(pattern, "...", strings.Repeat(unit, n)) }
}

func text(s string) func() string { return func() string { return s } }

func eval(source string) func() string {
	return text("EVAL " + strings.ReplaceAll(source, " ", "\t") + " 0")
}

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// nested takes 1,040 bytes as a value, so that a document has room for 516,000.
const nested = "[[[[[[[[[[]]]]]]]]]],"

var (
	evicting = store.Options{MaxMemory: 8 * mib, Eviction: store.AllKeysLRU}
	scripts  = store.Options{MaxScriptMemory: 8 * mib}

	largeString = "SETRANGE k 1000000 x"
	largeMember = strings.Repeat("m", 100_000)
	deepArray   = "JSON.SET k $ " + strings.Repeat("[", 120) + strings.Repeat("]", 120)
	deepPath    = "$" + strings.Repeat("[0]", 119)
)

var clientRefusals = []refusal{
	{name: "argument", server: resp.Options{MaxBulk: mib},
		input: repeat("SET k ...", "v", 20*mib), want: "invalid bulk length"},
	{name: "query", server: resp.Options{MaxQuery: mib}, input: repeat("SET k ...", "v", 20*mib), want: "EOF"},
	{name: "watched keys", server: resp.Options{MaxClientState: mib},
		input: text("WATCH" + numbered(" key:%030d", 100_000)), want: "client-state-limit"},
	{name: "subscriptions", server: resp.Options{MaxClientState: mib},
		input: text("SUBSCRIBE" + numbered(" key:%030d", 100_000)), want: "client-state-limit"},

	{name: "reply of MGET", setup: []string{largeString}, input: repeat("MGET...", " k", 1100), want: "reply-size-limit"},
	{name: "reply of HMGET", setup: []string{"HSET k f " + largeMember}, input: repeat("HMGET k...", " f", 11_000),
		want: "reply-size-limit"},
	{name: "reply of SORT", setup: []string{largeString, "RPUSH list" + strings.Repeat(" k", 1100)},
		input: text("SORT list BY nosort GET *"), want: "reply-size-limit"},
	{name: "reply of SRANDMEMBER", setup: []string{"SADD k " + largeMember[:1000]}, input: text("SRANDMEMBER k -16000000"),
		want: "reply-size-limit"},
	{name: "reply of ZRANDMEMBER", setup: []string{"ZADD k 1 " + largeMember},
		input: text("ZRANDMEMBER k -16000000 WITHSCORES"),
		want:  "reply-size-limit"},
	{name: "reply of LRANGE", server: resp.Options{MaxReply: 30 * mib},
		setup: []string{"RPUSH k" + strings.Repeat(" "+largeMember, 320)}, input: text("LRANGE k 0 -1"), want: "reply-size-limit"},
	{name: "reply of a script", input: eval("local s, t = ('x'):rep(1e6), {} for i = 1, 1100 do t[i] = s end return t"),
		want: "not enough memory"},

	{name: "picks", setup: []string{"SADD k a"}, input: text("SRANDMEMBER k -20000000"), want: "16777216"},
	{name: "SORT with many patterns", setup: []string{"RPUSH k" + strings.Repeat(" a", 2000)},
		input: repeat("SORT k BY nosort...", " GET #", 600), want: "use LIMIT"},
	{name: "SORT with STORE", setup: []string{largeString, "RPUSH list" + strings.Repeat(" k", 600)},
		input: text("SORT list BY nosort GET * STORE copy"), want: "use LIMIT"},
	{name: "XREAD with a repeated stream", setup: strings.Split(strings.Repeat(",XADD k * f v", 2000)[1:], ","),
		input: text("XREAD STREAMS" + strings.Repeat(" k", 600) + strings.Repeat(" 0", 600)), want: "use COUNT"},
	{name: "LCS", setup: []string{largeString}, input: text("LCS k k"), want: "LCS"},
	{name: "SETRANGE", input: text("SETRANGE k 536870912 x"), want: "maximum allowed size"},
	{name: "SETRANGE above MaxMemory", store: evicting, input: text("SETRANGE k 500000000 x"), want: "OOM"},
	{name: "SETBIT above MaxMemory", store: evicting, input: text("SETBIT k 4000000000 1"), want: "OOM"},
	{name: "BITFIELD above MaxMemory", store: evicting, input: text("BITFIELD k SET u8 4000000000 1"), want: "OOM"},
	{name: "filter", input: text("BF.RESERVE k 0.0000001 1000000000"), want: "Insufficient memory"},
	{name: "filter above MaxMemory", store: evicting, input: text("BF.RESERVE k 0.01 100000000"), want: "OOM"},
}

var scriptRefusals = []refusal{
	{name: "tokens", input: repeat("EVAL ... 0", "a=1;", 300_000), want: "more than 1000000 tokens"},
	{name: "nesting", input: repeat("EVAL a=... 0", "(", 900_000), want: "too many syntax levels"},
	{name: "call depth", input: eval("local function f() return 1 + f() end return f()"), want: "stack overflow"},
	{name: "string", input: eval("return ('x'):rep(6e8)"), want: "too large"},
	{name: "concatenation",
		input: eval("local s, t = ('x'):rep(1e6), {} for i = 1, 600 do t[i] = s end return table.concat(t)"),
		want:  "too large"},
	{name: "pattern", input: eval("return ('x'):rep(6e4):find(('x?'):rep(6e4))"), want: "too complex"},
	{name: "coroutines",
		input: eval("local t = {} for i = 1, 1e6 do t[i] = coroutine.wrap(function() coroutine.yield() end) t[i]() end"),
		want:  "coroutines", extra: 16 * mib},
	{name: "memory", store: scripts, input: eval("local t = {} for i = 1, 1e9 do t[i] = i end"), want: "not enough memory"},
	{name: "reply of redis.call", setup: []string{largeString},
		input: repeat("EVAL redis.call('MGET',unpack(KEYS)) 1100...", " k", 1100), want: "script-memory-limit"},
}

var jsonRefusals = []refusal{
	{name: "JSON.SET", input: repeat("JSON.SET k $ [...0]", nested, 520_000), want: "512 MiB"},
	{name: "JSON.SET of many matches", setup: []string{"JSON.SET k $ [0,0,0,0,0,0]"},
		input: repeat("JSON.SET k $[*] [...0]", nested, 100_000), want: "512 MiB"},
	{name: "JSON.SET above MaxMemory", store: evicting, input: repeat("JSON.SET k $ [...0]", nested, 100_000), want: "OOM"},
	{name: "JSON.SET of a member above MaxMemory", store: evicting, setup: []string{"JSON.SET k $ {}"},
		input: repeat("JSON.SET k $.a [...0]", nested, 100_000), want: "OOM"},
	{name: "JSON.SET with a deep end",
		input: repeat("JSON.SET k $ [..."+strings.Repeat("[", 128), nested, 100_000), want: "recursion limit"},
	{name: "JSON.SET at a deep path", setup: []string{deepArray},
		input: repeat("JSON.SET k "+deepPath+" [...0]", nested, 100_000), want: "recursion limit"},
	{name: "JSON.MERGE", input: repeat("JSON.MERGE k $ [...0]", nested, 520_000), want: "512 MiB"},
	{name: "JSON.MSET",
		input: text("JSON.MSET a $ [" + strings.Repeat(nested, 100_000) + "0] b $ " + strings.Repeat("[", 129)), want: "recursion limit"},
	{name: "JSON.MSET above MaxMemory", store: evicting,
		input: repeat("JSON.MSET a $ 1 b $ [...0]", nested, 100_000), want: "OOM"},
	{name: "JSON.ARRAPPEND", setup: []string{"JSON.SET k $ []"},
		input: repeat("JSON.ARRAPPEND k $ [...0] [...0]", nested, 260_000), want: "512 MiB"},
	{name: "JSON.ARRINSERT above MaxMemory", store: evicting, setup: []string{"JSON.SET k $ []"},
		input: repeat("JSON.ARRINSERT k $ 0 [...0]", nested, 100_000), want: "OOM"},
	{name: "JSON.ARRINSERT at a deep path", setup: []string{deepArray},
		input: repeat("JSON.ARRINSERT k "+deepPath+" 0 [...0]", nested, 100_000), want: "recursion limit"},
	{name: "JSON.ARRINDEX", input: repeat("JSON.ARRINDEX k $ [...0]", nested, 520_000), want: "512 MiB"},
	{name: "JSON.STRAPPEND to many matches", setup: []string{`JSON.SET k $ [` + strings.Repeat(`"a",`, 600) + `""]`},
		input: repeat(`JSON.STRAPPEND k $[*] "..."`, "x", mib), want: "512 MiB"},
	{name: "JSON.ARRAPPEND to many matches", setup: []string{`JSON.SET k $ [` + strings.Repeat(`[],`, 20_000) + `[]]`},
		input: repeat(`JSON.ARRAPPEND k $[*]...`, " 0", 2000), want: "512 MiB"},
	{name: "JSON.MERGE into many matches", setup: []string{`JSON.SET k $ [` + strings.Repeat(`{},`, 10_000) + `{}]`},
		input: text(`JSON.MERGE k $[*] {` + numbered(`"%d":0,`, 1000) + `"":0}`), want: "512 MiB"},
	{name: "size of the matches", setup: []string{`JSON.SET k $ ["` + largeMember + `"]`},
		input: repeat("JSON.GET k $[...0]", "0,", 11_000), want: "work limit"},
	{name: "JSON.GET with white space", setup: []string{deepArray},
		input: repeat("JSON.GET k INDENT ...", "\t", 100_000), want: "size limit"},
	{name: "JSON.MGET", setup: []string{`JSON.SET k $ "` + largeMember + `"`},
		input: repeat("JSON.MGET... $", " k", 11_000), want: "size limit"},
	{name: "long path", setup: []string{deepArray}, input: repeat("JSON.GET k $...", "[0]", mib), want: "at most 1 MiB"},
	{name: "nested path", setup: []string{deepArray}, input: repeat("JSON.GET k $[?...", "(", 500_000), want: "at most 64"},
	{name: "work of a path", setup: []string{deepArray},
		input: repeat("JSON.GET k $...", "..*", 10), want: "work limit", extra: 16 * mib},
	{name: "work of a write's path", setup: []string{deepArray},
		input: repeat("JSON.DEL k $...", "..*", 10), want: "work limit", extra: 16 * mib},
}

var byValue = table.NewIndex("value", func(b []byte) []byte { return b })

var callRefusals = []refusal{
	{name: "Document.Set", input: repeat("[...0]", nested, 520_000), want: "512 MiB",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			return types.NewDocument[json.RawMessage](s, "k").Set(t.Context(), input)
		}},
	{name: "Document.Merge above MaxMemory", store: evicting, input: repeat("[...0]", nested, 100_000), want: "memory limit",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			return types.NewDocument[json.RawMessage](s, "k").Merge(t.Context(), input)
		}},
	{name: "Document.Append", setup: []string{"JSON.SET k $ []"}, input: repeat("[...0]", "[],", 5_200_000), want: "512 MiB",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			_, err := types.NewDocument[json.RawMessage](s, "k").Append(t.Context(), input)
			return err
		}},
	{name: "Document.Append above MaxMemory", store: evicting, setup: []string{"JSON.SET k $ []"},
		input: repeat("[...0]", nested, 100_000), want: "memory limit",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			_, err := types.NewDocument[json.RawMessage](s, "k").Append(t.Context(), input)
			return err
		}},
	{name: "SampleRepeating", setup: []string{"SADD k a"}, input: text(""), want: "must not exceed 16,777,216",
		call: func(t *testing.T, s *store.Store, _ []byte) error {
			_, err := types.NewSet[string](s, "k").SampleRepeating(t.Context(), 20_000_000)
			require.ErrorIs(t, err, store.ErrCount)
			return err
		}},
	{name: "value above MaxMemory", store: evicting, input: repeat("...", "v", 20*mib), want: "memory limit",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			return types.NewString[[]byte](s, "k").Set(t.Context(), input)
		}},
	{name: "key of a table", input: repeat("...", "\x00", 10*mib), want: "64 KiB",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			records, err := table.Open[[]byte, int](t.Context(), s, "t")
			require.NoError(t, err)
			return records.Set(t.Context(), input, 0)
		}},
	{name: "index value", input: repeat("...", "\x00", 10*mib), want: "64 KiB",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			records, err := table.Open[int, []byte](t.Context(), s, "t", byValue)
			require.NoError(t, err)
			return records.Set(t.Context(), 1, input)
		}},
	{name: "index entries", input: repeat("...", "k", 60_000), want: "64 MiB",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			records, err := table.Open[[]byte, int](t.Context(), s, "t", table.NewMultiIndex("numbers", func(n int) []int {
				numbers := make([]int, n)
				for i := range numbers {
					numbers[i] = i
				}
				return numbers
			}))
			require.NoError(t, err)
			return records.Set(t.Context(), input, 20_000)
		}},
	{name: "record", input: repeat("...", "v", 257*mib), want: "256 MiB",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			records, err := table.Open[int, []byte](t.Context(), s, "t")
			require.NoError(t, err)
			return records.Set(t.Context(), 1, input)
		}},
	{name: "record above MaxMemory", store: evicting, input: repeat("...", "v", 20*mib), want: "memory",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			records, err := table.Open[int, []byte](t.Context(), s, "t")
			require.NoError(t, err)
			return records.Set(t.Context(), 1, input)
		}},
	{name: "job", store: scripts, input: repeat("...", "v", 20*mib), want: "memory limit",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			_, err := queue.New[[]byte](s, "q", queue.Options{}).Add(t.Context(), input)
			return err
		}},
	{name: "headers of a job", input: repeat("...", "&", 10*mib), want: "the limit is 16384",
		call: func(t *testing.T, s *store.Store, input []byte) error {
			o := queue.JobOptions{Headers: map[string]string{"h": string(input)}}
			_, err := queue.New[int](s, "q", queue.Options{}).AddWith(t.Context(), 1, o)
			return err
		}},
}

func TestRefusalsAreCheap(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for group, refusals := range map[string][]refusal{
		"clients": clientRefusals, "scripts": scriptRefusals, "JSON": jsonRefusals, "calls": callRefusals,
	} {
		for _, r := range refusals {
			t.Run(group+"/"+r.name, r.test)
		}
	}
}

func (r refusal) test(t *testing.T) {
	s := store.New(r.store)
	defer func() { require.NoError(t, s.Close()) }()
	server := resp.NewServer(s, r.server)
	defer func() { require.NoError(t, server.Close()) }()
	for _, line := range r.setup {
		require.NoError(t, send(t, server, encodeLine(line)))
	}

	var input []byte
	run := func() error { return r.call(t, s, input) }
	if r.call != nil {
		input = []byte(r.input())
	} else {
		input = encodeLine(r.input())
		run = func() error { return send(t, server, input) }
	}
	var err error
	allocated := testenv.Allocated(func() { err = run() })
	t.Logf("%d KiB allocated for %d KiB of input: %.200v", allocated>>10, len(input)>>10, err)
	require.ErrorContains(t, err, r.want)
	require.Less(t, allocated, bytesPerInputByte*int64(len(input))+pooledBytes+r.extra)
}

// encodeLine returns the request for a command whose arguments are separated by spaces.
func encodeLine(line string) []byte { return encode(strings.Split(line, " ")) }

// send sends a request on a new connection, and returns the error that it gets. It reads only one line of the reply.
func send(t *testing.T, server *resp.Server, request []byte) error {
	conn, err := server.Dial(t.Context(), "", "")
	require.NoError(t, err)
	require.NoError(t, conn.SetDeadline(time.Now().Add(testenv.HangTimeout)))
	written := make(chan struct{})
	go func() {
		defer close(written)
		_, _ = conn.Write(request) // the server may disconnect before the end
	}()

	line, err := bufio.NewReader(conn).ReadString('\n')
	require.NoError(t, conn.Close())
	<-written
	if text, isError := strings.CutPrefix(line, "-"); isError {
		return errors.New(strings.TrimSpace(text))
	}
	return err
}
