package cluster_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

// startWithSpare starts a durable cluster whose only copy is on node 0.
func startWithSpare(t *testing.T) *testcluster.Cluster {
	t.Parallel()
	c := testcluster.Start(t, 1, func(o *cluster.Options) { steady(o); o.Size, o.Copies, o.Dir = 1, 1, t.TempDir() })
	writeKeys(t, c.Nodes[0].Store(), 100)
	c.Add()
	c.Await(func(s cluster.Status) bool { return s.Ready && len(s.Nodes) == 2 })
	return c
}

func TestCloseHandsOverLastCopy(t *testing.T) {
	c := startWithSpare(t)
	require.NoError(t, c.Nodes[0].Close())
	requireKeys(t, c.Nodes[1].Store(), 100)
	require.NoError(t, c.Nodes[1].Close())
}

func TestShutdownReportsUnfinishedHandover(t *testing.T) {
	c := startWithSpare(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := c.Nodes[0].Shutdown(ctx)
	require.ErrorIs(t, err, cluster.ErrHandover)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, err, c.Nodes[0].Close())
	require.ErrorIs(t, c.Nodes[0].Err(), store.ErrClosed)
	c.Open(0)
	requireKeys(t, c.Nodes[1].Store(), 100)
}

func TestMissingDirIsLogged(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	dir, logger := t.TempDir(), slog.New(slog.NewTextHandler(&log, nil))
	c := testcluster.Start(t, 1, func(o *cluster.Options) { steady(o); o.Size, o.Copies, o.Dir, o.Logger = 1, 1, dir, logger })
	dir = ""
	c.Add()
	c.Await(func(s cluster.Status) bool { return s.Ready && len(s.Nodes) == 2 })
	require.NoError(t, c.Nodes[0].Close())
	require.NoError(t, c.Nodes[1].Close())
	require.Contains(t, log.String(), "set Dir or NonVoter")
	require.Contains(t, log.String(), "no node with a directory can take over")
}

func TestCloseLogsDiscardedData(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	c := testcluster.Start(t, 1, func(o *cluster.Options) { steady(o); o.Size, o.Logger = 1, slog.New(slog.NewTextHandler(&log, nil)) })
	writeKeys(t, c.Nodes[0].Store(), 100)
	c.Await(func(s cluster.Status) bool { return s.Shards[0].Keys > 0 })
	require.NoError(t, c.Nodes[0].Close())
	require.Contains(t, log.String(), "discarding data")
}
