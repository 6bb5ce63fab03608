package main

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/types"
)

// call runs the program.
func call(t *testing.T, in string, args ...string) (out string, err error) {
	t.Helper()
	var b bytes.Buffer
	err = run(t.Context(), args, strings.NewReader(in), &b, new(bytes.Buffer))
	return b.String(), err
}

// must runs the program and returns its output. An error fails the test.
func must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := call(t, "", args...)
	require.NoError(t, err)
	return out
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
			must(t, "convert", lines, other)
			require.ElementsMatch(t, strings.Split(allTypesJSON(), "\n"), strings.Split(must(t, "convert", other, "-"), "\n"))
			require.Empty(t, must(t, "diff", lines, other))
			left, err := filepath.Glob(filepath.Join(filepath.Dir(other), "*.tmp"))
			require.NoError(t, err)
			require.Empty(t, left)

			require.Equal(t, 2, strings.Count(must(t, "convert", "-type", "json", other, "-"), "\n"))
			must(t, "convert", "-match", "*s", "-type", "set", lines, other)
			require.ElementsMatch(t, []string{
				`{"key":"tags","type":"set","value":["a","b"]}`, `{"key":"numbers","type":"set","value":["1","2"]}`, "",
			}, strings.Split(must(t, "convert", other, "-"), "\n"))
		})
	}
}

func TestLoadedJSONIsReadableByHandles(t *testing.T) {
	o := &dump.Options{Console: new(console.Console), Databases: 4}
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
	out, err := call(t, strings.NewReplacer(
		`["b","a","b"]`, `["a","b","b"]`, `"key":"tags","type":"set"`, `"key":"tags","type":"list"`, `"greeting","type":"string","value":"<`, `"new","type":"string","value":"<`,
		`"tries":3`, `"tries":4`, `"value":"42","expires"`, `"value":"42"}`+"\n"+`{"key":"also","type":"string","value":"","expires"`,
	).Replace(allTypesJSON()), "diff", writeTempFile(t, "one", allTypesJSON()), "-")
	require.ErrorIs(t, err, console.ErrDifferent)
	require.ElementsMatch(t, []string{
		`- 0 "greeting"`, `+ 0 "new"`, `+ 0 "also"`, `~ 0 "jobs": another value`, `~ 3 "orders": another value`, `~ 0 "tags": a set, and a list`,
		`~ 0 "n": it expires only in the first, at ` + inAnHour.String(), "",
	}, strings.Split(out, "\n"))
}

func TestSummary(t *testing.T) {
	out := must(t, "summary", "-top", "2", writeTempFile(t, "x", allTypesJSON()+
		`{"key":"biggest","type":"string","value":"`+strings.Repeat("x", 5000)+`"}`))
	for _, want := range []string{`string +5 +\d{4} `, `list +1 `, `set +2 `, `stream +3 `, `ReJSON-RL +2 `, `all +16 `, `for ever +15 `, `an hour +1 `, `"biggest" +0 +string +5\d\d\d\n`} {
		require.Regexp(t, want, out)
	}
	require.Equal(t, 2, strings.Count(out, `"`)/2, "expected the two biggest keys: %s", out)
}

// TestExpired checks that convert omits expired keys.
func TestExpired(t *testing.T) {
	old := writeTempFile(t, "x", `{"key":"k","type":"string","value":"v","expires":"2001-01-01T00:00:00Z"}`)
	require.Empty(t, must(t, "convert", old, "-"))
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
		_, err := call(t, in, "summary", "-")
		require.ErrorContains(t, err, why)
	}
	_, err := call(t, "RSNAP\nx", "summary", "-")
	require.ErrorIs(t, err, persist.ErrCorrupt)
	for _, args := range [][]string{nil, {"convert", "a"}, {"odd", "a", "b"}} {
		_, err := call(t, "", args...)
		require.ErrorIs(t, err, errUsage)
	}
	_, err = call(t, "", "summary", filepath.Join(t.TempDir(), "none"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// TestRealDumps reads RDB files written by real servers. It is skipped if the files are missing.
func TestRealDumps(t *testing.T) {
	dumps := filepath.Join("..", "..", "..", "shared", "rdb")
	if _, err := os.Stat(dumps); err != nil {
		t.Skip("there are no real dumps in ", dumps)
	}
	require.Equal(t, `{"key":"s","type":"set","value":["a","b","c","d"]}`+"\n", must(t, "convert", filepath.Join(dumps, "set_listpack.rdb"), "-"))
	hash := must(t, "convert", filepath.Join(dumps, "hash_with_hfe.rdb"), "-")
	require.Contains(t, hash, `["F1","V1","2057-04-26T03:47:04.661Z"]`)
	require.Contains(t, hash, `["F8","V8"]`)

	for name, part := range map[string]string{
		"redis_50_with_streams.rdb": `"pending":[{"id":"1528199075689-0","consumer":"Dave","given":"2018-06-05T11:46:04.273Z","tries":1}]`,
		"stream_listpacks_1.rdb":    `["1528468399779-0","k","v","k","v"]`,
	} {
		dump, lines := filepath.Join(dumps, name), filepath.Join(t.TempDir(), "lines.jsonl")
		require.Regexp(t, `" +0 +stream `, must(t, "summary", dump))
		require.Contains(t, must(t, "convert", dump, "-"), part)
		must(t, "convert", dump, lines)
		require.Empty(t, must(t, "diff", dump, lines))
	}

	var log bytes.Buffer
	module := filepath.Join(dumps, "redis_40_with_module.rdb")
	require.ErrorIs(t, run(t.Context(), []string{"summary", module}, nil, new(bytes.Buffer), &log), rdb.ErrUnsupported)
	require.NoError(t, run(t.Context(), []string{"summary", "-skip", module}, nil, new(bytes.Buffer), &log))
	require.Contains(t, log.String(), "left out: a value of a module, key ")

	must(t, "convert", filepath.Join(dumps, "expiration.rdb"), filepath.Join(t.TempDir(), "x.rdb"))
	require.NotContains(t, must(t, "convert", filepath.Join(dumps, "expiration.rdb"), "-"), `"expired"`)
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
		require.ErrorContains(t, run(t.Context(), []string{"convert", from, "-"}, nil, new(bytes.Buffer), new(bytes.Buffer)), "CF.ADD")
		var out, log bytes.Buffer
		require.NoError(t, run(t.Context(), []string{"convert", "-skip", from, "-"}, nil, &out, &log))
		require.Equal(t, `{"db":1,"key":"jobs","type":"list","value":["a","b"]}`+"\n", out.String())
		require.Contains(t, log.String(), "left out: CF.ADD, 1 times, at first at offset")
		require.Equal(t, !strings.Contains(from, "old.aof"), strings.Contains(log.String(), "left out: 10 bytes"))
	}
}
