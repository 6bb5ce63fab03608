// Package replica is a replica's connection to its primary, by Redis's protocol: for replicate/psync, whose comment
// shows the conversation, and for REPLICAOF.
//
//	connection ▸ stream ▸ a command, or all between MULTI and EXEC ▸ what of it is about the part ▸ obey ▸ engine
//	                │                                                                                   │ commit
//	                └─────────────────────────── its bytes ─────────────────────────────────▸ repl.Link
//
// The place in the stream is the relay's. It moves with the commit of a transaction, so a cut at any byte leaves
// the store at the end of a whole one.
package replica
