package cluster_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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

func TestDeletedDirectoryStopsNode(t *testing.T) {
	c, dir := startDurable(t)
	require.NoError(t, os.RemoveAll(dir))
	require.Eventually(t, func() bool { return c.Nodes[0].Err() != nil }, time.Minute, 10*time.Millisecond)
	require.ErrorContains(t, c.Nodes[0].Err(), "was deleted")
}
