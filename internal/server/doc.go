// Package server speaks RESP for an engine: connections, pipelining, authentication and
// the commands about them.
//
// A client's way is this:
//
//	transport.Conn ─ wire.Reader ▸ find ▸ admit ─┬─ run ────▸ runner ▸ op of package command ─ reply ▸ flush
//	                                             ├─ enqueue    for EXEC, in MULTI
//	                                             └─ reject
//
// [Server.ServeConn] begins to serve it. Whoever serves it (see package transport) reads a
// batch of commands, runs one after another, and sends their replies together when no further
// command is there. So the system calls, the clock and the wait for the disk are those of a
// batch, and they are what bounds the speed of short commands. Before the first of a batch runs,
// the keys of up to 16 are looked at, since each is two misses of the processor's cache, for which
// it can wait together.
//
// Commands come from one table, which never changes: rows on data from package command, and
// rows about connections and the server (session rows) from here. What a command needs to
// start (a store that is open, room, a disk that takes writes) is asked before it is run or
// queued; a [Hook] has its say in between.
//
// # Before a reply leaves
//
// A reply may show only what will not be lost. Where every write has to be on disk, the replies
// of a batch wait for that, all at once. In an event loop those who wait are held back until all
// clients who are ready have been served: the first of them syncs the log for all, as one
// sync costs more than many commands. Short replies of the others leave just before, one behind
// another, so that the loop finds more clients with something to say when it listens again.
//
// Messages to those who track keys leave before the reply of whoever changed the key. So a
// client that hears of a change, by whatever way, finds that nobody was left with an old value.
//
// # Who waits
//
// The goroutine of an event loop serves many clients. Whatever waits (a blocking command, a
// pause, a disk, a hook's delay, the rest of a command) calls HandOver of the client's connection
// before, and nothing else in a command's code has to know of loops. While a command waits,
// its client is read on, so that its end is noticed.
//
// # Files
//
//	conn_     the life of a connection: input, dispatch, output, limits, hooks
//	cmd_      commands about connections and the server
//	script_   EVAL, SCRIPT, FCALL and FUNCTION, on top of package scripting
//	repl_     replication commands
//	cluster_  cluster commands and routing
//	config_   CONFIG and the configuration file
//	info_     INFO and its counters
package server
