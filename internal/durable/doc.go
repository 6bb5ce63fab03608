// Package durable keeps what an engine holds on disk, or in another place for snapshots and
// a log. A Keeper loads what is there, hands every transaction to the log from then on, and
// takes snapshots.
//
// # A write on its way to the disk
//
//	         Admit            commit            Settle
//	caller ────┬───── keys locked ──┬─── unlocked ──┬──── answer
//	           │                    │               │
//	     room? disk well?     Record: number   durable, if the
//	     sync in time?        and copy         policy asks for it
//	                                │               ↑
//	                 log.Keep ◂─ │  buffer  │ ─ flush ─┘▸ log.Append, log.Sync
//
// The buffer is one piece of memory behind one lock, and its numbers are the order of all
// transactions. There is not one for each stripe, as their records would have to be put in
// order later; and it is not a ring without a lock, as a writer that is stopped between
// number and copy would stop all behind it, while it holds its keys.
//
// One goroutine at a time flushes the buffer. With the policies EverySecond and Never that is
// a timer's, ten milliseconds after the first record, or at once when a quarter of a megabyte
// waits. With Always, and for a context of WithSync, it is the first caller who waits for the
// disk; all who come while it writes and syncs share the next sync.
//
// With EverySecond what is acknowledged is with the operating system, so that only a failure
// of the machine can take it. A log that can Keep a record takes it at once, by a copy into
// memory that is the system's (see appendlog); where it cannot, the caller waits for a write,
// which all share who come meanwhile. Such a log syncs beside its writes. When a sync takes
// longer than half a second, writers wait for it.
//
// Whoever shows something settles first: a read waits for the last change of a stripe that
// it held, so nobody sees a change that could still vanish. Every stripe knows the number
// of its last change, so that a read does not wait for changes of other stripes.
//
// # When the disk fails
//
// Writes in flight end with ErrNotDurable: their change stands in memory. From then on
// Admit refuses, before anything is locked. The log is not trusted again, not even for
// what it had taken: the keeper takes a snapshot, again and again until one succeeds, and
// the log begins anew behind it. That makes durable what had stood in memory.
//
//	running ── error ▸ broken ── cut ▸ mending ── snapshot durable ▸ running
//	                     ↑                │
//	                     └── it failed ───┘
//
// # Snapshots
//
// All are taken alike, whatever for: a cut of the engine (see engine.Snapshot), its parts
// written by several goroutines, and durable at once. At the cut a segment of the log
// begins, and when the snapshot is durable the log drops what came before. So SAVE, a
// rewriting of the log, and the mending of one that has failed are one thing.
//
// A rule (Redis's save) arms one timer, or waits for the next change: a store that rests
// wakes up for nothing.
//
// # Recovery
//
// Open loads the newest snapshot, by as many goroutines as there are processors, and then
// the records behind it. Nothing expires meanwhile, as the log has a record of every key that
// did. Restore reads a backup into an engine beside the one in use and swaps their contents in
// one moment; OpenPast stops at a position or a time.
package durable
