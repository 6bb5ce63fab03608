package vfs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReplaceFileWritesToDevice creates equivalents of /dev/null and /dev/full.
func TestReplaceFileWritesToDevice(t *testing.T) {
	eachReplace(t, func(t *testing.T, replace replaceFunc) {
		for minor, want := range map[int]error{3: nil, 7: syscall.ENOSPC} {
			name := filepath.Join(t.TempDir(), "device")
			if err := syscall.Mknod(name, syscall.S_IFCHR|0o600, 1<<8|minor); err != nil {
				t.Skip("no device can be made here: ", err)
			}
			if f, err := os.OpenFile(name, os.O_WRONLY, 0); err != nil {
				t.Skip("no device can be opened here: ", err)
			} else {
				require.NoError(t, f.Close())
			}
			require.ErrorIs(t, replace(name, writeString("hello")), want)
			requireType(t, name, os.ModeDevice|os.ModeCharDevice)
		}
	})
}
