package cluster_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

func startFrom(o *cluster.Options, backup []byte) {
	o.MaxBackupAge = time.Hour
	o.InitialBackup = func(context.Context) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(backup)), nil }
}

func failBackup(context.Context) (io.ReadCloser, error) { return nil, fs.ErrNotExist }

func TestInitialBackup(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	from := testcluster.Start(t, 1, func(o *cluster.Options) { o.Shards = 2 }).Nodes[0]
	keys := testenv.Short(1000, 200)
	writeKeys(t, from.Store(), keys)
	long := strings.Repeat("x", 3<<20) // spans several chunks
	require.NoError(t, types.NewString[string](from.Store(), "long").SetFor(ctx, long, time.Hour))
	sendInline(t, from, nil, `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() return 7 end)"`)
	var backup bytes.Buffer
	compressed := gzip.NewWriter(&backup)
	require.NoError(t, from.Backup(ctx, compressed))
	require.NoError(t, compressed.Close())

	c := testcluster.Start(t, 3, func(o *cluster.Options) {
		o.Shards = 3
		o.Dir = t.TempDir()
		startFrom(o, backup.Bytes())
	})
	require.NoError(t, types.NewString[string](c.Nodes[0].Store(), "later").Set(ctx, "write"))

	// A cluster that has directories never opens the backup again.
	c.Close()
	for i := range c.Options {
		c.Options[i].InitialBackup = failBackup
	}
	c.Open(0, 1, 2)
	s := c.Nodes[1].Store()
	requireKeys(t, s, keys)
	count, err := s.Len(ctx)
	require.NoError(t, err)
	require.EqualValues(t, keys+2, count)
	got, _, err := types.NewString[string](s, "long").Get(ctx)
	require.NoError(t, err)
	require.Len(t, got, len(long))
	ttl, _, err := s.TTL(ctx, "long")
	require.NoError(t, err)
	require.Greater(t, ttl, 30*time.Minute)

	single := testcluster.Start(t, 1, func(o *cluster.Options) {
		o.Shards = 3
		startFrom(o, backup.Bytes())
	})
	for _, key := range []string{"a", "b", "c"} { // one in each shard
		require.Equal(t, ":7", sendInline(t, single.Nodes[0], nil, "FCALL f 1 "+key))
	}
}

// backupOfDatabase returns the backup of a single store that has one key of 10 kB in the given database.
func backupOfDatabase(t *testing.T, db int) []byte {
	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	require.NoError(t, types.NewString[string](s.Select(db), "k").Set(t.Context(), strings.Repeat("x", 10000)))
	var backup bytes.Buffer
	_, err := s.Backup(t.Context(), &backup)
	require.NoError(t, err)
	return backup.Bytes()
}

func TestBadInitialBackupChangesNothing(t *testing.T) {
	t.Parallel()
	backup := backupOfDatabase(t, 0)
	good := singleNode()
	good.Dir = t.TempDir()
	startFrom(&good, backup)
	for want, change := range map[string]func(*cluster.Options){
		"requires Options.MaxBackupAge": func(o *cluster.Options) { o.Dir, o.MaxBackupAge = "", 0 },
		"MaxBackupAge is 1ns":           func(o *cluster.Options) { o.MaxBackupAge = 1 },
		"does not exist":                func(o *cluster.Options) { o.InitialBackup = failBackup },
		"corrupt":                       func(o *cluster.Options) { startFrom(o, backup[:len(backup)-1]) },
		"keys in database 1":            func(o *cluster.Options) { startFrom(o, backupOfDatabase(t, 1)) },
		"does not fit":                  func(o *cluster.Options) { o.MaxMemory = 1000 },
	} {
		o := good
		change(&o)
		_, err := cluster.Open(t.Context(), o)
		require.ErrorContains(t, err, want)
	}
	requireOpensWithKeys(t, good, 1)
}

func TestInitialBackupMayBeAbsent(t *testing.T) {
	t.Parallel()
	o := singleNode()
	o.MaxBackupAge = time.Hour
	o.InitialBackup = func(context.Context) (io.ReadCloser, error) { return nil, nil }
	requireOpensWithKeys(t, o, 0)
}

func requireOpensWithKeys(t *testing.T, o cluster.Options, want int64) {
	t.Helper()
	node, err := cluster.Open(t.Context(), o)
	require.NoError(t, err)
	defer func() { require.NoError(t, node.Close()) }()
	count, err := node.Store().Len(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, count)
}

func TestOpenGivesUpOnStalledBackup(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := singleNode()
	o.MaxBackupAge = time.Hour
	o.InitialBackup = func(context.Context) (io.ReadCloser, error) {
		r, w := io.Pipe()
		go func() {
			_, _ = w.Write([]byte("R"))
			cancel()
		}()
		return r, nil
	}
	_, err := cluster.Open(ctx, o)
	require.ErrorIs(t, err, context.Canceled)
}
