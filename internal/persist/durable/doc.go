// Package durable persists an engine in snapshots and an append log, on disk or in another backend. A Manager loads
// the persisted data, writes every later transaction to the log, and takes snapshots.
//
// # The write path
//
//	         Admit            commit          AwaitCommit
//	caller ────┬───── keys locked ──┬─── unlocked ──┬──── reply
//	           │                    │               │
//	     buffer full?         Record: number   durable, if the
//	     disk failed?         and copy         policy requires it
//	     sync overdue?              │               ↑
//	                 log.Keep ◂─ │  buffer  │ ─ flush ─┘▸ log.Append, log.Sync
//
// There is one buffer with one lock, and the positions assigned under that lock order all transactions. A buffer
// per stripe would require sorting the records later. In a lock-free ring, a writer preempted between reserving a
// slot and filling it would stall all later writers while it holds its keys.
//
// A record of more than 64 KiB is not copied under that lock. The buffer retains the transaction's own memory, and
// offers it to later transactions once it has been written, unless a replication backlog has retained it too.
//
// One goroutine at a time flushes the buffer. With the policies EverySecond and Never, a timer does so 10 ms after
// the first record, or immediately when 256 KiB are buffered. With Always, or a context from WithSync, the first
// caller that waits for the disk does so, in another goroutine if its context can end. Callers that arrive during its
// write and sync share the next sync (group commit).
//
// With EverySecond, every acknowledged write has been passed to the operating system, so only a machine failure can
// lose it. A log with a Keep method copies the record into a memory-mapped tail (see package wal), and syncs
// concurrently with its writes. Where Keep is not possible, and for a record of more than 64 KiB, the caller waits for
// a write, which concurrent callers share. If a sync takes longer than half a second, writers block until it completes.
//
// Reads call AwaitCommit too, so that no caller sees a change that could still be lost. Each stripe records the
// position of its last change, and a read waits only for the stripes that it locked.
//
// # Contexts
//
// Before the commit, and for a read, a wait ends with the context's error. A committed write keeps waiting for a grace
// period after its context is done, and then returns ErrNotDurable, which never matches the context's error.
//
// # Disk failures
//
// Writes in progress return ErrNotDurable, and their changes remain in memory. From then on Admit rejects writes
// before any key is locked. The log is no longer trusted, not even for records that it had accepted. The Manager
// retries a snapshot until one succeeds, and restarts the log after it. That also makes the changes in memory
// durable.
//
//	running ── error ▸ broken ── snapshot begins ▸ repairing ── snapshot durable ▸ running
//	                     ↑                             │
//	                     └────── snapshot fails ───────┘
//
// Each sync also checks that no other program has removed or replaced the store's files, which is a failure too.
//
// # Disk space
//
// A spaceMonitor keeps enough of the disk free for the next snapshot; diskUsage has the arithmetic. It gives the
// journal a budget of bytes, and rewrites the log when half of it is used. When all of it is used, Admit waits for
// that rewrite. If a rewrite cannot make room, Admit returns an engine.FullError, which lets removals pass.
//
// Admit does not know the size of a write, so admitted writes can exceed the budget. Records that would take the room
// of the next snapshot are not logged. Their writers wait for that snapshot, from which the log restarts.
//
// # Snapshots
//
// All snapshots work the same way: several goroutines write the parts of an engine.Snapshot, and the result is
// committed atomically. A new log segment starts at the snapshot's position, and the earlier segments are deleted
// once the snapshot is durable. SAVE, log rewriting and the repair of a failed log are therefore one operation.
//
// The exception is the snapshot with which Close shortens the next Open. It leaves the earlier files in place.
//
// Save rules (Redis's save setting) use one timer or wait for the next change, so an idle store is never polled.
//
// The old files may hold deleted values, so the log is also rewritten when its oldest change is a day old. That is a
// purge; see [PurgeSchedule].
//
// # Recovery
//
// Open loads the newest snapshot with one goroutine per processor, and then replays the log records after it. No
// key expires meanwhile, because the log records every expiration. Restore loads a backup into a temporary engine
// and then swaps the data atomically. OpenPast stops at a given position or time.
package durable
