package metrics

import (
	"reflect"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Store returns a source for the keyspace of all databases of s, its persistence and its replication. After s is
// closed, the source reports only reside.up, which is then 0. For a store of package remote it also reports calls
// and connections, and its keyspace metrics describe the near cache. For either store of a cluster node it also
// reports the state of the cluster, and its keyspace metrics describe the node's copies.
func Store(name string, s *store.Store) Source {
	persistent := func(k store.PersistenceStatus) bool { return k.History != "" }
	return Source{label: "store", name: name, isNil: s == nil, groups: []metricGroup{
		newGroup(upMetrics, func() (bool, bool) { return isOpen(s), true }),
		storeGroup(s, keyspaceMetrics, keyspaceOf, nil),
		storeGroup(s, snapshotMetrics, (*store.Store).PersistenceStatus, persistent),
		storeGroup(s, logMetrics, (*store.Store).PersistenceStatus, func(k store.PersistenceStatus) bool { return k.LogOn }),
		storeGroup(s, backupMetrics, (*store.Store).PersistenceStatus, func(k store.PersistenceStatus) bool {
			return k.Backup.On
		}),
		storeGroup(s, followerMetrics, (*store.Store).ReplicationStatus, nil),
		storeGroup(s, replicaMetrics, psync.StatusOf, nil),
		storeGroup(s, linkMetrics, psync.StatusOf, func(l psync.Status) bool {
			return l.Phase != psync.Unlinked || l.Address != ""
		}),
		storeGroup(s, remoteMetrics, remoteOf, func(store.RemoteStats) bool { return bridge.Target(s).Remote != nil }),
		newGroup(clusterMetrics, func() (cluster, bool) { return clusterOf(s) }),
	}}
}

func remoteOf(s *store.Store) store.RemoteStats { return s.Stats().Remote }

// Cache returns a source for c, which is a *cache.Cache of any key and value types.
func Cache(name string, c interface{ Stats() types.CacheStats }) Source {
	return Source{label: "cache", name: name, isNil: isNil(c), groups: []metricGroup{
		newGroup(cacheMetrics, func() (types.CacheStats, bool) { return c.Stats(), true }),
	}}
}

func isNil(x any) bool {
	v := reflect.ValueOf(x)
	return x == nil || (v.Kind() == reflect.Pointer && v.IsNil())
}

func isOpen(s *store.Store) bool { return !bridge.Engine(s).Closed() }

// storeGroup returns a group of the metrics in defs, whose values are read from the result of status(s). The group
// reports nothing once s is closed. If the callback applies is not nil, the group also reports nothing whenever
// that callback returns false for the status.
func storeGroup[S any](s *store.Store, defs []metricDef[S], status func(*store.Store) S, applies func(S) bool) metricGroup {
	return newGroup(defs, func() (now S, ok bool) {
		if !isOpen(s) {
			return now, false
		}
		now = status(s)
		return now, applies == nil || applies(now)
	})
}

// keyspace holds a store's statistics with its number of keys and its memory limit.
type keyspace struct {
	store.Stats
	keys, limit int64
}

func keyspaceOf(s *store.Store) keyspace {
	e := bridge.Target(s).Engine
	k := keyspace{Stats: s.Stats(), limit: e.Config().MaxMemory}
	for db := range e.Databases() {
		k.keys += e.Len(db)
	}
	if node := bridge.Node(s); node != nil {
		k.TableHistory = 0 // that of a local store has the copies already
		for shard := range node.View().Shards {
			e := node.Copy(shard)
			stats := e.Stats()
			k.keys += e.Len(0)
			k.Memory += e.Memory()
			k.TableHistory += e.HistoryMemory()
			k.Hits += stats.Hits
			k.Misses += stats.Misses
			k.Panics += e.Panics().Count
		}
	}
	return k
}
