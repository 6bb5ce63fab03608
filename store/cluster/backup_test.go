package cluster_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	from := testcluster.Start(t, 3, func(o *cluster.Options) { o.Shards, o.Copies = 4, 2 })
	s := from.Nodes[0].Store()
	keys := testenv.Short(1000, 200)
	writeKeys(t, s, keys)
	require.NoError(t, types.NewString[string](s, "long").SetFor(ctx, strings.Repeat("x", 3<<20), time.Hour))
	forEachKey(t, 1000, func(i int) error {
		_, err := types.NewHash[int, string](s, "hash").Set(ctx, i, strings.Repeat("x", i))
		return err
	})
	for _, node := range from.Nodes {
		sendInline(t, node, nil, `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() return 7 end)"`)
	}
	var backup bytes.Buffer
	require.NoError(t, from.Nodes[1].Backup(ctx, &backup))

	single := store.New(store.Options{})
	defer func() { require.NoError(t, single.Close()) }()
	require.NoError(t, single.Restore(ctx, bytes.NewReader(backup.Bytes())))
	to := testcluster.Start(t, 1, func(o *cluster.Options) { o.Shards = 3 }).Nodes[0]
	require.ErrorIs(t, to.Restore(ctx, bytes.NewReader(backup.Bytes()[:backup.Len()-1])), persist.ErrCorrupt)
	require.NoError(t, to.Restore(ctx, bytes.NewReader(backup.Bytes())))
	require.ErrorIs(t, to.Restore(ctx, bytes.NewReader(backup.Bytes())), cluster.ErrNotEmpty)

	for _, policy := range []store.Policy{store.NoEviction, store.AllKeysLRU} {
		small := testcluster.Start(t, 1, func(o *cluster.Options) { o.MaxMemory, o.Eviction = 10000, policy }).Nodes[0]
		require.ErrorContains(t, small.Restore(ctx, bytes.NewReader(backup.Bytes())), "does not fit")
	}

	require.Equal(t, ":7", sendInline(t, to, nil, "FCALL f 1 foo"))
	for _, s := range []*store.Store{single, to.Store()} {
		requireKeys(t, s, keys)
		ttl, _, err := s.TTL(ctx, "long")
		require.NoError(t, err)
		require.Greater(t, ttl, 30*time.Minute)
		fields, err := types.NewHash[int, string](s, "hash").Len(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 1000, fields)
	}
}

// requireBackupStale checks the stale shards of a backup, and that it has the given number of keys from writeKeys.
func requireBackupStale(t *testing.T, node *cluster.Node, keys int, want ...int) {
	t.Helper()
	var backup bytes.Buffer
	stale, err := node.BackupStale(t.Context(), &backup)
	require.NoError(t, err)
	require.Equal(t, want, stale)
	single := store.New(store.Options{})
	defer func() { require.NoError(t, single.Close()) }()
	require.NoError(t, single.Restore(t.Context(), &backup))
	requireKeys(t, single, keys)
}

func TestBackupStaleWithoutMajority(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, func(o *cluster.Options) { steady(o); o.Copies = 2 })
	c.Await(func(s cluster.Status) bool { return len(s.Shards[0].Members) == 2 })
	leader := c.Leader(0)
	follower, spare := (leader+1)%3, (leader+2)%3
	if s := c.Nodes[spare].Status(); s.Shards[0].Members[0].Node == s.Self || s.Shards[0].Members[1].Node == s.Self {
		follower, spare = spare, follower
	}
	node := c.Nodes[spare]
	writeKeys(t, node.Store(), 100)
	requireBackupStale(t, node, 100)
	require.Eventually(t, func() bool { return succeeded(c.Nodes[follower].Local().Len(t.Context())) == 100 },
		testenv.HangTimeout, time.Millisecond)

	c.Kill(leader)
	requireBackupStale(t, node, 100, 0)
	requireBackupStale(t, c.Nodes[follower], 100, 0)
	var backup bytes.Buffer
	err := node.Backup(t.Context(), &backup)
	require.ErrorIs(t, err, cluster.ErrUnavailable)
	require.ErrorContains(t, err, "BackupStale")

	c.Kill(follower)
	_, err = node.BackupStale(t.Context(), &backup)
	require.ErrorIs(t, err, cluster.ErrUnavailable)
	require.ErrorContains(t, err, "no reachable node has a copy")
	require.Zero(t, backup.Len())

	c.Kill(spare)
	_, err = node.BackupStale(t.Context(), &backup)
	require.ErrorIs(t, err, node.Err())
}

func TestRestoreRejectsOtherDatabases(t *testing.T) {
	t.Parallel()
	single := store.New(store.Options{})
	defer func() { require.NoError(t, single.Close()) }()
	writeKeys(t, single.Select(2), 1)
	var backup bytes.Buffer
	_, err := single.Backup(t.Context(), &backup)
	require.NoError(t, err)
	require.ErrorContains(t, testcluster.Start(t, 1, nil).Nodes[0].Restore(t.Context(), &backup), "database 2")
}
