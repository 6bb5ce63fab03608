// Package backup copies a store continuously to a [persist.Bucket], and reads such a backup. The package comment of
// persist/bucket specifies the format: a chain of create-only entries, which hold log records and refer to snapshots.
//
// # The writer
//
// One goroutine of a [Writer] owns the end of the chain. An interval after the first new write, it syncs the log, reads
// the new records from the log's files, and appends them as one entry. The store's write path only notifies it of that
// first write. A second goroutine runs while there is maintenance to do: it uploads a periodic snapshot, which the
// first one then commits with an entry, or deletes the objects that have left the retention window. A third one sends
// heartbeats.
//
// # Invariants
//
//  1. Only synced records and snapshots are uploaded, so a power failure cannot take back what the bucket has.
//  2. No object is overwritten. An entry whose upload has failed is sent again unchanged before any other. If its name
//     exists with its own ID, a reply was lost. Another ID means another writer, which fences this one unless it has
//     closed the backup without a write.
//  3. A directory continues a backup only if its marker file covers the last change. An entry is added to that file
//     before it is uploaded, and removed if the directory loses its records. A history ID and a position cannot detect
//     a stale disk, because two copies of a directory reach the same position with different records.
//  4. No write waits for the bucket. The store may drop the log that the writer has yet to read.
//  5. Whenever the log does not continue the chain, the writer uploads a snapshot and appends a reset entry.
//  6. Only objects that the last entry does not need are deleted, and claims never are. The entry after a writer's
//     last one is its successor's claim, so deleting that would lift the fence of an idle writer.
//  7. A reader checks every link of the chain that it uses. A backup without a snapshot never reads as an empty store.
//  8. An entry is created only after its predecessor has been seen in the bucket. Otherwise the writer claims anew.
//  9. An idle writer without TakeOver sends no request, and every request has a timeout.
//  10. A backup that is not closed is claimed only after takeoverDelay without an entry or a heartbeat, unless the
//     directory's lock shows that its writer has ended.
//
// Timers use the system clock, because they concern real servers. Times in entries come from the store's clock, as
// those of its records do.
package backup
