package debug

import (
	"encoding/hex"
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
)

func (t text) plain() (s string) {
	var b strings.Builder
	for _, span := range t.Spans {
		b.WriteString(span.Text)
	}
	return b.String()
}

// compact returns t without indentation.
func (t text) compact() string { return strings.Join(strings.Fields(t.plain()), " ") }

func packedValue[T any](v T) string { return string(must(msgpack.Append(nil, &v, msgpack.Store))) }

func TestDecode(t *testing.T) {
	type record struct {
		Name  string
		Ints  []int64
		Big   uint64
		Small float32
		Ratio float64
		Raw   []byte
		At    time.Time
		Next  *record
		OK    bool
	}
	value := record{"Ada", []int64{1, -1, -100, 300, -40000, math.MinInt64}, math.MaxUint64, 0.1, 2.5, []byte{1, 255},
		time.Date(2024, 2, 3, 4, 5, 6, 7, time.UTC), nil, true}
	deep := strings.Repeat("[ ", maxDepth) + "[…]" + strings.Repeat(" ]", maxDepth)
	for _, c := range []struct{ value, format, want string }{
		{"", "", ""},
		{"42", "", "42"},
		{"héllo\tworld", "", `héllo\tworld`},
		{`{"broken":`, "", `{"broken":`},
		{`{"a":[1, true,{}],"b,":"\"[x"}`, "JSON", `{ "a": [ 1, true, {} ], "b,": "\"[x" }`},
		{strings.Repeat("[", 5000) + strings.Repeat("]", 5000), "JSON", deep},
		{packedValue(value), "msgpack", `{ "Name": "Ada", ` +
			`"Ints": [ 1, -1, -100, 300, -40000, -9223372036854775808 ], ` +
			`"Big": 18446744073709551615, "Small": 0.1, "Ratio": 2.5, "Raw": bytes(01ff), ` +
			`"At": 2024-02-03T04:05:06.000000007Z, "Next": null, "OK": true }`},
		{"\x91\xd4\x05\x07", "msgpack", "[ extension(5, 07) ]"},
		{strings.Repeat("\x91", 5000) + "\x01", "msgpack", deep},
		{"\xdd\xff\xff\xff\xff", "binary", "00000000 dd ff ff ff ff |.....|"},
		{string(must(value.At.MarshalBinary())), "time", "2024-02-03T04:05:06.000000007Z"},
		{"\x90\x01", "binary", "00000000 90 01 |..|"},
	} {
		got := decode(clip([]byte(c.value), maxString), false)
		require.Equal(t, c.want, got.Text.compact())
		require.Equal(t, c.format, got.Format, c.want)
		require.Zero(t, got.Text.Omitted)
	}
	require.Equal(t, "binary", decode(clip([]byte(packedValue(value)), maxString), true).Format)
}

func TestDecodeClippedValue(t *testing.T) {
	for value, want := range map[string]string{
		`["one","two","three"]`:                      `[ "one", "tw`,
		packedValue([]string{"one", "two", "three"}): `[ "one", "two", ""`,
		"123456789é":                                 "123456789",
	} {
		got := decode(clip([]byte(value), 10), false)
		require.Equal(t, want, got.Text.compact())
		require.Positive(t, got.Text.Omitted)
	}
}

func TestDecodeShowsReadableBytesAsText(t *testing.T) {
	type webhook struct{ Body []byte }
	for body, want := range map[string]string{
		"name=Zoë&plan=pro\r\n": `"name=Zoë&plan=pro\r\n"`,
		`{"paid":[1,true]}`:     `{ "paid": [ 1, true ] }`,
		`{"broken":"), "a`:      `"{\"broken\":\"), \"a"`,
		"invoice\u202efdp.exe":  `"invoice\u202efdp.exe"`,
		"control\x01character":  "",
		"invalid UTF-8 \xc3":    "",
	} {
		value := webhook{[]byte(body)}
		wantPacked := hex.EncodeToString(value.Body)
		wantJSON := string(must(json.Marshal(value.Body)))
		if want != "" {
			wantPacked = want
			wantJSON += " = base64(" + want + ")"
		}
		got := decode(clip([]byte(packedValue(value)), maxString), false)
		require.Equal(t, `{ "Body": bytes(`+wantPacked+`) }`, got.Text.compact())
		got = decode(clip(must(json.Marshal(value)), maxString), false)
		require.Equal(t, `{ "Body": `+wantJSON+` }`, got.Text.compact())
	}

	t.Run("clipped anywhere", func(t *testing.T) {
		for body, want := range map[string]string{`{"a":"`: `({ "a": "€€`, "a=": `("a=€€`} {
			value := webhook{[]byte(body + strings.Repeat("€", 100))}
			for limit := 40; limit < 60; limit++ {
				require.Contains(t, decode(clip([]byte(packedValue(value)), limit), false).Text.compact(), want)
				require.Contains(t, decode(clip(must(json.Marshal(value)), limit), false).Text.compact(), want)
			}
		}
	})
	t.Run("strings that resemble base64", func(t *testing.T) {
		const value = `[ "", "QUJD", "subscription", "0123456789abcdef" ]`
		require.Equal(t, value, decode(clip([]byte(value), maxString), false).Text.compact())
	})
}

func FuzzDecode(f *testing.F) {
	for _, seed := range append([]string{
		strings.Repeat("[", maxDepth) + strings.Repeat("1,", 1000) + "1" + strings.Repeat("]", maxDepth),
		strings.Repeat("\x91", maxDepth-1) + "\xdc\x03\xe8" + strings.Repeat("\xc0", 1000),
		packedValue([][]byte{[]byte("[[[[[[[[" + strings.Repeat("1,", 1000) + "1]]]]]]]]"), []byte("text")}),
		`["eyJwYWlkIjpbMSx0cnVlXX0="]`,
		"\x92\xc7\x00", "\x91\xc9\xff\xff\xff\xff",
	}, hostile...) {
		f.Add([]byte(seed), uint16(len(seed)))
		f.Add([]byte(seed), uint16(len(seed)/2))
	}
	f.Fuzz(func(t *testing.T, value []byte, limit uint16) {
		c := clip(value, int(limit))
		got := decode(c, false).Text.plain()
		require.True(t, utf8.ValidString(got))
		require.False(t, strings.ContainsFunc(got, func(r rune) bool { return r != '\n' && !isVisible(r) }))
		require.LessOrEqual(t, len(got), 12*len(c.head)+1024)
	})
}

func TestFormats(t *testing.T) {
	require.Equal(t, "-123,456 999 1,000", formatCount(-123456)+" "+formatCount(999)+" "+formatCount(1000))
	require.Equal(t, "0 B 1023 B 1.5 KiB 100 MiB", strings.Join([]string{
		formatBytes(0), formatBytes(1023), formatBytes(1536), formatBytes(100<<20 - 1)}, " "))
	require.Equal(t, "over 100 years", formatTTL(math.MaxInt64, 1))
}
