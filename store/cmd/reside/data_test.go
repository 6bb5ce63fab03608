//go:build unix

package main

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/test/oracle"
)

func TestConvertSummaryDiff(t *testing.T) {
	sh := newShell(t)
	sh.writeRedisData(".")
	from := "dump.rdb"
	for _, to := range []string{"a.jsonl.gz", "a.backup.zst", "a.json", "a.rdb.zst"} {
		require.Empty(t, sh.ok("convert "+from+" "+to))
		from = to
	}
	require.Empty(t, sh.ok("diff dump.rdb a.rdb.zst"))
	out, _ := sh.exits(exitNo, "diff a.json appendonlydir --type string")
	require.Equal(t, "+ 0 \"late\"\n", out)
	require.Regexp(t, `(?s)string +3 .* all +8 .*longer +1 .*biggest[^"]*"x"[^"]*$`, sh.ok("summary a.rdb.zst --top 1"))

	sh.stdin = sh.read("a.rdb.zst")
	sh.ok("convert - piped.rdb")
	sh.ok("diff dump.rdb piped.rdb --databases 16")
	before := sh.files(".")
	sh.stdin = sh.stdin[:len(sh.stdin)-2]
	sh.requireOutput(exitFailure, "convert - a.json", "cannot decompress")
	require.Equal(t, before, sh.files("."))
}

// TestRDBVersion checks that a stream with a consumer can be written in a format that older servers load, and
// that omitting functions causes a warning.
func TestRDBVersion(t *testing.T) {
	sh := newShell(t)
	sh.write("queue.aof", commands("XADD q 1-1 f v", "XGROUP CREATE q g 0", "XGROUP CREATECONSUMER q g worker"))
	for _, command := range []string{"convert queue.aof", "merge queue.aof -o"} {
		sh.ok(command + " old.rdb --rdb-version 10")
		redis := sh.dial(oracle.StartRedis(t, "--dir", sh.path("."), "--dbfilename", "old.rdb"))
		require.Contains(t, redis.do("XINFO CONSUMERS q g"), "worker")
		require.True(t, strings.HasPrefix(sh.read("old.rdb"), "REDIS0010"))
	}
	library := `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() return 1 end)"`
	sh.serveFilled().do(library)
	for _, output := range []string{"old.rdb --rdb-version 9", "keys.jsonl"} {
		_, warning := sh.exits(0, "convert data "+output)
		require.Contains(t, warning, "left out: 1 function libraries")
	}

	before := sh.files(".")
	sh.requireOutput(exitUsage, "convert queue.aof new.rdb --rdb-version 7", "between 9 and 14")
	sh.requireOutput(exitUsage, "convert queue.aof new.json --rdb-version 10", "only to RDB")
	require.Equal(t, before, sh.files("."))
}

func TestCompressedAOF(t *testing.T) {
	sh := newShell(t)
	require.NoError(t, file.Save(sh.path("old.gz"), nil, func(w io.Writer) error {
		_, err := io.WriteString(w, commands("SELECT 20", "SET k v", "ODD")+"*1")
		return err
	}))
	require.Equal(t, "v\n", sh.ok("get old.gz k --db 20 --skip"))
	sh.requireOutput(exitNo, "check old.gz", "unfinished")
	sh.requireOutput(exitUsage, "fix old.gz", "uncompressed file")
}

func TestJSONIsReadExactly(t *testing.T) {
	sh := newShell(t)
	sh.stdin = "\ufeff [\r\n" + `{"key":"k","type":"string","value":"\ud83d\ude00 \\ud800 \":{"}` + "\r\n]"
	require.Equal(t, `😀 \ud800 ":{`+"\n", sh.ok("get - k"))
	for text, why := range map[string]string{
		strings.TrimSuffix(sh.stdin, "]"): "line 3: unexpected EOF", `{"key":"\ude00"}`: "surrogate",
		`{"key":"a","K\u0065y":"b"}`: "duplicate", "{\n\n\"key\" 1}": "line 3", "[}": "line 1",
		strings.TrimSuffix(sh.stdin, "]") + ",\n{\n\"key\" 1\n}]": "line 5", "\n\n\n{1\n\n\n}": "line 4",
	} {
		sh.stdin = text
		sh.requireOutput(exitFailure, "keys -", why)
	}
}

func TestMerge(t *testing.T) {
	sh := newShell(t)
	library := `FUNCTION LOAD REPLACE "#!lua name=lib\nredis.register_function('f', function() return %d end)"`
	s := sh.serveFilled()
	s.do(fmt.Sprintf(library, 1), "HPEXPIREAT h 4102444800000 FIELDS 1 f")
	sh.ok("convert data one.rdb")
	sh.write("two.jsonl", `{"key":"s","type":"string","value":"hello"} {"db":30,"key":"k","type":"string","value":"v"}`)
	require.Empty(t, sh.ok("merge one.rdb two.jsonl -o all.rdb.gz"))
	out, _ := sh.exits(exitNo, "diff data all.rdb.gz")
	require.Equal(t, "+ 30 \"k\"\n", out)

	s.do(fmt.Sprintf(library, 2), "SET s other")
	out, _ = sh.exits(exitNo, "merge one.rdb data -o none.rdb")
	require.Equal(t, "conflict in data: the library \"lib\" has other code\nconflict in data: ~ 0 \"s\": another value\n", out)
	require.NoFileExists(t, sh.path("none.rdb"))
	require.NotContains(t, sh.ok("merge one.rdb data -o - --on-conflict last"), "conflict")
	for rule, want := range map[string]string{"first": `"hello":1`, "last": `"other":2`} {
		sh.requireOutput(0, "merge one.rdb data -o dump.rdb --on-conflict "+rule, "conflict")
		merged := sh.serve(`--save ""`)
		require.Equal(t, want, merged.do("GET s")+merged.do("FCALL f 0"))
	}
}

