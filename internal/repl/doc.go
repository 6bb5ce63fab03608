// Package repl is a store's part in Redis's replication: the stream of commands that replicas get, who they
// are, and what role the store has. Connections are others' business: package server takes those of replicas,
// package replica makes the one to a primary.
//
//	a primary's records ─ phrase ─┐                ┌─ Replica ▸ connection
//	                              ├▸ │ backlog │ ──┤
//	a replica's Link ─ the bytes ─┘                └─ Replica ▸ connection
//
// There is one stream for all replicas, and a replica passes on the bytes that it has got: so an offset means
// the same on every node. Each Replica reads the backlog at its own pace, and writers wait for none. The stream
// begins when the first replica asks for it; before that a write pays nothing.
//
// # Histories
//
// An id names a stream. Whenever a store could go on otherwise than somebody else has, it draws a new one: when
// it is promoted, when it starts as a primary, when its content is replaced. The former ones hold up to the
// offset at which they ended. Snapshots and every record of the log carry a bookmark with all that
// (effect.ReplInfo). A command that changes nothing, such as PING, gets a record of its own a moment later, so that
// replicas can resume after the primary was killed.
//
// # The data-loss guard
//
// A replica that reconnects by itself claims the last Write that it received from that primary. The primary compares
// the claim with its Ancestry, and if a restart cost it that write, it refuses all replicas, reads and writes. The
// reply to PSYNC carries the Ancestry. The replica uses it to guard its own replicas, and to decide whether its
// persisted data needs a backup before a full sync.
//
// # Locks
//
// Role and content change while the whole store is held, so a transaction that has found its Link valid can
// rely on that until it ends. All else is under one mutex, which comes after those of the engine.
package repl
