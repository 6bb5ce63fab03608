package file

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOpenDetectsCompression checks that a gzip file is decompressed regardless of its name, and that truncation is
// an error.
func TestOpenDetectsCompression(t *testing.T) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, "the first line\nthe second line\n")
	require.NoError(t, err)
	require.NoError(t, w.Close())
	name := filepath.Join(t.TempDir(), "f")
	for size, want := range map[int]error{b.Len(): nil, b.Len() - 9: io.ErrUnexpectedEOF, 5: io.ErrUnexpectedEOF} {
		require.NoError(t, os.WriteFile(name, b.Bytes()[:size], 0o600))
		_, err := ReadText(name, nil)
		require.ErrorIs(t, err, want)
	}
}
