package tagged

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/tuple"
)

func pack(t testing.TB, v any) []byte {
	b, err := msgpack.Append(nil, &v, msgpack.Store)
	require.NoError(t, err)
	return b
}

// forms has the permanent JSON form of values. Exports contain it.
var forms = []struct {
	value any
	json  string
}{
	{nil, `null`},
	{true, `true`},
	{int8(-3), `-3`},
	{int64(7), `7`},
	{int64(1 << 53), `9007199254740992`},
	{int64(1<<53 + 1), `{"$int":"9007199254740993"}`},
	{int64(math.MinInt64), `{"$int":"-9223372036854775808"}`},
	{uint64(math.MaxUint64), `{"$int":"18446744073709551615"}`},
	{2.0, `2.0`},
	{math.Copysign(0, -1), `-0.0`},
	{0.1, `0.1`},
	{1e-7, `1e-07`},
	{1e20, `1e+20`},
	{math.Inf(-1), `{"$float":"-Inf"}`},
	{math.NaN(), `{"$float":"NaN"}`},
	{float32(0.1), `{"$float32":"0.1"}`},
	{"a<b> é\"\\\n\x1b\ufffd", `"a<b> é\"\\\n\u001b` + "\ufffd" + `"`},
	{"\xff", `{"$string":"/w=="}`},
	{[]byte{}, `{"$bytes":""}`},
	{[]byte("two\nlines"), `{"$bytes":"two\nlines"}`},
	{[]byte{0, 1}, `{"$base64":"AAE="}`},
	{[16]byte{15: 1}, `{"$uuid":"00000000-0000-0000-0000-000000000001"}`},
	{time.Time{}, `{"$time":"0001-01-01T00:00:00Z"}`},
	{time.Unix(1_700_000_000, 5), `{"$time":"2023-11-14T22:13:20.000000005Z"}`},
	{time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC), `{"$ext":[-1,"AAAAAAAAADr/9EGA"]}`},
	{[]any{}, `[]`},
	{[]any{1, []any{"a"}}, `[1,["a"]]`},
	{map[string]int{}, `{}`},
	{struct{ B, A int }{1, 2}, `{"B":1,"A":2}`},
	{map[string]int{"$a": 1, "b": 2}, `{"$a":1,"b":2}`},
	{map[string]string{"$time": "x"}, `{"$map":[["$time","x"]]}`},
	{map[string]int{"\xff": 1}, `{"$map":[[{"$string":"/w=="},1]]}`},
	{map[int]map[bool]int{1: {true: 2}}, `{"$map":[[1,{"$map":[[true,2]]}]]}`},
}

func TestForms(t *testing.T) {
	for _, form := range forms {
		got, codec := Msgpack.AppendJSON(nil, pack(t, form.value))
		require.Equal(t, form.json, string(got))
		require.Equal(t, Msgpack, codec)

		// Both encodings must decode to the same Go value, whose encoding is unique.
		encoded, err := Msgpack.Encode(got)
		require.NoError(t, err, form.json)
		var want, imported any
		require.NoError(t, msgpack.Decode(pack(t, form.value), &want))
		require.NoError(t, msgpack.Decode(encoded, &imported))
		require.Equal(t, pack(t, want), pack(t, imported), form.json)
	}
}

func TestEncodeAcceptsOtherSpellings(t *testing.T) {
	for text, want := range map[string]string{
		" {\r\n\t\"a\" : [ 1 , 2 ] }\n":         `{"a":[1,2]}`,
		`-0`:                                    `-0.0`,
		`100000000000000000000`:                 `1e+20`,
		`9007199254740993`:                      `{"$int":"9007199254740993"}`,
		`"\ud83d\ude00\uFFFD"`:                  "\"😀\ufffd\"",
		`{"$float32":0.5}`:                      `{"$float32":"0.5"}`,
		`{"$time":"2026-11-29T13:00:00+01:00"}`: `{"$time":"2026-11-29T12:00:00Z"}`,
		`{"$ext":[5,"AAE="]}`:                   `{"$ext":[5,"AAE="]}`,
		`{"$ext":[5,"AAEC"]}`:                   `{"$ext":[5,"AAEC"]}`,
	} {
		encoded, err := Msgpack.Encode([]byte(text))
		require.NoError(t, err, text)
		got, _ := Msgpack.AppendJSON(nil, encoded)
		require.Equal(t, want, string(got), text)
	}
}

