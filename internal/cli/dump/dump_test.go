package dump

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/types"
)

// A result holds the output of a command.
type result struct {
	out string
	log string
}

// run calls command with the options o, and with stdin as its standard input.
func run(o Options, stdin string, command func(*Options) error) (result, error) {
	var out, log strings.Builder
	o.Console = &console.Console{In: strings.NewReader(stdin), Out: &out, Err: &log}
	if err := o.Check(); err != nil {
		return result{}, err
	}
	err := command(&o)
	return result{out.String(), log.String()}, err
}

// pipe converts input from standard input to JSON lines on standard output.
func pipe(t *testing.T, input string) (result, error) {
	return run(Options{}, input, func(o *Options) error { return o.Convert(t.Context(), "-", "-") })
}

// convert converts the file from to the file to. An error fails the test.
func convert(t *testing.T, o Options, from, to string) result {
	t.Helper()
	got, err := run(o, "", func(o *Options) error { return o.Convert(t.Context(), from, to) })
	require.NoError(t, err)
	return got
}

// summarize returns the summary of the named file.
func summarize(t *testing.T, o Options, name string) (result, error) {
	return run(o, "", func(o *Options) error { return o.Summary(t.Context(), name) })
}

// requireSameData checks that Diff finds no difference between two files.
func requireSameData(t *testing.T, first, second string) {
	t.Helper()
	got, err := run(Options{}, "", func(o *Options) error { return o.Diff(t.Context(), first, second) })
	require.NoError(t, err, got.out)
	require.Empty(t, got.out)
}

// inAnHour is the expiration time of the test keys.
var inAnHour = time.Now().Add(time.Hour).Truncate(time.Millisecond).UTC()

// allTypesJSON returns JSON lines that cover every data type and every feature of the format.
func allTypesJSON() string {
	at := inAnHour.Format(time.RFC3339Nano)
	return `{"key":"greeting","type":"string","value":"<hello>"}
{"key":"n","type":"string","value":"42","expires":"` + at + `"}
{"key":{"base64":"AP8="},"type":"string","value":{"base64":"/w=="}}
{"key":"jobs","type":"list","value":["b","a","b"]}
{"key":"tags","type":"set","value":["a","b"]}
{"key":"numbers","type":"set","value":["1","2"]}
{"key":"scores","type":"zset","value":[["low","-Inf"],["ada","0.1"],["grace","85"],["top","+Inf"]]}
{"key":"user","type":"hash","value":[["age","36"],["token","x","` + at + `"]]}
{"key":"document","type":"ReJSON-RL","value":{"z":[1.0,1,null,"<é>"],"a":{"base64":"x"}}}
{"key":"null","type":"ReJSON-RL","value":null}
{"key":"seen","type":"MBbloom--","value":{"dump":"B4EwFuWiib74BAICAgECDQICAgIE/Knx0k1iUD8CCgTNIU8oU8EsQAJAQAIABQgFwAMUcAVQHgICAAkAlMF76Bij4lE="}}
{"db":3,"key":"greeting","type":"string","value":"elsewhere"}
` + streams
}

// streams holds streams that have been read or trimmed, and a last one that never had an entry.
const streams = `{"db":3,"key":"orders","type":"stream","value":{"entries":[["1-0","item","tea","item",{"base64":"/w=="}],["1-1","b","","a","2"]],"last":"5-0","added":4,"deleted":"4-0",` +
	`"groups":[{"name":"packers","last":"1-1","read":2,"consumers":["ada","bob"],"pending":[{"id":"1-1","consumer":"bob","given":"2026-11-29T12:00:00.001Z","tries":3}]},{"name":{"base64":"/w=="},"last":"1-0"}]}}
{"key":"over","type":"stream","value":{"entries":[],"last":"7-0","added":1,"deleted":"7-0"}}
{"key":"quiet","type":"stream","value":{"entries":[],"last":"0-0","deleted":"0-0","groups":[{"name":"g","last":"0-0","read":0}]}}
`

