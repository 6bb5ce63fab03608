// Package replica implements a replica's connection to its primary, using Redis's PSYNC protocol. It serves
// REPLICAOF and package replicate/psync, whose documentation shows the protocol.
//
//	connection ▸ stream ▸ a command, or MULTI ... EXEC ▸ key filter ▸ replay ▸ engine
//	                │                                                            │ commit
//	                └──────────────────────── raw bytes ───────────────────▸ repl.Link
//
// Commands that have arrived together are parsed together, and their keys are prefetched. Each is still applied on its
// own, by its fast path if possible.
//
// A partial replica asks the primary, on a second connection, for the keys of commands that Reside does not know; see
// unknown.go. Every replica asks for the parameters of new Bloom filters; see bloom.go.
//
// The repl.Node holds the replication offset. The offset advances when a transaction commits, so a disconnect at
// any byte leaves the store at a transaction boundary.
package replica