func TestMergeTakesQueueFromOneInput(t *testing.T) {
	sh := newShell(t)
	sh.write("one.jsonl", `{"key":"queue:{q}:ready","type":"list","value":["one"]}`)
	sh.write("two.jsonl", `{"key":"queue:{q}:ready","type":"list","value":["one"]}
		{"key":"queue:{q}:running","type":"hash","value":[["lease","two"]]}`)
	out, _ := sh.exits(exitNo, "merge one.jsonl two.jsonl -o all.rdb")
	require.Contains(t, out, "its table or queue has other keys")
	for rule, input := range map[string]string{"first": "one.jsonl", "last": "two.jsonl"} {
		sh.ok("merge one.jsonl two.jsonl -o all.rdb --on-conflict " + rule)
		sh.ok("diff all.rdb " + input)
	}

	_, warning := sh.exits(0, "convert two.jsonl part.rdb --type hash")
	require.Contains(t, warning, "without the other keys of its table or queue")
	_, warning = sh.exits(0, "convert two.jsonl whole.rdb --match queue:*")
	require.Empty(t, warning)
}

// TestAOFWithPreambleUnderAnyName checks that commands after RDB data are read, although neither the file's name nor
// its header says that it is an AOF.
func TestAOFWithPreambleUnderAnyName(t *testing.T) {
	sh := newShell(t)
	const dump = "REDIS0009\xfe\x00\x00\x01a\x01b\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	for name, rest := range map[string]string{"old.bak": "", "old.gz": "#TS:1700000000\r\n"} {
		require.NoError(t, file.Save(sh.path(name), nil, func(w io.Writer) error {
			_, err := io.WriteString(w, dump+rest+commands("SET k v"))
			return err
		}))
		require.Equal(t, "a\nk\n", sh.ok("keys "+name))
	}
	sh.write("junk.rdb", dump+"junk")
	sh.requireOutput(exitFailure, "keys junk.rdb", "unexpected data after the end")
}

func TestDirectoryWithoutData(t *testing.T) {
	sh := newShell(t)
	sh.write("notes/todo.txt", "milk")
	sh.write("redis/dump.rdb", "REDIS0003\xff")
	sh.write("redis/appendonlydir/appendonly.aof.manifest", "")
	for _, command := range []string{"keys", "summary", "check", "fix"} {
		sh.requireOutput(exitFailure, command+" notes", "notes: the directory has neither a Reside store nor")
		sh.requireOutput(exitFailure, command+" redis", "did you mean redis/appendonlydir or redis/dump.rdb?")
	}
}

func TestGetDecodesMessagePack(t *testing.T) {
	sh := newShell(t)
	const user = `"\x82\xa4Name\xa3Ada\xa4Tags\x81\x07\xc3"`
	sh.write("a.aof", commands("SET s "+user, `RPUSH l `+user+` "\x82\xa4cut" "\xff" text`,
		"HSET h f "+user, "XADD x 1-1 f "+user, `SET when "\x91\xd6\xff\x00\x00\x00\x3c"`))
	const decoded = `{"Name":"Ada","Tags":{"$map":[[7,true]]}}`
	require.Equal(t, words(user)[0]+"\n", sh.ok("get a.aof s"))
	require.Equal(t, decoded+"\n", sh.ok("get a.aof s --decode"))
	require.Equal(t, `{"key":"s","type":"string","value":`+decoded+"}\n", sh.ok("get a.aof s --decode --json"))
	const others = `,{"base64":"gqRjdXQ="},{"base64":"/w=="},"text"`
	require.Equal(t, "["+decoded+others+"]\n", sh.ok("get a.aof l --decode"))
	require.Equal(t, `[["f",`+decoded+"]]\n", sh.ok("get a.aof h --decode"))
	require.Contains(t, sh.ok("get a.aof x --decode"), `{"entries":[["1-1","f",`+decoded+`]],"last":"1-1",`)
	require.Equal(t, `[{"$time":"1970-01-01T00:01:00Z"}]`+"\n", sh.ok("get a.aof when --decode"))
}

func TestDiffReportsLibraries(t *testing.T) {
	sh := newShell(t)
	load := func(name string, result int) string {
		return fmt.Sprintf(`FUNCTION LOAD "#!lua name=%s\nredis.register_function('%[1]s', function() return %d end)"`, name, result)
	}
	sh.write("a.aof", commands("SET k v", load("same", 1), load("changed", 1), load("removed", 1)))
	sh.write("b.aof", commands("SET k v", load("same", 1), load("changed", 2), load("added", 1)))
	out, _ := sh.exits(exitNo, "diff a.aof b.aof")
	require.Equal(t, `~ library "changed": different code
- library "removed"
+ library "added"
`, out)
	sh.requireOutput(exitNo, "diff a.aof b.aof --json", `{"library":"added","only":"second"}`)
	for _, args := range []string{"a.aof a.aof", "a.aof b.aof --match k", "a.aof b.aof --type string"} {
		require.Empty(t, sh.ok("diff "+args))
	}
}
