package redisconf

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRewrite(t *testing.T) {
	for _, c := range []struct {
		text, want string
		atFirst    bool
	}{
		{"", "save 1 2\n", false},
		{"# c\r\nhz 1", "# c\r\nhz 1\r\nsave 1 2\r\n", false},
		{"SAVE 5 5\nhz 1\nsave 6 6\n", "hz 1\nsave 1 2\n", false},
		{"SAVE 5 5\nhz 1\nsave 6 6\n", "save 1 2\nhz 1\n", true},
		{"save 5 5\ninclude x\n", "include x\nsave \"\"\nsave 1 2\n", true},
	} {
		r := Rewriter{Name: func(d Directive) string { return d.Name }, AtFirst: c.atFirst}
		settings := []Setting{{Name: "save", Value: "1 2"}}
		require.Equal(t, c.want, r.Rewrite(SplitLines(c.text), settings), "%q", c.text)
	}
}

func TestIncludePatternTakesDirLiterally(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data[1]")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a.conf"), []byte("hz 1\n"), 0o600))
	c := Config{ReadFile: os.ReadFile, Name: func(d Directive) string { return d.Name }, Dir: dir}
	c.Add(Line{Name: "include", Args: []string{"*.conf"}})
	require.Len(t, c.Lines, 1)
}

// FuzzParse checks SplitLines against a regular expression, and that Parse reverses Quote.
func FuzzParse(f *testing.F) {
	f.Add("# c\r\r\na 'b c'\r\rd \"\\x00\xff\"\n\ne")
	f.Add("")
	line := regexp.MustCompile(`[^\r\n]*(\r*\n|\r)|[^\r\n]+`)
	f.Fuzz(func(t *testing.T, text string) {
		lines := SplitLines(text)
		require.Equal(t, line.FindAllString(text, -1), lines)
		for _, l := range lines {
			Parse(l)
		}
		d, ok := Parse("Name " + Quote(text))
		require.True(t, ok)
		require.Equal(t, Directive{"name", []string{text}}, d)
	})
}
