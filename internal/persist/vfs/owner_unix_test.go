//go:build unix

package vfs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
)

// TestRenameKeepsModeAndOwner checks that a replaced file stays readable by the same users.
func TestRenameKeepsModeAndOwner(t *testing.T) {
	dir := t.TempDir()
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	name := filepath.Join(dir, "now")
	for _, mode := range []fs.FileMode{0o644, 0o600, 0o664} {
		require.NoError(t, os.WriteFile(name, []byte("old"), 0o600))
		require.NoError(t, os.Chmod(name, mode)) // regardless of the umask
		uid, gid := os.Getuid(), os.Getgid()
		if uid == 0 {
			uid, gid = 1234, 5678
			require.NoError(t, os.Chown(name, uid, gid))
		}

		put(t, d, "next", "new")
		require.NoError(t, d.Rename("next", "now"))
		info, err := os.Stat(name)
		require.NoError(t, err)
		require.Equal(t, mode, info.Mode())
		owner := info.Sys().(*syscall.Stat_t)
		require.Equal(t, [2]int{uid, gid}, [2]int{int(owner.Uid), int(owner.Gid)})
		require.Equal(t, "new", content(t, d, "now"))
	}
}
