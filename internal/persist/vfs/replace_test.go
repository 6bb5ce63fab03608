package vfs

import (
	"io/fs"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// unsyncableFile is a file whose Sync fails.
type unsyncableFile struct {
	mode fs.FileMode
	err  error
}

func (f unsyncableFile) Stat() (fs.FileInfo, error) {
	return fstest.MapFS{"f": {Mode: f.mode}}.Stat("f")
}
func (f unsyncableFile) Sync() error { return f.err }

func TestOnlyRegularFilesAreSynced(t *testing.T) {
	for _, mode := range []fs.FileMode{fs.ModeNamedPipe, fs.ModeSocket, fs.ModeDevice | fs.ModeCharDevice} {
		for _, err := range []error{syscall.ENOTTY, syscall.ENOTSUP, syscall.EBADF, syscall.ENODEV} {
			require.NoError(t, syncRegular(unsyncableFile{mode, err}))
		}
	}
	require.ErrorIs(t, syncRegular(unsyncableFile{err: syscall.EIO}), syscall.EIO)
	require.NoError(t, syncRegular(unsyncableFile{err: syscall.EINVAL}))
}