func TestEncodeErrors(t *testing.T) {
	deep := strings.Repeat(`{"a":`, maxDepth+1) + "1" + strings.Repeat("}", maxDepth+1)
	for text, want := range map[string]string{
		`{"A":{"B":{"$time":"noon"}}}`: `"A": "B": "$time": want a date, or a time with its zone, such as 2026-11-29T12:00:00Z`,
		`{"$date":"x"}`:                `"$date": unknown tag`,
		`{"a":1,"a":2}`:                `"a" occurs twice`,
		`"\ud83d"`:                     "invalid surrogate pair",
		`1e999`:                        "range of a float64",
		`{"$float32":"1e99"}`:          "range of a float32",
		`{"$int":"1.5"}`:               "want an integer",
		`{"$uuid":"12"}`:               "want 32 hexadecimal digits",
		`{"$base64":"!"}`:              "want base64",
		`{"$bytes":[1]}`:               "want a string",
		`{"$map":[[1]]}`:               "pairs",
		`{"$map":1}`:                   "pairs",
		`{"$ext":[200,""]}`:            "want a type",
		deep:                           "more than 200 levels",
	} {
		_, err := Msgpack.Encode([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

func TestOtherCodecs(t *testing.T) {
	tooDeep := string(append(bytes.Repeat([]byte{0x91}, maxDepth+1), 1))
	for _, c := range []struct {
		codec        Codec
		record, json string
		used         Codec
	}{
		{JSON, `{"a":{"$time":1}}`, `{"a":{"$time":1}}`, JSON},
		{JSON, "\x81\xa1a\x01", `{"a":1}`, Msgpack},
		{JSON, "\"\xff\"", `{"$base64":"Iv8i"}`, Raw},
		{Msgpack, `{"a":1}`, `{"a":1}`, JSON},
		{Msgpack, "\x81\xa1a", `{"$base64":"gaFh"}`, Raw},
		{Msgpack, "\x90\x90", `{"$base64":"kJA="}`, Raw},
		{Msgpack, tooDeep, "", Raw},
		{Raw, `{"a":1}`, `"{\"a\":1}"`, Raw},
		{Raw, "", `""`, Raw},
		{"", "5", `"5"`, Raw},
		{"", "\x91\x05", `[5]`, Msgpack},
	} {
		got, used := c.codec.AppendJSON([]byte(" "), []byte(c.record))
		require.Equal(t, c.used, used, "%q", c.record)
		if c.json != "" {
			require.Equal(t, " "+c.json, string(got))
		}
		encoded, err := used.Encode(got)
		require.NoError(t, err)
		require.Equal(t, c.record, string(encoded))
	}
}

func TestMerge(t *testing.T) {
	const record = `{"A":1,"In":{"X":1,"Y":2},"At":{"$time":"t"},"L":[1,2],"M":null}`
	for patch, want := range map[string]string{
		`{}`:                         record,
		` {"In":{"Y":3},"New":"é"}`:  `{"A":1,"In":{"X":1,"Y":3},"At":{"$time":"t"},"L":[1,2],"M":null,"New":"é"}`,
		`{"In":null,"L":[3]}`:        `{"A":1,"In":null,"At":{"$time":"t"},"L":[3],"M":null}`,
		`{"At":{"a":1},"M":{"b":2}}`: `{"A":1,"In":{"X":1,"Y":2},"At":{"a":1},"L":[1,2],"M":{"b":2}}`,
		`{"In":{"$map":[]}}`:         `{"A":1,"In":{"$map":[]},"At":{"$time":"t"},"L":[1,2],"M":null}`,
		`5`:                          `5`,
	} {
		got, err := Merge([]byte(record), []byte(patch))
		require.NoError(t, err)
		require.Equal(t, want, string(got), patch)
	}
}

// encodeKey returns the shape and the encoding of a key.
func encodeKey(t *testing.T, key any) (shape string, encoded []byte) {
	codec, err := tuple.For(reflect.TypeOf(key))
	require.NoError(t, err)
	v := reflect.New(reflect.TypeOf(key))
	v.Elem().Set(reflect.ValueOf(key))
	encoded, err = codec.Append(nil, v.UnsafePointer())
	require.NoError(t, err)
	return codec.Shape(), encoded
}

func TestKeys(t *testing.T) {
	type pair struct {
		Name string
		ID   int
	}
	for _, c := range []struct {
		key         any
		json, typed string
	}{
		{-7, `-7`, `-7`},
		{uint64(math.MaxUint64), `{"$int":"18446744073709551615"}`, `18446744073709551615`},
		{"007", `"007"`, `007`},
		{"", `""`, ``},
		{"[a\x00", `"[a\u0000"`, "[a\x00"},
		{"\xff", `{"$string":"/w=="}`, `{"$string":"/w=="}`},
		{1.5, `1.5`, `1.5`},
		{math.Inf(1), `{"$float":"+Inf"}`, `inf`},
		{true, `true`, `true`},
		{time.Date(2026, 11, 29, 0, 0, 0, 0, time.UTC), `"2026-11-29T00:00:00Z"`, `2026-11-29`},
		{time.Unix(1<<40, 0), `{"$key":"hgEAAAAAAAAAAAA="}`, `{"$key":"hgEAAAAAAAAAAAA="}`},
		{[16]byte{15: 1}, `"00000000-0000-0000-0000-000000000001"`, `00000000000000000000000000000001`},
		{[2]byte{0xab, 1}, `"ab01"`, `AB01`},
		{pair{"core", 7}, `["core",7]`, `[ "core", "7" ]`},
	} {
		shape, encoded := encodeKey(t, c.key)
		require.Equal(t, c.json, string(AppendKey(nil, shape, encoded)))
		imported, err := EncodeKey(shape, []byte(c.json))
		require.NoError(t, err, c.json)
		require.Equal(t, encoded, imported, c.json)
		typed, err := ParseKey(shape, c.typed)
		require.NoError(t, err, c.typed)
		require.Equal(t, encoded, typed, c.typed)
	}

	for text, want := range map[string]string{
		`core`:         "want a JSON array of string, int",
		`["core",1,2]`: "want a JSON array of string, int",
		`["core","x"]`: "field 2: want an integer",
		`[7,7]`:        "field 1: want a string",
		`[core,7]`:     "not valid JSON",
	} {
		_, err := ParseKey("string,int", text)
		require.ErrorContains(t, err, want, text)
	}
}

// FuzzRecord checks that the JSON form of any bytes is valid, and is the same after an import.
func FuzzRecord(f *testing.F) {
	for _, form := range forms {
		f.Add(pack(f, form.value))
		f.Add([]byte(form.json))
	}
	f.Add([]byte("\x82\xa1a\x01\xa1a\x02"))
	f.Add([]byte(`[{"a":1,"a":2},{"$json":"1"},"\ud800",1.50]`))
	f.Fuzz(func(t *testing.T, record []byte) {
		for _, codec := range []Codec{Msgpack, JSON, Raw} {
			text, used := codec.AppendJSON(nil, record)
			require.True(t, json.Valid(text), "%s", text)
			encoded, err := used.Encode(text)
			require.NoError(t, err)
			again, _ := used.AppendJSON(nil, encoded)
			require.Equal(t, string(text), string(again))

			form := Form{Codec: codec}
			text, used = form.Append(nil, record)
			require.True(t, json.Valid(text), "%s", text)
			encoded, err = form.Encode(used, text)
			require.NoError(t, err)
			require.True(t, form.Equal(record, encoded), "%s", text)
		}
		for _, shape := range []string{"int", "float,bool", "string,time", "[16]byte", "[-1]byte", ""} {
			key, err := EncodeKey(shape, AppendKey(nil, shape, record))
			require.NoError(t, err)
			require.Equal(t, string(record), string(key), shape)
		}
	})
}

// FuzzText checks that any JSON is either rejected, or encoded as one value.
func FuzzText(f *testing.F) {
	for _, form := range forms {
		f.Add(form.json)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParsePrefix("string,int,time", text)
		if !json.Valid([]byte(text)) {
			return
		}
		if merged, err := Merge([]byte(`{"a":{"b":1}}`), []byte(text)); err == nil {
			require.True(t, json.Valid(merged), "%s", merged)
		}
		if encoded, err := (Form{}).Encode(JSON, []byte(text)); err == nil {
			require.True(t, json.Valid(encoded), "%s", encoded)
		}
		if encoded, err := (Form{}).Encode(Msgpack, []byte(text)); err == nil {
			value, _ := msgpack.CutValue(encoded)
			require.Equal(t, encoded, value)
		}
	})
}
