// Package psync makes a store a live replica of a Redis (6.0 or later) or Valkey server. The program then reads
// production data from its own memory, through typed handles, without network round trips.
//
//	s := store.New(store.Options{Follower: true})
//	err := psync.Start(ctx, s, psync.Options{Address: "redis:6379"})
//
// To choose between a replica and the other deployments, see store/DEPLOYMENT.md in the repository.
//
// # How it works
//
// The store uses Redis's replication protocol, so the server treats it like any other replica:
//
//	server                         store
//	  │ ◂── PSYNC id offset ─────────│   "? -1" the first time
//	  │ ─── +FULLRESYNC id offset ─▸ │
//	  │ ─── RDB file ──────────────▸ │   loaded separately; then replaces the old data atomically
//	  │ ─── SET k v, MULTI, ... ───▸ │   every later change; transactions stay atomic
//	  │ ◂── REPLCONF ACK offset ─────│   every second and on request, so that WAIT counts the store
//
// After a disconnect the store resumes from its offset, if the server's backlog still has the missing data.
// Otherwise it performs a full sync, and serves its old data until that completes.
//
// A store does not need this package to be a primary: every server of package store/resp accepts replicas.
// [StatusOf] reports on both roles. A primary waits for its replicas with [Wait], and gives up its role with
// [Failover] or [Demote].
//
// A key is hidden as soon as its TTL has elapsed, and is deleted when the server propagates the expiration.
package psync
