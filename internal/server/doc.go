// Package server serves an engine over RESP. It implements connections, pipelining, authentication, and the
// commands that concern connections and the server.
//
// A command takes this path:
//
//	transport.Conn ─ wire.Reader ▸ find ▸ admit ─┬─ run ────▸ runner ▸ op of package command ─ reply ▸ flush
//	                                             ├─ enqueue    for EXEC, in MULTI
//	                                             └─ reject
//
// [Server.ServeConn] starts serving a client. The serving goroutine (see package transport) reads a batch of
// commands, runs them in order, and sends their replies together when no more input is buffered. System calls,
// clock reads and waits for the disk, which limit the speed of short commands, are therefore paid once per batch.
// Before a batch runs, the keys of up to 16 commands are prefetched: each lookup costs two CPU cache misses, and
// prefetching overlaps them.
//
// Commands are looked up in one immutable table. It holds the data commands of package command and the session
// commands of this package. A command's preconditions (an open store, free memory, a writable disk) are checked
// before it is run or queued. A [Hook] is called between the check and the run.
//
// # Before a reply is sent
//
// A reply must not reveal a change that could still be lost. If every write has to be on disk, the replies of a
// batch wait for that together. An event loop defers such replies until it has served all ready clients, and then
// syncs the log once for all of them (group commit), because one fsync costs more than many commands. Short replies
// of the other clients are sent back to back just before, so that the loop finds more clients ready when it polls
// again.
//
// Invalidation messages for client-side caching are sent before the reply to the command that changed the key. So
// by the time any client learns of a change, all invalidations for it have been sent.
//
// # Blocking
//
// The goroutine of an event loop serves many clients. Code that may block (on a blocking command, a pause, the
// disk, a hook's delay, or the rest of a command) must first call HandOver on the client's connection. Commands
// need no other knowledge of event loops. While a command blocks, the server keeps reading from the client to
// detect a disconnect.
//
// A connection from [Server.Dial] is served by its client's goroutine instead of a loop, as long as nothing may block
// or take long. See conn_inline.go.
//
// # Clusters
//
// A server is standalone, a node of a cluster with a static slot map, or a node of a Raft cluster. The rest of the
// package sees the difference only through the server's membership and each connection's router. See router.go.
//
// # Shards
//
// A server from [NewSharded] serves a node of a Raft cluster. Its own engine, the front, stays empty, and runs the
// commands that use no data. Every other command runs on a fork, the working engine of a shard that the node leads:
//
//	route ▸ enterShard ▸ admit ▸ run ▸ end ┄ flush ▸ awaitCommit
//	            ▴          │      │
//	            └──────────┴──────┘ the fork has ended, and the command had no effect
//
// A fork may hold uncommitted or stale data. Commands need not know that: the router records which bytes of the
// output came from which fork, and awaitCommit replaces those that the fork cannot confirm. Only diagnostics (INFO,
// MONITOR and the like) and invalidation messages do not wait.
//
// A node that leads no shard appears as a replica of one leader. It answers commands that cover the node from its
// copies, and forwards the reads of READONLY clients to that leader.
//
// A goroutine that holds locks of the front may lock a fork, but not the reverse. Only execAcrossForks locks two forks.
//
// # Files
//
//	conn_     the life of a connection: input, dispatch, output, limits, hooks
//	acl_      users and permissions, on top of package acl
//	cmd_      commands about connections and the server
//	script_   EVAL, SCRIPT, FCALL and FUNCTION, on top of package scripting
//	repl_     replication commands
//	cluster_  cluster commands, and routing by a static slot map
//	shard_    serving a node of a Raft cluster
//	config_   CONFIG and the configuration file
//	info_     INFO and its counters
//	monitoring  SLOWLOG, LATENCY and MONITOR
package server
