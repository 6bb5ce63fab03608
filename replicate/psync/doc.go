// Package psync keeps a store a live copy of a server: Redis from 6.0 on, or Valkey. The program reads
// production data from its own memory, by typed handles, and asks nobody over the network.
//
//	s := store.New(store.Options{Follower: true})
//	go func() { done <- psync.Follow(ctx, s, psync.Options{Address: "redis:6379"}) }()
//
// # How it works
//
// To the server the program is a replica like any other, as it speaks Redis's own protocol:
//
//	server                         store
//	  │ ◂── PSYNC id offset ─────────│   "? -1" at first
//	  │ ─── +FULLRESYNC id offset ─▸ │
//	  │ ─── dump file ─────────────▸ │   read beside the content that is there, which it replaces at the end
//	  │ ─── SET k v, MULTI, ... ───▸ │   every change from then on; transactions are one here, too
//	  │ ◂── REPLCONF ACK offset ─────│   each second, and when asked, so that WAIT counts the copy
//
// After a cut the copy goes on where it was, if the server still has what came since. Otherwise it is
// filled anew, and serves what it had until then.
//
// The other direction needs nothing of this package: every server of store/resp takes replicas. [StatusOf] tells
// of both. A primary waits for its replicas with [Wait], and gives up its role with [Failover] or [Demote].
//
// Keys expire when the server says so, and are hidden from the moment on at which their time is over.
package psync
