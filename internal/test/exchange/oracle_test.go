package exchange

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// TestMain fails the run if a test leaks a goroutine.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// realFiles returns the directory of RDB files written by real servers: $RESIDE_RDB_FILES, or shared/rdb next to
// the repository. It skips the test if the directory does not exist.
func realFiles(t testing.TB) string {
	dir := os.Getenv("RESIDE_RDB_FILES")
	if dir == "" {
		dir = filepath.Join("..", "..", "..", "shared", "rdb")
	}
	if _, err := os.Stat(dir); err != nil {
		t.Skip("needs the RDB files of real servers in ../shared/rdb")
	}
	return dir
}

// serve starts a RESP server for s and returns its address.
func serve(t testing.TB, s *store.Store) (addr string) { return serveWith(t, s, resp.Options{}) }

func serveWith(t testing.TB, s *store.Store, o resp.Options) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	srv := resp.NewServer(s, o)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
	return l.Addr().String()
}

// dial returns a client for addr that is closed when the test ends.
func dial(t testing.TB, addr string) *oracle.Client {
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func do(t testing.TB, c *oracle.Client, words ...string) oracle.Value {
	v, err := c.Do(words...)
	require.NoError(t, err, "%.100q", words)
	return v
}

// openFile opens a store on a directory whose dump.rdb contains b.
func openFile(t testing.TB, b []byte) (*store.Store, error) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, rdb.FileName), b, 0o600))
	d, err := rdb.At(dir, rdb.Options{})
	require.NoError(t, err)
	s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{Snapshots: d, Save: []store.SaveRule{}}})
	if err == nil {
		t.Cleanup(func() { _ = s.Close() })
	}
	return s, err
}
