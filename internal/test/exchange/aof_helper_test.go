package exchange

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// mustDo sends a command, which must not fail.
func mustDo(t testing.TB, c *oracle.Client, words ...string) oracle.Value {
	v, err := c.Do(words...)
	require.NoError(t, err, "%.100q", words)
	require.NotEqual(t, byte('-'), v.Kind, "%.100q: %s", words, v)
	return v
}

// redisStartupError requires redis-server to fail to start in dir and returns its output.
func redisStartupError(t testing.TB, dir string) string {
	bin := oracle.LookPath(t, "redis-server")
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, bin, "--appendonly", "yes", "--dir", dir, "--port", "0", "--unixsocket", filepath.Join(testenv.SocketDir(t), "socket")).CombinedOutput()
	require.Error(t, err, "%s", out)
	require.NoError(t, ctx.Err(), "expected redis-server to refuse to start: %s", out)
	return string(out)
}

// newStore returns an empty in-memory store.
func newStore(t testing.TB) *store.Store {
	s := store.New(store.Options{})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// storeContents returns a listing of the keys and values in s, as read by a RESP client.
func storeContents(t testing.TB, s *store.Store) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	srv := resp.NewServer(s, resp.Options{})
	go func() { _ = srv.Serve(l) }()
	defer func() { _ = srv.Close() }()
	c, err := oracle.Dial(l.Addr().String(), 2)
	require.NoError(t, err)
	defer c.Close()
	return oracle.Contents(t, c)
}

// write creates files in a temporary directory and returns its path.
func writeFiles(t testing.TB, files map[string]string) (dir string) {
	dir = t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}
