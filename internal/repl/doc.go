// Package repl implements the state of Redis replication for a store: the replication stream and its backlog, the
// connected replicas, and the store's role. It does not open connections. Package server accepts those of replicas,
// and package replica connects to a primary.
//
//	a primary's records ─ propagate ─┐                ┌─ Replica ▸ connection
//	                                 ├▸ │ backlog │ ──┤
//	a replica's Link ─── raw bytes ──┘                └─ Replica ▸ connection
//
// All replicas share one stream, and a replica forwards the bytes that it receives unchanged, so an offset means
// the same on every node. Each Replica reads the backlog at its own pace, and writers never wait for one. The
// stream starts when the first replica requests it. Until then, replication adds no cost to writes.
//
// # Replication IDs
//
// A replication ID identifies a history of the stream. A store generates a new ID whenever it could diverge from
// another node: when it is promoted, when it starts as a primary, and when its data is replaced. Former IDs remain
// valid up to the offset at which they ended. Snapshots and every log record carry this state (effect.ReplInfo). A
// command that changes no data, such as PING, gets a record of its own shortly afterwards, so that replicas can
// resume after the primary was killed.
//
// # The data-loss guard
//
// A replica that reconnects by itself sends a claim: the last Write that it received from that primary. The primary
// compares the claim with its Ancestry. If it lost that write in a restart, it refuses all replicas, reads and
// writes. The reply to PSYNC carries the Ancestry. The replica uses it to guard its own replicas, and to decide
// whether its persisted data needs a backup before a full sync.
//
// # Locking
//
// The role and the data set change only while the whole store is locked, so a Link that a transaction has found
// valid stays valid until the transaction ends. All other state is guarded by Node.mu, which is acquired after the
// engine's locks.
package repl
