package store_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestDirectoryChangesUser opens a directory as one user after another. Each leaves a torn write behind.
func TestDirectoryChangesUser(t *testing.T) {
	const group = 4000
	for name, c := range map[string]struct {
		owner int
		mode  fs.FileMode
		users []int
	}{
		"root first":    {5001, 0o755, []int{0, 5001}},
		"shared volume": {0, 0o770 | fs.ModeSetgid, []int{5001, 5002, 5001}},
	} {
		t.Run(name, func(t *testing.T) {
			volume, err := os.MkdirTemp("/tmp", "reside") //nolint:usetesting // other users must be able to reach it
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, os.RemoveAll(volume)) })
			if os.Getuid() != 0 || os.Chown(volume, c.owner, group) != nil {
				t.Skip("needs root")
			}
			require.NoError(t, os.Chmod(volume, c.mode))
			dir := filepath.Join(volume, "data")
			for i, user := range c.users {
				require.EqualValues(t, i+1, incrementAs(t, dir, user, group))
				files, _ := filepath.Glob(filepath.Join(dir, "*"))
				for _, path := range files {
					require.NoError(t, os.Chmod(path, 0o640)) // the mode of earlier releases
				}
				last, err := os.OpenFile(files[len(files)-1], os.O_WRONLY|os.O_APPEND, 0)
				require.NoError(t, err)
				_, err = last.WriteString("torn")
				require.NoError(t, errors.Join(err, last.Close()))
			}
			_, err = store.Verify(t.Context(), dir)
			require.NoError(t, err)
		})
	}
}

// incrementAs increments a counter in the store in dir, while the process has the given user and group IDs.
func incrementAs(t *testing.T, dir string, uid, gid int) int64 {
	was := os.Getgid()
	defer func() { require.NoError(t, errors.Join(syscall.Setresuid(0, 0, 0), syscall.Setgid(was))) }()
	require.NoError(t, errors.Join(syscall.Setgid(gid), syscall.Setresuid(uid, uid, 0)))
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	n, err := types.NewCounter(s, "n").Incr(t.Context())
	require.NoError(t, errors.Join(err, s.Close()))
	return n
}
