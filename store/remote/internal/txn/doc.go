// Package txn runs one attempt of an optimistic transaction on a Redis server.
//
// The transaction's function needs each result at once, and MULTI returns results only at EXEC. So a [Tx] computes
// the results itself and queues the writes for the commit:
//
//	first use of a key   WATCH, then its type, TTL and length, and its value if it is small
//	each call            runs on the local copy, or reads from the server; a write is queued
//	commit               MULTI, the queued writes, EXEC
//
// # Large keys
//
// A large key is not downloaded. The local engine holds a stub of the same type and TTL, on which calls such as
// EXISTS, EXPIRE, DEL and RENAME work. Until the key is written, reads go to the server. After that a [part] combines
// the server's elements with the queued writes. A call that the part cannot serve downloads the key, within the size
// limit, and replays the queued writes on the copy.
//
// # Consumer groups
//
// WATCH does not notice changes of a consumer group, and it would abort the transaction at every XADD. A call on a
// group therefore records a [guard]: a digest of the pending entries that the call has read. A transaction with guards
// commits as one script, which compares the digests before it writes.
//
// # Appends
//
// [Tx.Append] queues writes whose results the caller does not need, such as adding a job to a queue. It checks the
// types of their keys, but does not watch them.
//
// # Tables
//
// A table has many writers, so a transaction that watched its keys would hardly ever commit. Package table therefore
// reads them unwatched, records a guard for each result, and queues its writes itself; see [command.Guarder].
package txn
