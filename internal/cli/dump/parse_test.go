package dump

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// parseAll returns the lines on which the records of in begin, and the error that ends them.
func parseAll(in io.Reader) (lines []int, err error) {
	p := NewParser(in)
	for {
		_, at, err := p.next()
		if err != nil {
			return lines, err
		}
		lines = append(lines, at)
	}
}

func TestParserFindsRecords(t *testing.T) {
	for text, want := range map[string][]int{
		"":                                  nil,
		"[\n]":                              nil,
		"{}{}\r\n\t{\n}\n{}":                {1, 1, 2, 4},
		"[\n{}\n,\n{}]\n[{}] {}":            {2, 4, 5, 5},
		`{"key":"}\"{\\"}` + "\n{}":         {1, 2},
		`{"value":{"a":[{},"]"]}}` + "\n{}": {1, 2},
	} {
		lines, err := parseAll(strings.NewReader(text))
		require.Equal(t, io.EOF, err, text)
		require.Equal(t, want, lines, text)
	}
}

func TestParserReportsLineOfError(t *testing.T) {
	for text, want := range map[string]string{
		"[":                            "line 1: unexpected EOF",
		"[\n{}\n":                      "line 3: unexpected EOF",
		"[{},\n":                       "line 2: unexpected EOF",
		"{\n\"key\":\"a":               "line 2: unexpected EOF",
		"{\n\"value\":tr":              "line 2: unexpected EOF",
		"[{}\n{}]":                     "line 2: invalid character '{'",
		"[{},\n]":                      "line 1: invalid character ','",
		"[\n,{}]":                      "line 2: invalid character ','",
		"{}\n]":                        "line 2: invalid character ']'",
		"{}\ntext":                     "got other text",
		"{\"key\":\"a\"\n{}\n{}\n":     "line 2: invalid character '{'",
		"\n{\"key\":\"a}\n{}\n":        "line 2: invalid character '\\n'",
		"{\n\"value\":[1,\n\n2}\n\n{}": "line 4: invalid character '}'",
		"{\"key\":\n\"\\x\"\n}":        "line 2: invalid",
		"{}\n{\n\"key\":\"\xfc\"}":     "line 3: invalid UTF-8",
		"name;price\nlamp;30":          "got what looks like CSV",
		"\"name\",\"price\"":           "got what looks like CSV",
		"a\x00b\x00":                   "got binary data",
		"[[]]":                         "got array",
	} {
		_, err := parseAll(iotest.OneByteReader(strings.NewReader(text)))
		require.ErrorContains(t, err, want, text)
	}
}

func TestParserReturnsReadError(t *testing.T) {
	failure := errors.New("read failed")
	for _, text := range []string{"", "[", "{}", `{"key":"a`, "[{},", `"a`} {
		_, err := parseAll(io.MultiReader(strings.NewReader(text), iotest.ErrReader(failure)))
		require.ErrorIs(t, err, failure, text)
	}
}

// endless is a reader that repeats its text.
type endless string

func (e endless) Read(b []byte) (int, error) {
	return copy(b, strings.Repeat(string(e), len(b)/len(e))), nil
}

func TestParserStopsInEndlessInput(t *testing.T) {
	const limit = 8 << 20
	for start, c := range map[string]struct{ rest, want string }{
		`{"value":"`:  {"x", "line 1: the object is longer than 8 MiB"},
		`{"value":[`:  {"1,\n", "line 1: the object is longer than 8 MiB"},
		`{"key":1`:    {"\n{}", "line 2: invalid character '{'"},
		`"`:           {"x", "got string"},
		`{"value":{}`: {"\n{}", "line 2: invalid character '{'"},
	} {
		p := NewParser(io.MultiReader(strings.NewReader(start), endless(c.rest)))
		p.MaxObject = limit
		var err error
		allocated := testenv.Allocated(func() { _, _, err = p.NextObject() })
		require.ErrorContains(t, err, c.want, start)
		require.Less(t, allocated, int64(6*limit), "the reader allocates one of these, and the buffer doubles")
	}
}

func TestParserReadsLongObject(t *testing.T) {
	want := `{"value":"` + strings.Repeat(`a\"}`, 1<<20) + `"}`
	got, _, err := NewParser(strings.NewReader(want + "{}")).NextObject()
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}

// FuzzParser checks that the parser finds the end of each valid object, and stops on any other input.
func FuzzParser(f *testing.F) {
	f.Add(`{"a":[{"b":"}\"{"},{}],"c":{"d":1}}`)
	f.Add("name,price\n{")
	f.Fuzz(func(t *testing.T, text string) {
		got, _, err := NewParser(strings.NewReader(text + "{}")).NextObject()
		want := strings.TrimSpace(text)
		if strings.HasPrefix(want, "{") && json.Valid([]byte(text)) && utf8.ValidString(text) {
			require.NoError(t, err)
			require.Equal(t, want, string(got))
		}
	})
}
