//go:build unix

package file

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

func put(text string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	}
}

func content(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(b)
}

// TestAFileKeepsItsModeAndOwner replaces a file.
func TestAFileKeepsItsModeAndOwner(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	require.NoError(t, Write(name, put("one")))
	require.NoError(t, os.Chmod(name, 0o644))
	if os.Getuid() == 0 {
		require.NoError(t, os.Chown(name, 4321, 4322))
	}
	was, err := os.Stat(name)
	require.NoError(t, err)
	require.NoError(t, Write(name, put("another")))
	now, err := os.Stat(name)
	require.NoError(t, err)
	require.Equal(t, "another", content(t, name))
	require.Equal(t, was.Mode(), now.Mode())
	a, b := was.Sys().(*syscall.Stat_t), now.Sys().(*syscall.Stat_t)
	require.Equal(t, []uint32{a.Uid, a.Gid}, []uint32{b.Uid, b.Gid})
}

// TestAFailureLeavesWhatIsThere fails in the middle.
func TestAFailureLeavesWhatIsThere(t *testing.T) {
	dir := t.TempDir()
	name, full := filepath.Join(dir, "f"), errors.New("the disk is full")
	half := func(w io.Writer) error { return errors.Join(put("half")(w), full) }
	require.ErrorIs(t, Write(name, half), full)
	require.NoFileExists(t, name)
	require.NoError(t, Write(name, put("whole")))
	require.ErrorIs(t, Write(name, half), full)
	require.Equal(t, "whole", content(t, name))
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.ErrorIs(t, Write(dir, put("x")), syscall.EISDIR)
}

// TestWhatIsBehindALinkIsWritten goes through links to a file, and to one that is not yet
// there.
func TestWhatIsBehindALinkIsWritten(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	require.NoError(t, os.MkdirAll(in("a/b"), 0o700))
	require.NoError(t, os.Symlink("a/b", in("door")))
	require.NoError(t, os.Symlink("../f", in("a/b/link")))
	require.NoError(t, os.Symlink("door/link", in("first")))
	for _, text := range []string{"new", "changed"} {
		require.NoError(t, Write(in("first"), put(text)))
		require.Equal(t, text, content(t, in("a/f")))
		for _, link := range []string{"first", "a/b/link"} {
			info, err := os.Lstat(in(link))
			require.NoError(t, err)
			require.Equal(t, os.ModeSymlink, info.Mode().Type())
		}
	}
	require.NoError(t, os.Symlink("round", in("round")))
	require.ErrorIs(t, Write(in("round"), put("x")), syscall.ELOOP)
}

// TestAPipeIsWrittenTo has somebody read at the other end.
func TestAPipeIsWrittenTo(t *testing.T) {
	name := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(name, 0o600))
	read := make(chan string, 1)
	go func() {
		b, _ := os.ReadFile(name)
		read <- string(b)
	}()
	require.NoError(t, Write(name, put("hello")))
	require.Equal(t, "hello", <-read)
	stays(t, name, os.ModeNamedPipe)
}

func stays(t *testing.T, name string, kind os.FileMode) {
	t.Helper()
	info, err := os.Lstat(name)
	require.NoError(t, err)
	require.Equal(t, kind, info.Mode().Type())
}

// TestAFileWithoutAName is written to through its descriptor.
func TestAFileWithoutAName(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "f"))
	require.NoError(t, err)
	defer func() { _ = f.Close() }()
	require.NoError(t, os.Remove(f.Name()))
	name := filepath.Join("/proc/self/fd", strconv.Itoa(int(f.Fd())))
	if _, err := os.Stat(name); err != nil {
		t.Skip("this system has no names for descriptors: ", err)
	}
	require.NoError(t, Write(name, put("hello")))
	b := make([]byte, 5)
	_, err = f.ReadAt(b, 0)
	require.NoError(t, err)
	require.Equal(t, "hello", string(b))
	require.NoFileExists(t, f.Name())
}
