package vfs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
)

func TestOSMakesTheDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := filepath.Join("x", "y", "z")
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	put(t, d, "a", "hello")
	again, err := vfs.OS(dir)
	require.NoError(t, err)
	require.Equal(t, "hello", content(t, again, "a"))
	if runtime.GOOS != "windows" {
		for path, mode := range map[string]fs.FileMode{"x": 0o750, dir: 0o750, filepath.Join(dir, "a"): 0o640} {
			info, err := os.Stat(path)
			require.NoError(t, err)
			require.Equal(t, mode, info.Mode().Perm()|mode&0o077,
				"the permissions must match, apart from bits that a umask clears")
			require.Zero(t, info.Mode().Perm()&^mode)
		}
	}
	t.Chdir(t.TempDir())
	require.Equal(t, "hello", content(t, d, "a"), "the FS must keep working after the working directory changes")
}

func TestOSRejectsFilePath(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for _, dir := range []string{file, filepath.Join(file, "b")} {
		_, err := vfs.OS(dir)
		require.ErrorIs(t, err, fs.ErrExist)
		require.ErrorContains(t, err, "is not a directory")
	}
}

func TestOSRejectsURL(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := vfs.OS("s3://bucket/archive")
	require.ErrorIs(t, err, fs.ErrInvalid)
	require.NoDirExists(t, "s3:")
}

func TestOSIgnoresSubdirectories(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "below"), 0o700))
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	put(t, d, "a", "")
	require.Equal(t, []string{"a"}, names(t, d))
	_, err = d.Open("below")
	require.Error(t, err)
	_, err = d.Create("below")
	require.ErrorIs(t, err, fs.ErrExist)
}

// TestOSLocksAcrossValues checks that the lock excludes other FS values for the same directory.
func TestOSLocksAcrossValues(t *testing.T) {
	dir := t.TempDir()
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	again, err := vfs.OS(dir)
	require.NoError(t, err)
	held, err := d.Lock("LOCK")
	require.NoError(t, err)
	_, err = again.Lock("LOCK")
	require.ErrorIs(t, err, vfs.ErrLocked)
	require.NoError(t, held.Close())
	held, err = again.Lock("LOCK")
	require.NoError(t, err)
	require.NoError(t, held.Close())
}

// TestOSWithoutDirectorySync checks that Sync succeeds on /proc, which Linux cannot sync.
func TestOSWithoutDirectorySync(t *testing.T) {
	f, err := os.Open("/proc")
	if err != nil {
		t.Skip("there is no /proc")
	}
	defer func() { _ = f.Close() }()
	if f.Sync() == nil {
		t.Skip("/proc can be synced")
	}
	d, err := vfs.OS("/proc")
	require.NoError(t, err)
	require.NoError(t, d.Sync())
}

func TestOSRemovedDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "x")
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	require.NoError(t, os.Remove(dir))
	_, err = d.Create("a")
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = d.List()
	require.ErrorIs(t, err, fs.ErrNotExist)
	if runtime.GOOS != "windows" {
		require.ErrorIs(t, d.Sync(), fs.ErrNotExist)
	}
}
