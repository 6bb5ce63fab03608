package splitargs

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWords(t *testing.T) {
	for line, want := range map[string][]string{
		"":                                nil,
		"  a\tbc  ":                       {"a", "bc"},
		"\v a\fb":                         {"a", "b"},
		`"a b" 'c d'`:                     {"a b", "c d"},
		`"\x41\n\q\"" 'a\'\n'`:            {"A\nq\"", `a'\n`},
		`"a\n\r\t\b\a\\\"\x7F\x7g\xfa\q"`: {"a\n\r\t\b\a\\\"\x7Fx7g\xfaq"},
		`a"b c"`:                          {"ab c"},
		`"" ''`:                           {"", ""},
		"a\x00b c":                        {"a\x00b", "c"},
	} {
		got, ok := Words(line)
		require.True(t, ok, line)
		require.Equal(t, want, got, line)
	}
	for _, line := range []string{`"`, `'`, `"a"b`, `'a'b`, `"a\"`, `"\x4`, `"\`, `"\x`, `'it\'s`} {
		_, ok := Words(line)
		require.False(t, ok, line)
	}
}

// TestAppendPreservesPrefix checks that Append keeps the existing contents of both the argument list and the
// buffer.
func TestAppendPreservesPrefix(t *testing.T) {
	list, room, ok := Append([][]byte{[]byte("GET")}, []byte("room"), []byte(`a "b c"`))
	require.True(t, ok)
	require.Equal(t, "roomab c", string(room))
	_ = append(list[1], '!')
	require.Equal(t, "GET|a|b c", string(bytes.Join(list, []byte{'|'})))
}

// quote appends word to dst, quoted so that Words parses it back.
func quote(dst, word []byte) []byte {
	dst = append(dst, '"')
	for _, c := range word {
		dst = append(dst, '\\', 'x', "0123456789abcdef"[c>>4], "0123456789abcdef"[c&15])
	}
	return append(dst, '"')
}

func FuzzWords(f *testing.F) {
	for _, s := range []string{"", "a b", ` "a\n\"b" 'c\'d' e"f g"`, `"abc`, `'abc`, `"a"b`, `\x41`, `"\x4"`, "a\x00b c", "\t\v\f a \r"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		words, room, ok := Append(nil, nil, line)
		require.LessOrEqual(t, len(room), len(line))
		if !ok {
			require.True(t, bytes.ContainsAny(line, `"'`), "only input with quotes may be rejected")
			return
		}
		var quoted []byte
		for _, w := range words {
			quoted = append(quote(quoted, w), ' ')
		}
		back, _, ok := Append(nil, nil, quoted)
		require.True(t, ok)
		require.True(t, slices.EqualFunc(words, back, bytes.Equal),
			"the words %q changed to %q after quoting and splitting", words, back)
		if !bytes.ContainsAny(line, `"'`) {
			plain, _ := Words(string(line))
			require.Equal(t, strings.FieldsFunc(string(line), func(r rune) bool { return strings.ContainsRune(" \t\n\v\f\r", r) }), append([]string{}, plain...))
		}
	})
}
