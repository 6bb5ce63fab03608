package dump

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

const two = `{"key":"a","type":"string","value":"Zürich"}
{"db":1,"key":"s","type":"zset","value":[["ada","1"]]}
`

// TestJSONAcceptsCommonLayouts checks that encoding, line endings and layout do not affect the keys that are read.
func TestJSONAcceptsCommonLayouts(t *testing.T) {
	both := strings.Split(strings.TrimSpace(two), "\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(two)
	require.NoError(t, err)
	for name, text := range map[string]string{
		"lines":         two,
		"a mark":        "\uFEFF" + two,
		"UTF-16":        utf16,
		"blank lines":   "\n\n" + both[0] + "\n \n" + both[1] + "\n\n",
		"CRLF":          strings.ReplaceAll(two, "\n", "\r\n"),
		"no last end":   strings.TrimSpace(two),
		"one line":      both[0] + both[1],
		"an array":      "[" + both[0] + ",\n" + both[1] + "]\n",
		"spread":        strings.NewReplacer(",", ",\n  ", "{", "{\n", "}", "\n}", "[", "[\n").Replace(two),
		"capitals":      strings.NewReplacer(`"key"`, `"Key"`, `"type"`, `"TYPE"`).Replace(two),
		"escaped":       strings.ReplaceAll(two, "ü", `\u00fc`),
		"an odd number": strings.ReplaceAll(two, `"1"`, `"1e0"`),
	} {
		t.Run(name, func(t *testing.T) {
			got, err := pipe(t, text)
			require.NoError(t, err)
			require.Equal(t, two, got.out)
		})
	}
}

// TestJSONRejectsInvalidInput checks that incomplete or ambiguous input is an error rather than guessed at.
func TestJSONRejectsInvalidInput(t *testing.T) {
	for text, why := range map[string]string{
		`{"key":"a","type":"string","value":{"hex":"00ff"}}`:                    `key "a": invalid value: hex: unknown`,
		`{"key":"a","type":"string","value":{}}`:                                `object has no "base64" member`,
		`{"key":"a","type":"string","value":42}`:                                `expected a string or {"base64":"..."}, got number`,
		`{"key":"a","type":"string","value":null}`:                              "missing or null value",
		`{"key":"a","type":"list"}`:                                             "missing or null value",
		`{"key":"a","type":"list","value":"x"}`:                                 "unexpected JSON string",
		`{"key":"a","type":"list","value":["x",null]}`:                          "got null",
		`{"key":"a","type":"string","value":"x","remarks":""}`:                  `key "a": remarks: unknown`,
		`{"type":"string","value":"x"}`:                                         `line 1: missing "key"`,
		`{"key":"a","key":"b","type":"string","value":"x"}`:                     `line 1: duplicate JSON field`,
		`{"key":"a","type":"string","value":"\ud800"}`:                          "line 1: invalid surrogate pair",
		`{"key":"a","type":"string","value":"x","expires":1767225600}`:          `such as "2026-01-01T00:00:00Z", not a number`,
		`{"key":"a","type":"string","value":"x","db":1.5}`:                      "db: unexpected 1.5",
		`{"key":"z","type":"zset","value":[["ada","37","grace","85"]]}`:         "a sorted set member must be [name, score]",
		`{"key":"z","type":"zset","value":[["ada"]]}`:                           "a sorted set member must be [name, score]",
		`{"key":"z","type":"zset","value":[["ada","1e999"]]}`:                   `invalid score of member "ada": strconv.ParseFloat: parsing "1e999": value out of range`,
		`{"key":"z","type":"zset","value":[["ada","nan"]]}`:                     "NaN",
		`{"key":"z","type":"zset","value":[["ada","1"],["ada","2"]]}`:           `duplicate member "ada"`,
		`{"key":"h","type":"hash","value":[["f","1"],["f","2"]]}`:               `duplicate field "f"`,
		`{"key":"h","type":"hash","value":[["f"]]}`:                             "a hash field must be [name, value]",
		`{"key":"x","type":"stream","value":{"entries":[["1-0","f"]]}}`:         "a stream entry must be [ID, name, value, ...]",
		`{"key":"x","type":"stream","value":{"entries":[["1-0","f","v","g"]]}}`: "a stream entry must be [ID, name, value, ...]",
		`{"key":"x","type":"stream","value":{"entries":[["x","f","v"]]}}`:       "Invalid stream ID",
		`{"key":"x","type":"stream","value":{"entries":[],"max":5}}`:            `key "x": invalid value: max: unknown`,
		`{"key":"x","type":"stream","value":{"last":"1-0"}}`:                    `stream has no "entries"`,
		two + "\n\n" + `{"key":"b","type":"strin","value":"x"}`:                 `line 5, key "b": unknown type "strin"`,
		"[\n" + strings.ReplaceAll(two, "}\n", "},\n") + "]":                    "line 3: invalid character ','",
		strings.ReplaceAll(two, "}\n", "},\n"):                                  "line 1: invalid character ','",
		strings.Replace(two, "}\n", ",}\n", 1):                                  "line 1: invalid character '}'",
		two + `{"key":"c"`:                                                      "line 3: unexpected EOF",
		two + "\n{\"key\":\"c\",\"type\":\"string\",\"value\":\"Z\xfcrich\"}\n": "line 4: invalid UTF-8; save the file as UTF-8",
		`["a"]`: "line 1: expected a JSON object, got string",
		" \n\n": "file is empty",
		"":      "file is empty",
	} {
		_, err := pipe(t, text)
		require.ErrorContains(t, err, why, text)
		require.ErrorContains(t, err, "-: ", "the error must name the file")
	}
}

// TestConvertCountsExpiredKeys checks that expired keys, expired fields and empty keys are skipped and reported.
func TestConvertCountsExpiredKeys(t *testing.T) {
	in := `{"key":"old","type":"string","value":"x","expires":"2020-01-01T00:00:00Z"}
{"key":"new","type":"string","value":"y"}
{"key":"none","type":"list","value":[]}
{"key":"h","type":"hash","value":[["old","1","2020-01-01 00:00:00Z"],["new","2"]]}
`
	got, err := pipe(t, in)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{`{"key":"new","type":"string","value":"y"}`, `{"key":"h","type":"hash","value":[["new","2"]]}`, ""}, strings.Split(got.out, "\n"))
	require.Equal(t, "left out: 1 expired keys\nleft out: 1 empty keys\nleft out: 1 expired fields\n", got.log)
}

