package vfs_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
)

// mountExFAT mounts an exFAT image with FUSE for the duration of the test and returns its path. That file system gives
// a file a new inode number once the kernel has dropped it from its cache.
func mountExFAT(t *testing.T) string {
	t.Helper()
	run := func(name string, args ...string) string {
		out, err := exec.Command(name, args...).CombinedOutput()
		if err != nil {
			t.Skipf("root, exfat-fuse and exfatprogs are needed: %s: %v: %s", name, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	image := filepath.Join(t.TempDir(), "image")
	require.NoError(t, os.WriteFile(image, nil, 0o600))
	require.NoError(t, os.Truncate(image, 16<<20))
	run("mkfs.exfat", image)
	device := run("losetup", "--find", "--show", image)
	t.Cleanup(func() { require.NoError(t, exec.Command("losetup", "--detach", device).Run()) })
	dir := t.TempDir()
	run("mount.exfat-fuse", device, dir)
	unmountAtEnd(t, dir)
	return dir
}

// renumber makes the FUSE file system at mount assign new inode numbers to the files that are not open.
func renumber(t *testing.T, mount string) {
	t.Helper()
	witness := filepath.Join(mount, "witness")
	require.NoError(t, os.WriteFile(witness, nil, 0o600))
	before, err := os.Stat(witness)
	require.NoError(t, err)

	// A remount drops the unused directory entries of this mount only. The kernel tells FUSE asynchronously.
	for range 1000 {
		require.NoError(t, syscall.Mount("", mount, "", syscall.MS_REMOUNT, ""))
		require.NoError(t, syscall.Statfs(mount, new(syscall.Statfs_t)))
		after, err := os.Stat(witness)
		require.NoError(t, err)
		if !os.SameFile(before, after) {
			return
		}
	}
	t.Skip("this file system retains its inode numbers")
}

// lockDir returns the locked FS of dir.
func lockDir(t *testing.T, dir string) vfs.FS {
	t.Helper()
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	lock, err := d.Lock("LOCK")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, lock.Close()) })
	return d
}

// replaceByCopy replaces the file at path by another with the same content.
func replaceByCopy(path string) error {
	b, err := os.ReadFile(path)
	return errors.Join(err, os.WriteFile(path+"~", b, 0o600), os.Rename(path+"~", path))
}

func TestRenumberedFilesAreNotReplaced(t *testing.T) {
	mount := mountExFAT(t)
	dir := filepath.Join(mount, "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "opened"), []byte("old"), 0o600))
	d := lockDir(t, dir)
	require.Equal(t, "old", content(t, d, "opened"))
	for _, name := range []string{"created", "renamed", "temporary", "removed", "replaced", "moved"} {
		put(t, d, name, name)
	}
	require.NoError(t, d.Rename("temporary", "renamed"))
	require.Error(t, d.Rename("missing", "created"))

	renumber(t, mount)
	require.NoError(t, vfs.Check(d))
	require.NoError(t, open(t, d, "created").Sync())

	require.NoError(t, os.Remove(filepath.Join(dir, "removed")))
	require.NoError(t, replaceByCopy(filepath.Join(dir, "replaced")))
	require.NoError(t, os.Rename(filepath.Join(dir, "moved"), filepath.Join(mount, "moved")))
	renumber(t, mount)
	names, err := vfs.Replaced(d)
	require.NoError(t, err)
	require.Equal(t, []string{"moved", "removed", "replaced"}, names)

	require.NoError(t, os.Rename(dir, dir+".old"))
	require.NoError(t, os.Mkdir(dir, 0o700))
	_, err = vfs.Replaced(d)
	require.ErrorIs(t, err, vfs.ErrReplaced)
}

// openFilesIn returns the names of the files in dir that the process has open.
func openFilesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	links, err := filepath.Glob("/proc/self/fd/*")
	require.NoError(t, err)
	for _, link := range links {
		path, _ := os.Readlink(link) // the descriptor of Glob is closed by now
		if name, ok := strings.CutPrefix(path, dir+"/"); ok {
			names = append(names, name)
		}
	}
	return names
}

// TestTrackedFilesAreReleased checks that no descriptor retains the disk space of a file that is gone.
func TestTrackedFilesAreReleased(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	lock, err := d.Lock("LOCK")
	require.NoError(t, err)
	for _, name := range []string{"a", "b", "c", "removed", "replaced", "recreated"} {
		put(t, d, name, name)
	}
	require.Equal(t, "a", content(t, d, "a"))
	require.NoError(t, d.Rename("a", "b"))
	require.NoError(t, d.Remove("c"))
	require.NoError(t, os.Remove(filepath.Join(dir, "recreated")))
	put(t, d, "recreated", "new")
	require.NoError(t, os.Remove(filepath.Join(dir, "removed")))
	require.NoError(t, replaceByCopy(filepath.Join(dir, "replaced")))

	for range 2 {
		names, err := vfs.Replaced(d)
		require.NoError(t, err)
		require.Equal(t, []string{"removed", "replaced"}, names)
		require.ElementsMatch(t, []string{"LOCK", "b", "recreated"}, openFilesIn(t, dir))
	}
	require.NoError(t, lock.Close())
	require.Empty(t, openFilesIn(t, dir))
}

func TestFilesOfMovedDirectoryAreNotLost(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	d := lockDir(t, dir)
	put(t, d, "a", "hello")
	f := open(t, d, "a")
	require.NoError(t, os.Rename(dir, dir+".aside"))
	require.ErrorIs(t, f.Sync(), vfs.ErrReplaced)
	require.NoError(t, os.Rename(dir+".aside", dir))
	require.NoError(t, f.Sync())
	require.NoError(t, vfs.Check(d))
}
