//go:build unix

package vfs

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func writeString(text string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	}
}

func readString(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(b)
}

func TestReplaceFileKeepsModeAndOwner(t *testing.T) {
	eachReplace(t, func(t *testing.T, replace replaceFunc) {
		name := filepath.Join(t.TempDir(), "f")
		require.NoError(t, replace(name, writeString("one")))
		require.NoError(t, os.Chmod(name, 0o644))
		if os.Getuid() == 0 {
			require.NoError(t, os.Chown(name, 4321, 4322))
		}
		was, err := os.Stat(name)
		require.NoError(t, err)
		require.NoError(t, replace(name, writeString("another")))
		now, err := os.Stat(name)
		require.NoError(t, err)
		require.Equal(t, "another", readString(t, name))
		require.Equal(t, was.Mode(), now.Mode())
		a, b := was.Sys().(*syscall.Stat_t), now.Sys().(*syscall.Stat_t)
		require.Equal(t, []uint32{a.Uid, a.Gid}, []uint32{b.Uid, b.Gid})
	})
}

func TestReplaceFileFailureKeepsOldContent(t *testing.T) {
	eachReplace(t, func(t *testing.T, replace replaceFunc) {
		dir := t.TempDir()
		name, full := filepath.Join(dir, "f"), errors.New("the disk is full")
		half := func(w io.Writer) error { return errors.Join(writeString("half")(w), full) }
		require.ErrorIs(t, replace(name, half), full)
		require.NoFileExists(t, name)
		require.NoError(t, replace(name, writeString("whole")))
		require.ErrorIs(t, replace(name, half), full)
		require.Equal(t, "whole", readString(t, name))
		left, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, left, 1)
		require.ErrorIs(t, replace(dir, writeString("x")), syscall.EISDIR)
	})
}

// TestReplaceFileFollowsLinks covers links to existing and to missing files.
func TestReplaceFileFollowsLinks(t *testing.T) {
	eachReplace(t, func(t *testing.T, replace replaceFunc) {
		dir := t.TempDir()
		in := func(name string) string { return filepath.Join(dir, name) }
		require.NoError(t, os.MkdirAll(in("a/b"), 0o700))
		require.NoError(t, os.Symlink("a/b", in("door")))
		require.NoError(t, os.Symlink("../f", in("a/b/link")))
		require.NoError(t, os.Symlink("door/link", in("first")))
		for _, text := range []string{"new", "changed"} {
			require.NoError(t, replace(in("first"), writeString(text)))
			require.Equal(t, text, readString(t, in("a/f")))
			for _, link := range []string{"first", "a/b/link"} {
				info, err := os.Lstat(in(link))
				require.NoError(t, err)
				require.Equal(t, os.ModeSymlink, info.Mode().Type())
			}
		}
		require.NoError(t, os.Symlink("round", in("round")))
		require.ErrorIs(t, replace(in("round"), writeString("x")), syscall.ELOOP)
	})
}

func TestReplaceFileWritesToPipe(t *testing.T) {
	eachReplace(t, func(t *testing.T, replace replaceFunc) {
		name := filepath.Join(t.TempDir(), "pipe")
		require.NoError(t, syscall.Mkfifo(name, 0o600))
		read := make(chan string, 1)
		go func() {
			b, _ := os.ReadFile(name)
			read <- string(b)
		}()
		require.NoError(t, replace(name, writeString("hello")))
		require.Equal(t, "hello", <-read)
		requireType(t, name, os.ModeNamedPipe)
	})
}

func requireType(t *testing.T, name string, kind os.FileMode) {
	t.Helper()
	info, err := os.Lstat(name)
	require.NoError(t, err)
	require.Equal(t, kind, info.Mode().Type())
}

// TestReplaceFileWritesToUnlinkedFile reaches the file through /proc/self/fd.
func TestReplaceFileWritesToUnlinkedFile(t *testing.T) {
	eachReplace(t, func(t *testing.T, replace replaceFunc) {
		f, err := os.Create(filepath.Join(t.TempDir(), "f"))
		require.NoError(t, err)
		defer func() { _ = f.Close() }()
		require.NoError(t, os.Remove(f.Name()))
		name := filepath.Join("/proc/self/fd", strconv.Itoa(int(f.Fd())))
		if _, err := os.Stat(name); err != nil {
			t.Skip("this system has no /proc/self/fd: ", err)
		}
		require.NoError(t, replace(name, writeString("hello")))
		b := make([]byte, 5)
		_, err = f.ReadAt(b, 0)
		require.NoError(t, err)
		require.Equal(t, "hello", string(b))
		require.NoFileExists(t, f.Name())
	})
}

type replaceFunc func(string, func(io.Writer) error) error

func eachReplace(t *testing.T, test func(*testing.T, replaceFunc)) {
	t.Run("ReplaceFile", func(t *testing.T) { test(t, ReplaceFile) })
	t.Run("ReplaceManagedFile", func(t *testing.T) { test(t, ReplaceManagedFile) })
}

func TestReplaceManagedFileCleansUpAfterCrash(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, ReplaceManagedFile("new/dir/f", writeString("old")))
	t.Chdir("new/dir")
	require.NoError(t, os.WriteFile("f.tmp", []byte("half"), 0o644))
	require.NoError(t, os.Link("f", "f.tmp"+backupSuffix))
	require.NoError(t, ReplaceManagedFile("f", func(w io.Writer) error {
		info, err := os.Stat("f.tmp")
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
		return writeString("new")(w)
	}))
	require.Equal(t, "new", readString(t, "f"))
	left, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Len(t, left, 1)
}
