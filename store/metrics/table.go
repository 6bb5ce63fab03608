package metrics

import (
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

var upMetrics = []metricDef[bool]{
	{Metric{"reside.up", Gauge, "", "1 while the store is open."},
		boolValue},
}

var keyspaceMetrics = []metricDef[keyspace]{
	{Metric{"reside.keyspace.keys", Gauge, "{key}", "Keys in all databases."},
		func(s keyspace) float64 { return float64(s.keys) }},
	{Metric{"reside.keyspace.hits", Counter, "{key}", "Key lookups that found the key."},
		func(s keyspace) float64 { return float64(s.Hits) }},
	{Metric{"reside.keyspace.misses", Counter, "{key}", "Key lookups that did not find the key."},
		func(s keyspace) float64 { return float64(s.Misses) }},
	{Metric{"reside.keyspace.expirations", Counter, "{key}", "Keys and hash fields that have expired."},
		func(s keyspace) float64 { return float64(s.Expired) }},
	{Metric{"reside.keyspace.evictions", Counter, "{key}", "Keys evicted because of the memory limit."},
		func(s keyspace) float64 { return float64(s.Evicted) }},
	{Metric{"reside.panics", Counter, "{panic}", "Panics that the store has recovered from."},
		func(s keyspace) float64 { return float64(s.Panics) }},
	{Metric{"reside.blocked_calls", Gauge, "{call}", "Calls currently waiting in a blocking command."},
		func(s keyspace) float64 { return float64(s.Waiting) }},
	{Metric{"reside.memory.usage", Gauge, Bytes, "Estimated memory used by all keys and their values."},
		func(s keyspace) float64 { return float64(s.Memory) }},
	{Metric{"reside.table.history", Gauge, Bytes, "Memory of the changes retained for snapshots and watchers of tables."},
		func(s keyspace) float64 { return float64(s.TableHistory) }},
	{Metric{"reside.memory.limit", Gauge, Bytes, "The memory limit (MaxMemory), or 0 if there is none."},
		func(s keyspace) float64 { return float64(s.limit) }},
}

var snapshotMetrics = []metricDef[store.PersistenceStatus]{
	{Metric{"reside.snapshot.saves", Counter, "{snapshot}", "Snapshots taken, excluding log rewrites."},
		func(s store.PersistenceStatus) float64 { return float64(s.Save.Count) }},
	{Metric{"reside.snapshot.in_progress", Gauge, "", "1 while a snapshot is in progress."},
		func(s store.PersistenceStatus) float64 { return boolValue(s.Saving) }},
	{Metric{"reside.snapshot.failed", Gauge, "", "1 if the last snapshot failed."},
		func(s store.PersistenceStatus) float64 { return boolValue(s.Save.Err != nil) }},
	{Metric{"reside.snapshot.last_duration", Gauge, Seconds, "How long the last snapshot took."},
		func(s store.PersistenceStatus) float64 { return max(s.Save.Took, 0).Seconds() }},
	{Metric{"reside.snapshot.last_success_timestamp", Gauge, Seconds, "Unix time of the last successful snapshot. Initially, the time when the store was opened."},
		func(s store.PersistenceStatus) float64 { return float64(s.LastSave) / 1000 }},
	{Metric{"reside.snapshot.unsaved_changes", Gauge, "{transaction}", "Transactions since the last snapshot."},
		func(s store.PersistenceStatus) float64 { return float64(s.Changes) }},
}

var logMetrics = []metricDef[store.PersistenceStatus]{
	{Metric{"reside.log.size", Gauge, Bytes, "Size of the log."},
		func(s store.PersistenceStatus) float64 { return float64(s.LogSize) }},
	{Metric{"reside.log.buffered", Gauge, Bytes, "Size of the records waiting to be written to the log."},
		func(s store.PersistenceStatus) float64 { return float64(s.Waiting) }},
	{Metric{"reside.log.unsynced_changes", Gauge, "{transaction}", "Transactions not yet synced to disk."},
		func(s store.PersistenceStatus) float64 { return float64(max(s.Position-s.Durable, 0)) }},
	{Metric{"reside.log.failed", Gauge, "", "1 while writes are rejected because of a log failure."},
		func(s store.PersistenceStatus) float64 { return boolValue(s.LogErr != nil) }},
	{Metric{"reside.log.rewrites", Counter, "{rewrite}", "Rewrites of the log."},
		func(s store.PersistenceStatus) float64 { return float64(s.Rewrite.Count) }},
	{Metric{"reside.log.rewrite_failed", Gauge, "", "1 if the last log rewrite failed."},
		func(s store.PersistenceStatus) float64 { return boolValue(s.Rewrite.Err != nil) }},
}

var backupMetrics = []metricDef[store.PersistenceStatus]{
	{Metric{"reside.backup.lag", Gauge, Seconds, "Age of the oldest write that the continuous backup may lack, or 0."},
		func(s store.PersistenceStatus) float64 { return s.Backup.Lag.Seconds() }},
	{Metric{"reside.backup.failed", Gauge, "", "1 if the backup's last upload or deletion failed."},
		func(s store.PersistenceStatus) float64 { return boolValue(s.Backup.Err != nil) }},
	{Metric{"reside.backup.position", Gauge, "{transaction}", "Position of the last transaction in the backup."},
		func(s store.PersistenceStatus) float64 { return float64(s.Backup.Position) }},
}

var followerMetrics = []metricDef[store.ReplicationStatus]{
	{Metric{"reside.replication.is_follower", Gauge, "", "1 for a follower or replica, 0 for a primary."},
		func(s store.ReplicationStatus) float64 { return boolValue(s.Follower) }},
	{Metric{"reside.replication.followers", Gauge, "{follower}", "Followers attached through Store.Replicate."},
		func(s store.ReplicationStatus) float64 { return float64(s.Followers) }},
	{Metric{"reside.replication.backlog", Gauge, Bytes, "Memory used by the backlog of changes for followers."},
		func(s store.ReplicationStatus) float64 { return float64(s.Backlog) }},
}

var replicaMetrics = []metricDef[psync.Status]{
	{Metric{"reside.replication.replicas", Gauge, "{replica}", "Replicas connected through the Redis replication protocol."},
		func(s psync.Status) float64 { return float64(len(s.Replicas)) }},
	{Metric{"reside.replication.offset", Gauge, Bytes, "Current replication offset."},
		func(s psync.Status) float64 { return float64(s.Offset) }},
	{Metric{"reside.replication.slowest_replica_lag", Gauge, Bytes, "Bytes not yet acknowledged by the slowest online replica."},
		func(s psync.Status) float64 { return float64(maxReplicaLag(s)) }},
}

var linkMetrics = []metricDef[psync.Status]{
	{Metric{"reside.replication.link.up", Gauge, "", "1 while the replica's link to its primary is up."},
		func(s psync.Status) float64 { return boolValue(s.Phase == psync.Following) }},
	{Metric{"reside.replication.link.lag", Gauge, Seconds, "Time since the replica was last caught up with its primary. It also grows between the pings of an idle primary."},
		func(s psync.Status) float64 { return s.Lag.Seconds() }},
}

var remoteMetrics = []metricDef[store.RemoteStats]{
	{Metric{"reside.remote.calls", Counter, "{call}", "Calls sent to servers, excluding retries."},
		func(s store.RemoteStats) float64 { return float64(s.Calls) }},
	{Metric{"reside.remote.errors", Counter, "{call}", "Calls that returned an error."},
		func(s store.RemoteStats) float64 { return float64(s.Errors) }},
	{Metric{"reside.remote.unknown_outcomes", Counter, "{call}", "Writes that failed with remote.ErrUnknown."},
		func(s store.RemoteStats) float64 { return float64(s.Unknown) }},
	{Metric{"reside.remote.retries", Counter, "{attempt}", "Attempts repeated after a failure or a conflict."},
		func(s store.RemoteStats) float64 { return float64(s.Retries) }},
	{Metric{"reside.remote.redirects", Counter, "{redirect}", "MOVED and ASK replies."},
		func(s store.RemoteStats) float64 { return float64(s.Redirects) }},
	{Metric{"reside.remote.connections", Gauge, "{connection}", "Open connections."},
		func(s store.RemoteStats) float64 { return float64(s.Connections) }},
	{Metric{"reside.remote.dials", Counter, "{connection}", "Connections established."},
		func(s store.RemoteStats) float64 { return float64(s.Dials) }},
	{Metric{"reside.remote.dial_failures", Counter, "{connection}", "Connections that could not be established."},
		func(s store.RemoteStats) float64 { return float64(s.DialFailures) }},
}

var cacheMetrics = []metricDef[types.CacheStats]{
	{Metric{"reside.cache.hits", Counter, "{read}", "Reads that found an entry."},
		func(s types.CacheStats) float64 { return float64(s.Hits) }},
	{Metric{"reside.cache.misses", Counter, "{read}", "Reads that found no entry."},
		func(s types.CacheStats) float64 { return float64(s.Misses) }},
	{Metric{"reside.cache.stale_hits", Counter, "{read}", "Reads that returned a stale value."},
		func(s types.CacheStats) float64 { return float64(s.StaleHits) }},
	{Metric{"reside.cache.loads", Counter, "{load}", "Calls to the load function."},
		func(s types.CacheStats) float64 { return float64(s.Loads) }},
	{Metric{"reside.cache.load_errors", Counter, "{load}", "Calls to the load function that failed."},
		func(s types.CacheStats) float64 { return float64(s.LoadErrors) }},
	{Metric{"reside.cache.load_time", Counter, Seconds, "Total time spent in the load function."},
		func(s types.CacheStats) float64 { return s.LoadTime.Seconds() }},
	{Metric{"reside.cache.evictions", Counter, "{entry}", "Entries evicted because of the size limit."},
		func(s types.CacheStats) float64 { return float64(s.Evictions) }},
	{Metric{"reside.cache.expirations", Counter, "{entry}", "Entries that have expired."},
		func(s types.CacheStats) float64 { return float64(s.Expirations) }},
	{Metric{"reside.cache.entries", Gauge, "{entry}", "Entries in the cache."},
		func(s types.CacheStats) float64 { return float64(s.Entries) }},
	{Metric{"reside.cache.weight", Gauge, "{weight}", "Total weight of all entries."},
		func(s types.CacheStats) float64 { return float64(s.Weight) }},
}

func boolValue(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

func maxReplicaLag(s psync.Status) (behind int64) {
	for _, r := range s.Replicas {
		if r.Online {
			behind = max(behind, s.Offset-r.Offset)
		}
	}
	return behind
}
