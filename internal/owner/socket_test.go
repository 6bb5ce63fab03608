//go:build unix

package owner

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

func TestLongPathWithoutProc(t *testing.T) {
	defer func(was bool) { hasProc = was }(hasProc)
	hasProc = false
	base := testenv.SocketDir(t)
	t.Setenv("HOME", base)
	t.Setenv("XDG_CACHE_HOME", base)
	dir := filepath.Join(base, strings.Repeat("long", 40))
	require.NoError(t, os.Mkdir(dir, 0o700))
	link := filepath.Join(base, "short")
	require.NoError(t, os.Symlink(dir, link))

	l, err := Listen(dir)
	require.NoError(t, err)
	defer l.Remove()
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = io.WriteString(c, "+PONG\r\n")
			_, _ = io.Copy(c, c)
		}
	}()
	c, err := Connect(t.Context(), link)
	require.NoError(t, err)
	require.NoError(t, c.Close())

	sockets, err := os.Stat(filepath.Dir(l.path))
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o700), sockets.Mode().Perm())
}

func TestRootLeavesSocketToDirectorysUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	const user = 4321
	dir := testenv.SocketDir(t)
	require.NoError(t, os.Chown(dir, user, user))
	l, err := Listen(dir)
	require.NoError(t, err)
	defer l.Remove()

	info, err := os.Stat(l.path)
	require.NoError(t, err)
	require.EqualValues(t, user, info.Sys().(*syscall.Stat_t).Uid)
	require.Equal(t, fs.FileMode(0o600), info.Mode().Perm())
}

func TestRemoveSparesAnotherOwnersSocket(t *testing.T) {
	dir := filepath.Join(testenv.SocketDir(t), "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	old, err := Listen(dir)
	require.NoError(t, err)
	require.NoError(t, os.Rename(dir, dir+".old"))
	require.NoError(t, os.Mkdir(dir, 0o700))
	l, err := Listen(dir)
	require.NoError(t, err)
	defer l.Remove()

	old.Remove()
	require.FileExists(t, l.path)
}
