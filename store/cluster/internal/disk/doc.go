// Package disk stores the durable state of a cluster node in one directory: its identity, and each shard's snapshot,
// vote and Raft entries. All shards share one log, so that one sync covers them all. The package uses no clock and no
// random numbers, and none of its goroutines outlives a call.
//
// # Files
//
//	LOCK                          locked while the directory is open
//	NODE                          the manifest
//	raft-log-<...>.rlog           a log segment, in the format of package wal
//	raft-snapshot-<number>.rsnap  a snapshot, whose contents are opaque to this package
//	<snapshot>.sums               optional: opaque checksums of the log up to that snapshot, and their CRC-32C
//	raft-quarantine-<...>         an empty file whose name has a shard, its member in hexadecimal, and a reason
//	raft-conflict-<epoch>         an empty file that records a conflict with that epoch, in hexadecimal
//
// Each file is created with the suffix ".tmp", synced and renamed. The prefix "raft-" keeps a standalone store and its
// repair tools from treating the files as their own. Files with other names are ignored.
//
// # Log
//
// In the following, a number is a uvarint, and a string is its length followed by its bytes. Raft's types are strings
// that hold their protobuf encoding, in which an absent field means zero. Each call of Write appends one batch, which
// is a sequence of updates:
//
//	shard, flags        numbers; flag 1 is reset, flag 2 is snapshot
//	member, epoch       numbers; only with flag 1
//	metadata, file      strings; only with flag 2
//	term, vote, commit  numbers
//	count, entries      a number, and that many strings
//
// A batch is split into wal records of at most 2 MiB. A record's clock field holds flags instead of a time: 1 if
// the record continues a batch, and 2 if the batch continues in the next record. Recovery ignores an incomplete batch.
//
// # Manifest
//
//	"RNODE\n", version  6 bytes; 2 bytes, little-endian
//	identity            string
//	position            number: the log is durable at least up to this record
//	count, segments     a number, and that many strings: file names without "raft-", oldest first
//	shards              a batch with one reset per shard: its state at that position, without entries
//	checksum            4 bytes, little-endian: CRC-32C of all preceding bytes
//
// The first and last lines are the same in every version, so that a newer format can be told from corruption.
//
// The manifest lists a segment before any batch is appended to it, and stops listing it before it is deleted. A listed
// segment that is missing is therefore an error, and an unlisted one is garbage.
//
// Recovery starts from the manifest's shards and applies every batch in the listed segments. Batches that are older
// than the manifest do no harm, because updates only overwrite. Since the manifest holds everything else, a segment is
// needed only for its entries. If a few entries keep much of the log, or many small segments, from being deleted, they
// are appended again. [Dir.Purge] does that however many they are.
//
// # I/O errors
//
// A segment is never appended to after an error or a restart. A new segment starts after the last durable batch and
// supersedes anything that follows that batch in older segments. A file is deleted only once the batch or manifest
// that made it obsolete is known to be durable.
package disk
