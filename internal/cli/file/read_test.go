package file

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"
)

// encode returns text in the encoding e.
func encode(t *testing.T, e encoding.Encoding, text string) string {
	t.Helper()
	b, err := e.NewEncoder().String(text)
	require.NoError(t, err)
	return b
}

const text = "the first line\nZürich, 東京, 🙂\n"

// TestTextConvertsToUTF8 checks that Text decodes UTF-8 and UTF-16, with and without a byte order mark.
func TestTextConvertsToUTF8(t *testing.T) {
	for name, b := range map[string]string{
		"plain":                   text,
		"with a mark":             "\uFEFF" + text,
		"UTF-16":                  encode(t, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), text),
		"UTF-16BE":                encode(t, unicode.UTF16(unicode.BigEndian, unicode.UseBOM), text),
		"UTF-16 without a mark":   encode(t, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), text),
		"UTF-16BE without a mark": encode(t, unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), text),
	} {
		t.Run(name, func(t *testing.T) {
			for _, r := range []io.Reader{strings.NewReader(b), iotest.OneByteReader(strings.NewReader(b))} {
				f, err := Open("-", r)
				require.NoError(t, err)
				got, err := io.ReadAll(f.Text())
				require.NoError(t, err)
				require.Equal(t, text, string(got))
			}
		})
	}
}

// TestTextErrorSuggestsEncodings checks that the error for invalid UTF-8 names the line and shows the word decoded
// in likely encodings.
func TestTextErrorSuggestsEncodings(t *testing.T) {
	for want, b := range map[string]string{
		`line 3: "Z\xfcrich" is not UTF-8, but would be "Zürich" in Latin-1 (windows-1252), `: encode(t, charmap.ISO8859_1, "a\n\nin Zürich."),
		`"Москва" in windows-1251`: encode(t, charmap.Windows1251, "Москва"),
		`"東京" in GBK`:              encode(t, simplifiedchinese.GBK, "東京"),
	} {
		f, err := Open("-", strings.NewReader(b))
		require.NoError(t, err)
		_, err = io.ReadAll(f.Text())
		require.ErrorContains(t, err, want)
	}
}

// TestTextReportsLineOfLateError checks the line number of an invalid byte at the end of a text that exceeds every
// buffer.
func TestTextReportsLineOfLateError(t *testing.T) {
	long := strings.Repeat("äöü\n", 100_000)
	f, err := Open("-", strings.NewReader(long+"\xfc"))
	require.NoError(t, err)
	got, err := io.ReadAll(f.Text())
	require.Equal(t, long, string(got))
	require.ErrorContains(t, err, `line 100001: "\xfc" is not UTF-8`)
}

// TestOpenDetectsCompression checks that a gzip file is decompressed regardless of its name, and that truncation is
// an error.
func TestOpenDetectsCompression(t *testing.T) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, text)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	name := filepath.Join(t.TempDir(), "f")
	for size, want := range map[int]error{b.Len(): nil, b.Len() - 9: io.ErrUnexpectedEOF, 5: io.ErrUnexpectedEOF} {
		require.NoError(t, os.WriteFile(name, b.Bytes()[:size], 0o600))
		f, err := Open(name, nil)
		if err == nil {
			_, err = io.ReadAll(f.Text())
			require.NoError(t, f.Close())
		}
		require.ErrorIs(t, err, want)
	}
}