// writeTempFile writes content to a file in a temporary directory and returns its path.
func writeTempFile(t *testing.T, name, content string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

// TestConvertRoundTrip converts JSON lines to each file format and back.
func TestConvertRoundTrip(t *testing.T) {
	lines := writeTempFile(t, "lines.jsonl", allTypesJSON())
	for _, kind := range []string{"jsonl", "rdb", "backup"} {
		t.Run(kind, func(t *testing.T) {
			other := filepath.Join(t.TempDir(), "other."+kind)
			convert(t, Options{}, lines, other)
			require.ElementsMatch(t, strings.Split(allTypesJSON(), "\n"), strings.Split(convert(t, Options{}, other, "-").out, "\n"))
			requireSameData(t, lines, other)
			left, err := filepath.Glob(filepath.Join(filepath.Dir(other), "*.tmp"))
			require.NoError(t, err)
			require.Empty(t, left)

			require.Equal(t, 2, strings.Count(convert(t, Options{Type: "json"}, other, "-").out, "\n"))
			convert(t, Options{Match: "*s", Type: "set"}, lines, other)
			require.ElementsMatch(t, []string{
				`{"key":"tags","type":"set","value":["a","b"]}`, `{"key":"numbers","type":"set","value":["1","2"]}`, "",
			}, strings.Split(convert(t, Options{}, other, "-").out, "\n"))
		})
	}
}

func TestLoadedJSONIsReadableByHandles(t *testing.T) {
	o := &Options{Console: new(console.Console), Databases: 4}
	s, err := o.Load(t.Context(), writeTempFile(t, "x", allTypesJSON()))
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	v, _, err := types.NewString[string](s, "\x00\xff").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, "\xff", v)
	z, err := types.NewZSet[string](s, "scores").Range(t.Context(), types.ByRank(0, -1))
	require.NoError(t, err)
	require.Equal(t, []types.Scored[string]{{Member: "low", Score: math.Inf(-1)}, {Member: "ada", Score: 0.1}, {Member: "grace", Score: 85}, {Member: "top", Score: math.Inf(1)}}, z)
	due, err := types.NewHash[string, string](s, "user").FieldExpireTimes(t.Context(), "age", "token")
	require.NoError(t, err)
	require.False(t, due[0].OK)
	require.True(t, due[1].V.Equal(inAnHour))
	v, _, err = types.NewString[string](s.Select(3), "greeting").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, "elsewhere", v)
}

// TestDiff checks that diff reports every kind of difference.
func TestDiff(t *testing.T) {
	first := writeTempFile(t, "first", allTypesJSON())
	second := strings.NewReplacer(
		`["b","a","b"]`, `["a","b","b"]`,
		`"key":"tags","type":"set"`, `"key":"tags","type":"list"`,
		`"greeting","type":"string","value":"<`, `"new","type":"string","value":"<`,
		`"tries":3`, `"tries":4`,
		`"value":"42","expires"`, `"value":"42"}`+"\n"+`{"key":"also","type":"string","value":"","expires"`,
	).Replace(allTypesJSON())
	got, err := run(Options{}, second, func(o *Options) error { return o.Diff(t.Context(), first, "-") })
	require.ErrorIs(t, err, console.ErrDifferent)
	require.ElementsMatch(t, []string{
		`- 0 "greeting"`, `+ 0 "new"`, `+ 0 "also"`, `~ 0 "jobs": another value`, `~ 3 "orders": another value`, `~ 0 "tags": a set, and a list`,
		`~ 0 "n": it expires only in the first, at ` + inAnHour.String(), "",
	}, strings.Split(got.out, "\n"))
}

func TestSummary(t *testing.T) {
	biggest := `{"key":"biggest","type":"string","value":"` + strings.Repeat("x", 5000) + `"}`
	got, err := summarize(t, Options{Top: 2}, writeTempFile(t, "x", allTypesJSON()+biggest))
	require.NoError(t, err)
	for _, want := range []string{`string +5 +\d{4} `, `list +1 `, `set +2 `, `stream +3 `, `ReJSON-RL +2 `, `all +16 `, `for ever +15 `, `an hour +1 `, `"biggest" +0 +string +5\d\d\d\n`} {
		require.Regexp(t, want, got.out)
	}
	require.Equal(t, 2, strings.Count(got.out, `"`)/2, "expected the two biggest keys: %s", got.out)
}

