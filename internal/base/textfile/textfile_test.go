package textfile

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestOnlyAByteOrderMarkChangesInput(t *testing.T) {
	for _, c := range []struct{ name, input, want string }{
		{"empty", "", ""},
		{"UTF-8", "ü🙂", "ü🙂"},
		{"UTF-8 with a mark", "\ufeffü🙂", "ü🙂"},
		{"UTF-16LE with a mark", "\xff\xfe\xfc\x00\x3d\xd8\x42\xde", "ü🙂"},
		{"UTF-16BE with a mark", "\xfe\xff\x00\xfc\xd8\x3d\xde\x42", "ü🙂"},
		{"only a mark", "\xff\xfe", ""},
		{"a mark after the start", "a\ufeff", "a\ufeff"},
		{"invalid UTF-8", "Z\xfcrich", "Z\xfcrich"},
		{"invalid UTF-8 after a mark", "\ufeffZ\xfcrich", "Z\xfcrich"},
		{"UTF-16 without a mark", "a\x00b\x00", "a\x00b\x00"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(c.input))))
			require.NoError(t, err)
			require.Equal(t, c.want, string(got))

			name := filepath.Join(t.TempDir(), "file")
			require.NoError(t, os.WriteFile(name, []byte(c.input), 0o600))
			got, err = ReadFile(name)
			require.NoError(t, err)
			require.Equal(t, c.want, string(got))
		})
	}
}

func TestReadFileReportsMissingFile(t *testing.T) {
	_, err := ReadFile(filepath.Join(t.TempDir(), "missing"))
	require.ErrorIs(t, err, fs.ErrNotExist)
}
