package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSecretOfAFileNeverChanges has the secrets that released nodes derive. A node that derived another one could not
// rejoin its cluster after an upgrade.
func TestSecretOfAFileNeverChanges(t *testing.T) {
	for content, want := range map[string]string{
		"a":                      "a",
		" ab\r\n":                "ab",
		"\ufeffab\n":             "ab",
		"\xff\xfea\x00b\x00":     "ab",
		"\xfe\xff\x00a\x00b":     "ab",
		"a\x00b\x00":             "ab",
		"\x00a\x00b":             "ab",
		"\x00\x00ab":             "\x00\x00ab",
		"\x9c\xff\x00\xfe":       "\x9c\xff\x00\xfe",
		"\ufeff\x9c\xff":         "\x9c\xff",
		"\x9c\x00\x01\xd8ab\xff": "\u009c\ufffd\u6261\ufffd",
	} {
		name := filepath.Join(t.TempDir(), "secret")
		require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
		got, err := readSecret(name, "")
		require.NoError(t, err)
		require.Equal(t, want, got, "%q", content)
	}
}
