package metrics_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

type values = map[string]float64

func read(s metrics.Source) values {
	all := values{}
	for m, v := range s.Read() {
		all[strings.TrimPrefix(m.Name, "reside.")] = v
	}
	return all
}

func newStore(t *testing.T, o store.Options) (*store.Store, metrics.Source) {
	s := store.New(o)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s, metrics.Store("s", s)
}

func TestKeyspace(t *testing.T) {
	s, source := newStore(t, store.Options{MaxMemory: 1 << 20})
	for db := range 3 {
		require.NoError(t, types.NewString[int](s.Select(db), "k").Set(t.Context(), 1))
	}
	for _, key := range []string{"k", "k", "none"} {
		_, _, err := types.NewString[int](s, key).Get(t.Context())
		require.NoError(t, err)
	}
	have := read(source)
	require.Subset(t, have, values{"up": 1, "keyspace.keys": 3, "keyspace.hits": 2, "keyspace.misses": 1, "memory.limit": 1 << 20, "memory.usage": float64(s.Stats().Memory)})
	for _, name := range []string{"log.size", "snapshot.saves", "replication.link.up", "remote.calls"} {
		require.NotContains(t, have, name)
	}
	require.NoError(t, s.Close())
	require.Equal(t, values{"up": 0}, read(source))
}

// fixedStats is a stub for the servers of package remote, on which this module does not depend.
type fixedStats struct{ command.Remote }

func (fixedStats) Close() {}

func (fixedStats) NearStats() (hits, misses int64) { return 0, 0 }

func (fixedStats) Stats() command.RemoteStats {
	return command.RemoteStats{Calls: 1, Errors: 2, Unknown: 3, Retries: 4, Redirects: 5, Connections: 6, Dials: 7, DialFailures: 8}
}

func TestRemote(t *testing.T) {
	near, _ := newStore(t, store.Options{})
	s := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: bridge.Engine(near), Remote: fixedStats{}}))
	require.Subset(t, read(metrics.Store("s", s)), values{"remote.calls": 1, "remote.errors": 2, "remote.unknown_outcomes": 3,
		"remote.retries": 4, "remote.redirects": 5, "remote.connections": 6, "remote.dials": 7, "remote.dial_failures": 8})
	require.NoError(t, s.Close())
}

func TestDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, err := vfs.OS(t.TempDir())
		require.NoError(t, err)
		disk := vfstest.NewFaults(files)
		s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{
			Snapshots: snapdir.New(disk, snapdir.Options{}), Log: wal.Open(disk, wal.Options{})}})
		require.NoError(t, err)
		source := metrics.Store("s", s)
		require.NoError(t, s.Save(t.Context()))
		require.NoError(t, types.NewString[int](s, "k").Set(t.Context(), 1))
		require.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error { // a scrape must not wait for a transaction
			require.Subset(t, read(source), values{"snapshot.saves": 1, "snapshot.unsaved_changes": 1, "log.unsynced_changes": 1, "log.failed": 0,
				"snapshot.last_success_timestamp": float64(time.Now().Unix())})
			return nil
		}, "k"))
		disk.Inject(func(vfstest.Call) error { return syscall.ENOSPC })
		time.Sleep(time.Minute)
		require.Subset(t, read(source), values{"log.failed": 1, "snapshot.failed": 1})
		disk.Inject(nil)
		time.Sleep(time.Minute)
		require.Subset(t, read(source), values{"log.failed": 0, "snapshot.failed": 0, "log.unsynced_changes": 0})
		require.NoError(t, s.Close())
	})
}

func TestBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, without := newStore(t, store.Options{})
		require.NotContains(t, read(without), "backup.lag")

		dir := t.TempDir()
		backup := store.Backup{To: bucket.Dir(dir)}
		s, err := store.Open(t.TempDir(), store.Options{Durability: store.Durability{Backup: backup}})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		source := metrics.Store("s", s)
		require.NoError(t, s.SyncBackup(t.Context()))

		require.NoError(t, os.Rename(dir, dir+".away"))
		require.NoError(t, types.NewString[int](s, "k").Set(t.Context(), 1))
		time.Sleep(time.Minute)
		failing := read(source)
		require.NoError(t, os.Rename(dir+".away", dir))
		require.Subset(t, failing, values{"backup.failed": 1, "backup.position": 0})
		require.InDelta(t, 60, failing["backup.lag"], 1)

		time.Sleep(time.Minute)
		require.Subset(t, read(source), values{"backup.failed": 0, "backup.position": 1, "backup.lag": 0})
	})
}

func TestReplication(t *testing.T) {
	becomes := func(s metrics.Source, want values) {
		t.Helper()
		require.EventuallyWithT(t, func(t *assert.CollectT) { assert.Subset(t, read(s), want) }, testenv.HangTimeout, time.Millisecond)
	}
	primary, above := newStore(t, store.Options{})
	replica, below := newStore(t, store.Options{Follower: true})
	follower, _ := newStore(t, store.Options{Follower: true})
	l, err := resp.Listen("127.0.0.1:0")
	require.NoError(t, err)
	srv := resp.NewServer(primary, resp.Options{})
	go func() { _ = srv.Serve(l) }()
	go func() { _ = psync.Follow(t.Context(), replica, psync.Options{Address: l.Addr().String()}) }()
	go func() { _ = primary.Replicate(t.Context(), follower.Follower(), replicate.Options{}) }()
	becomes(below, values{"replication.link.up": 1, "replication.is_follower": 1})
	becomes(above, values{"replication.replicas": 1, "replication.followers": 1, "replication.is_follower": 0})
	require.NoError(t, srv.Close())
	becomes(below, values{"replication.link.up": 0})
}

type fixed types.CacheStats

func (f fixed) Stats() types.CacheStats { return types.CacheStats(f) }

func TestCache(t *testing.T) {
	c := fixed{Hits: 1, Misses: 2, StaleHits: 3, Loads: 4, LoadErrors: 5, Evictions: 6, Expirations: 7, Entries: 8, Weight: 9, LoadTime: time.Second / 2}
	require.Equal(t, values{"cache.hits": 1, "cache.misses": 2, "cache.stale_hits": 3, "cache.loads": 4, "cache.load_errors": 5,
		"cache.evictions": 6, "cache.expirations": 7, "cache.entries": 8, "cache.weight": 9, "cache.load_time": 0.5}, read(metrics.Cache("c", c)))
}

func TestCheck(t *testing.T) {
	s, good := newStore(t, store.Options{})
	require.NoError(t, metrics.Check(good, metrics.Cache("s", fixed{})))
	for want, bad := range map[string]metrics.Source{
		"not created by": {}, `two stores are named "s"`: good, "must be non-empty": metrics.Store("", s), "UTF-8": metrics.Store("\xff", s),
		`store "a" is nil`: metrics.Store("a", nil), `cache "b" is nil`: metrics.Cache("b", nil), `cache "c" is nil`: metrics.Cache("c", (*types.Cache[int, int])(nil)),
	} {
		require.ErrorContains(t, metrics.Check(good, bad), want)
	}
}

func TestAdaptersHaveIndependentDependencies(t *testing.T) {
	for pkg, other := range map[string]string{"./prommetrics": "opentelemetry", "./otelmetrics": "prometheus"} {
		out, err := exec.Command("go", "list", "-deps", pkg).Output()
		require.NoError(t, err)
		require.NotContains(t, string(out), other)
	}
}