// TestJSONStreamOptionalFields checks that a stream with only the required fields is completed with defaults.
func TestJSONStreamOptionalFields(t *testing.T) {
	in := `{"key":"x","type":"stream","value":{"entries":[["1-0","f","v"]],"last":"3","groups":[{"name":"g","last":"2-0","pending":[` +
		`{"id":"1-0","consumer":"ada","given":"2026-11-29T12:00:00Z","tries":1},{"id":"2-0","consumer":"ada","given":"2026-11-29T12:00:00Z","tries":1}]}]}}`
	got, err := pipe(t, in)
	require.NoError(t, err)
	require.Equal(t, `{"key":"x","type":"stream","value":{"entries":[["1-0","f","v"]],"last":"3-0","added":1,"deleted":"0-0","groups":[{"name":"g","last":"2-0",`+
		`"consumers":["ada"],"pending":[{"id":"1-0","consumer":"ada","given":"2026-11-29T12:00:00Z","tries":1}]}]}}`+"\n", got.out)
	require.Equal(t, "left out: 1 pending messages whose entries are deleted\n", got.log)
}

// TestJSONExpirationAfterYear9999 checks that a time that RFC 3339 cannot represent survives conversion.
func TestJSONExpirationAfterYear9999(t *testing.T) {
	const far = `{"key":"k","type":"string","value":"x","expires":1767225600000000}` + "\n"
	got, err := pipe(t, far)
	require.NoError(t, err)
	require.Equal(t, far, got.out)
}

// TestOutputFormatFollowsExtension also checks that an unsupported extension is rejected before the input is read.
func TestOutputFormatFollowsExtension(t *testing.T) {
	from, dir := writeTempFile(t, "from.jsonl", two), t.TempDir()
	for name, begin := range map[string]string{
		"a.jsonl": `{"key"`, "a.ndjson": `{"key"`, "a.json": "[\n{", "a.RDB": "REDIS", "a.backup": "RSNAP", "a": "RSNAP", "a.2026-11-29": "RSNAP",
	} {
		to := filepath.Join(dir, name)
		convert(t, Options{}, from, to)
		b, err := os.ReadFile(to)
		require.NoError(t, err)
		require.Equal(t, begin, string(b[:len(begin)]), name)
		requireSameData(t, from, to)
	}
	for _, name := range []string{"a.aof", "a.csv", "a.csv.gz"} {
		_, err := run(Options{}, "", func(o *Options) error { return o.Convert(t.Context(), "none", filepath.Join(dir, name)) })
		require.ErrorContains(t, err, "unknown output format")
		require.ErrorContains(t, err, "use the extension .rdb")
	}
	to := filepath.Join(dir, "a.old")
	convert(t, Options{As: "rdb"}, from, to)
	requireSameData(t, from, to)
	require.Equal(t, "[\n\n]\n", convert(t, Options{As: "json", Match: "none"}, from, "-").out)
}

// TestFailedConvertKeepsOutputFile checks that empty or truncated input does not overwrite an existing file.
func TestFailedConvertKeepsOutputFile(t *testing.T) {
	good := writeTempFile(t, "today.backup", "good")
	for _, in := range []string{"", "REDIS0009\xfe", "RSNAP\n", two + "{"} {
		_, err := run(Options{}, in, func(o *Options) error { return o.Convert(t.Context(), "-", good) })
		require.Error(t, err)
		b, err := os.ReadFile(good)
		require.NoError(t, err)
		require.Equal(t, "good", string(b))
	}
}

// TestManyDatabases checks that keys in any database are accepted, and that the output requires no more databases
// than it uses.
func TestManyDatabases(t *testing.T) {
	const far = `{"db":63,"key":"k","type":"string","value":"v"}` + "\n"
	for _, name := range []string{"a.rdb", "a.backup", "a.jsonl"} {
		to := filepath.Join(t.TempDir(), name)
		convert(t, Options{}, writeTempFile(t, "from", far), to)
		require.Equal(t, far, convert(t, Options{}, to, "-").out)
		require.Equal(t, far, convert(t, Options{Databases: 64}, to, "-").out)
		summary, err := summarize(t, Options{Top: 1}, to)
		require.NoError(t, err)
		require.Contains(t, summary.out, `"k"        63`)
		_, err = summarize(t, Options{Databases: 63}, to)
		require.ErrorContains(t, err, "set the number of databases with --databases")
		b, err := os.ReadFile(to)
		require.NoError(t, err)
		got, err := pipe(t, string(b))
		require.NoError(t, err)
		require.Equal(t, far, got.out, "convert must handle many databases in a single pass over standard input")
	}
	to := filepath.Join(t.TempDir(), "wide.backup")
	convert(t, Options{Databases: 100}, writeTempFile(t, "from", two), to)
	convert(t, Options{}, to, to)
	requireSameData(t, writeTempFile(t, "from", two), to)
	_, err := summarize(t, Options{Databases: 1 << 30}, to)
	require.ErrorContains(t, err, "must be between 0 and")
}