func TestInvalidInputIsRejected(t *testing.T) {
	for in, why := range map[string]string{
		"hello": "unknown file format",
		"REDIS0099\x63\xff" + strings.Repeat("\x00", 8): "later version",
		"REDIS0009\xfe":            "unexpected end of file",
		`{"key":"k","type":"odd"}`: `line 1, key "k": unknown type "odd"`,
		`{"key":"k","typo":1}`:     `key "k": typo: unknown`,
		`{"key":"k","db":16384}`:   "the input uses database 16384",
		strings.Repeat(`{"key":"k","type":"list","value":["a"]}`+"\n", 2): `line 2, key "k": duplicate key`,
	} {
		_, err := pipe(t, in)
		require.ErrorContains(t, err, why)
	}
	_, err := pipe(t, "RSNAP\nx")
	require.ErrorIs(t, err, persist.ErrCorrupt)
}

// TestRealDumps reads RDB files written by real servers. It is skipped if the files are missing.
func TestRealDumps(t *testing.T) {
	dumps := filepath.Join("..", "..", "..", "..", "shared", "rdb")
	if _, err := os.Stat(dumps); err != nil {
		t.Skip("there are no real dumps in ", dumps)
	}
	require.Equal(t, `{"key":"s","type":"set","value":["a","b","c","d"]}`+"\n", convert(t, Options{}, filepath.Join(dumps, "set_listpack.rdb"), "-").out)
	hash := convert(t, Options{}, filepath.Join(dumps, "hash_with_hfe.rdb"), "-").out
	require.Contains(t, hash, `["F1","V1","2057-04-26T03:47:04.661Z"]`)
	require.Contains(t, hash, `["F8","V8"]`)

	for name, part := range map[string]string{
		"redis_50_with_streams.rdb": `"pending":[{"id":"1528199075689-0","consumer":"Dave","given":"2018-06-05T11:46:04.273Z","tries":1}]`,
		"stream_listpacks_1.rdb":    `["1528468399779-0","k","v","k","v"]`,
	} {
		dump, lines := filepath.Join(dumps, name), filepath.Join(t.TempDir(), "lines.jsonl")
		summary, err := summarize(t, Options{Top: 10}, dump)
		require.NoError(t, err)
		require.Regexp(t, `" +0 +stream `, summary.out)
		require.Contains(t, convert(t, Options{}, dump, "-").out, part)
		convert(t, Options{}, dump, lines)
		requireSameData(t, dump, lines)
	}

	module := filepath.Join(dumps, "redis_40_with_module.rdb")
	_, err := summarize(t, Options{}, module)
	require.ErrorIs(t, err, rdb.ErrUnsupported)
	require.Contains(t, convert(t, Options{Skip: true}, module, "-").log, "left out: a value of a module, key ")

	convert(t, Options{}, filepath.Join(dumps, "expiration.rdb"), filepath.Join(t.TempDir(), "x.rdb"))
	require.NotContains(t, convert(t, Options{}, filepath.Join(dumps, "expiration.rdb"), "-").out, `"expired"`)
}

// TestAppendOnlyData reads a Redis 7 append-only directory and the single AOF file of older versions.
func TestAppendOnlyData(t *testing.T) {
	words := func(words ...string) string {
		b := fmt.Sprintf("*%d\r\n", len(words))
		for _, w := range words {
			b += fmt.Sprintf("$%d\r\n%s\r\n", len(w), w)
		}
		return b
	}
	commands := words("SELECT", "1") + words("RPUSH", "jobs", "a", "b") + words("CF.ADD", "s", "1-1", "f", "v")
	dir := t.TempDir()
	for name, content := range map[string]string{
		"appendonly.aof.manifest":   "file appendonly.aof.1.incr.aof seq 1 type i\n",
		"appendonly.aof.1.incr.aof": commands + "*2\r\n$3\r\nDE",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	preamble := "REDIS0009\xfa\x0caof-preamble\xc0\x01\xff" + strings.Repeat("\x00", 8)
	for _, from := range []string{
		dir, filepath.Join(dir, "appendonly.aof.manifest"),
		writeTempFile(t, "old.aof", commands), writeTempFile(t, "appendonly.aof.old.aof.bak", commands), writeTempFile(t, "mixed.old.aof.bak", preamble+commands),
	} {
		_, err := summarize(t, Options{}, from)
		require.ErrorContains(t, err, "CF.ADD")
		got := convert(t, Options{Skip: true}, from, "-")
		require.Equal(t, `{"db":1,"key":"jobs","type":"list","value":["a","b"]}`+"\n", got.out)
		require.Contains(t, got.log, "left out: CF.ADD, 1 times, at first at offset")
		require.Equal(t, !strings.Contains(from, "old.aof"), strings.Contains(got.log, "left out: 10 bytes"))
	}
}
