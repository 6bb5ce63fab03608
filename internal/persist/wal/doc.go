// Package wal implements a segmented write-ahead log. It is the [persist.Log] of a store that was opened with a
// directory. The package also replays a range of the log for point-in-time recovery, and verifies and lists log files.
// Package persist/appendlog makes the replay and the verification public.
//
// # Segments
//
// A log is a sequence of files called segments. Each segment starts after a given position. A new segment is
// started when the current one is full, and by [Log.Begin], which is called when a snapshot is taken, when the process
// starts and after an error. Only the last segment is written to.
//
//	log-<number>-<position>-<history>.rlog
//
//	log-...0001-...0000-0123....rlog           1 ... 1000
//	log-...1001-...1000-0123....rlog           1001 ... 1700
//	log-...1701-...1700-0123....rlog           1701 ...
//	log-...1702-...1700-0123....rlog.tmp       being created
//
// Segment numbers increase and are never reused. Records after the start position of a higher-numbered segment are
// superseded and ignored.
//
// A segment is created under a temporary name, synced and renamed, and the directory is synced, before [Log.Append]
// writes to it. A segment with its final name therefore always has a complete header.
//
// # Segment header
//
// All numbers are little-endian. The first 16 bytes have the same layout in every version of the format, so that a
// newer version can be distinguished from corruption:
//
//	+----------+---------+-------------+---------+----------+---------+--------+------------+
//	| "RALOG\n"| version | xxhash64 of | history | position | durable | number | xxhash64   |
//	| 6 B      | 2 B     | these 8     | 16 B    | 8 B      | 8 B     | 8 B    | of these 56|
//	+----------+---------+-------------+---------+----------+---------+--------+------------+
//
//	position  the segment's records start after this position
//	durable   records up to this position were written and synced before the file was
//	          renamed, so they must be present. The rename itself is known to be durable
//	          only once a further record follows them.
//
// # Records
//
//	+--------------+--------+-------+----------+--------+--------+---------+
//	| xxhash64 of  | length | check | position | behind | clock  | effects |
//	| all the rest | 4 B    | 2 B   | uvarint  | uvarint| varint |         |
//	+--------------+--------+-------+----------+--------+--------+---------+
//	                                └────────────── "length" bytes ────────┘
//
//	check     checksum of the length; lets a scan for records reject most offsets cheaply
//	position  relative to the segment's position
//	behind    distance from the last durable position to this record's position
//	clock     in milliseconds, relative to the previous record's clock
//
// An entry whose "behind" is 0 is not a record but a durability marker: everything up to its position is durable.
// Close writes a marker if all records have been synced.
//
// Each checksum is salted with a hash of the segment header, so that a record of another segment in a reused disk
// block is never mistaken for a record of this one. A 100-byte record has 20 bytes of overhead.
//
// # The tail buffer
//
// Writing a record takes a system call, which is too expensive to make for every change to a store. [Log.Keep]
// therefore copies records into a small memory-mapped file, the tail buffer, where they survive a process crash until
// Append writes them. Keep reports false if files cannot be mapped or the buffer is full. Segments are never mapped.
//
//	log-...0000-0123....rlog.tmp
//
//	+----------+---------+-------------+---------+------+------------+-----------+--------+--------
//	| "RMARG\n"| version | xxhash64 of | history | salt | xxhash64   | segments  | zeros  | entries
//	| 6 B      | 2 B     | these 8     | 16 B    | 8 B  | of these 40| 2 x 8 B   | to 64K |
//	+----------+---------+-------------+---------+------+------------+-----------+--------+--------
//
//	segments  header checksums of the active segment and of the segment being created
//
// Entries are stored in blocks of 128 KiB. A block is reused once all of its records have been appended to the log:
//
//	+------------------+------------+--------+----------+-------+---------+
//	| xxhash64 of the  | xxhash64 of| length | position | clock | effects |
//	| prior entry, or 0| the rest   | 4 B    | 8 B      | 8 B   |         |
//	+------------------+------------+--------+----------+-------+---------+
//
// Recovery takes from the tail buffer only the entries that continue the log's last record without a gap and whose
// checksums chain together. It ignores the rest: entries that are already in the log, and fragments left by a power
// failure, since pages reach the disk in any order. Close removes the tail buffer. Releases that predate the tail
// buffer remove it when they open the log. [Log.EraseTail] overwrites the entries that a snapshot has made obsolete.
//
// # Torn tails and corruption
//
// A crash or power failure can leave an incomplete, or torn, tail. Because the disk reorders writes, intact records
// may follow the missing ones. No durable record is lost in this case, and the tail is truncated:
//
//	durable      ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓
//	found        ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░▓▓▓▓░░░
//	                                         ↑ truncated here
//
// Records that were durable, however, must be present. Every record and every segment header stores the position up
// to which the log was durable when it was written. If a record is invalid and a later intact record or segment
// shows that it had been durable, the log is corrupt, and [Log.Replay] returns a [*persist.CorruptionError] with the
// location. With an fsync after each batch, this detects corruption in every batch but the last.
//
// With [Options.Repair], the log is instead opened with the records that precede the corruption. The remaining data
// is renamed or copied to *.damaged files and is never deleted.
//
// # I/O errors
//
// After a failed write or fsync, the contents of the disk are unknown, even if later calls succeed: the page cache
// can return bytes that were not written and never will be. A segment that has had an error is therefore never
// appended to again, and a later fsync is not trusted to make its records durable.
//
// The same applies to files left by a previous process, which may have died from such an error. The first Begin
// after Replay therefore copies the records that are not known to be durable into the new segment, which starts
// after the last durable record. This is usually a single batch.
package wal
