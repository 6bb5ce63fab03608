package cluster_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

func startDurable(t *testing.T) (c *testcluster.Cluster, dir string) {
	t.Parallel()
	dir = t.TempDir()
	c = testcluster.Start(t, 1, func(o *cluster.Options) { o.Dir = dir })
	writeKeys(t, c.Nodes[0].Store(), 100)
	return c, dir
}

func TestTruncatedLogIsCorrupt(t *testing.T) {
	c, dir := startDurable(t)
	require.NoError(t, c.Nodes[0].Close())
	logs, err := filepath.Glob(filepath.Join(dir, "*.rlog"))
	require.NoError(t, err)
	require.NoError(t, os.Truncate(logs[len(logs)-1], 1000))
	err = c.TryOpen(0)
	require.ErrorIs(t, err, persist.ErrCorrupt)
	require.ErrorContains(t, err, "move the directory away")
}

func TestClonedDirectoryIsRejected(t *testing.T) {
	c, dir := startDurable(t)
	o := c.Options[0]
	o.Addr, o.Dir, o.Timeout = ":0", t.TempDir(), time.Minute
	require.NoError(t, os.CopyFS(o.Dir, os.DirFS(dir)))
	_, err := cluster.Open(t.Context(), o)
	require.ErrorContains(t, err, "already running at "+c.Nodes[0].Addr())
}

// requireLocal checks that the node's own copy of a numbered key has the given value.
func requireLocal(t *testing.T, node *cluster.Node, key, want int) {
	t.Helper()
	got, _, err := numberedKey(node.Local(), key).Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestRestartsLeaveFewFiles(t *testing.T) {
	c, dir := startDurable(t)
	for i := range 25 {
		require.NoError(t, numberedKey(c.Nodes[0].Store(), -1).Set(t.Context(), i))
		require.NoError(t, c.Nodes[0].Close())
		c.Open(0)
		requireLocal(t, c.Nodes[0], -1, i)
	}
	requireKeys(t, c.Nodes[0].Store(), 100)
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Less(t, len(files), 16)
}

func TestReplacedFilesStopNode(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not let a locked directory be moved or removed")
	}
	t.Parallel()
	for name, change := range map[string]func(dir string) error{
		"directory removed": func(dir string) error { return errors.Join(os.Rename(dir, dir+".old"), os.RemoveAll(dir+".old")) },
		"directory replaced": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
		},
		"manifest removed": func(dir string) error { return os.Remove(filepath.Join(dir, "NODE")) },
		"log removed": func(dir string) error {
			logs, _ := filepath.Glob(filepath.Join(dir, "*.rlog"))
			return os.Remove(logs[0])
		},
	} {
		for _, next := range []string{"write", "idle", "close"} {
			t.Run(name+"/"+next, func(t *testing.T) { testReplacedFiles(t, change, next) })
		}
	}
}

// testReplacedFiles changes the directory of a running node, and checks that the node's next action reveals it.
func testReplacedFiles(t *testing.T, change func(dir string) error, next string) {
	t.Parallel()
	var log strings.Builder
	dir := filepath.Join(t.TempDir(), "node")
	node := testcluster.Start(t, 1, func(o *cluster.Options) {
		o.Dir, o.RetryTimeout, o.Logger = dir, -1, slog.New(slog.NewTextHandler(&log, nil))
	}).Nodes[0]
	require.NoError(t, change(dir))
	before, _ := os.ReadFile(filepath.Join(dir, "NODE"))
	if next == "write" {
		require.Error(t, numberedKey(node.Store(), 0).Set(t.Context(), 0))
	}
	if next != "close" {
		require.Eventually(t, func() bool {
			return strings.Contains(strings.Join(node.Status().Problems, ""), vfs.ErrReplaced.Error())
		}, 3*time.Minute, time.Millisecond)
		require.ErrorIs(t, node.Err(), vfs.ErrReplaced)
	}
	require.ErrorIs(t, node.Close(), vfs.ErrReplaced)
	require.Contains(t, log.String(), vfs.ErrReplaced.Error())
	require.NotContains(t, log.String(), "withheld")
	after, _ := os.ReadFile(filepath.Join(dir, "NODE"))
	require.Equal(t, before, after)
}
