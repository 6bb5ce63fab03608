// Package bucket stores a continuous backup in a directory, and verifies the backup in any [persist.Bucket]. The README
// of package persist explains how to use a backup. This comment specifies its format, version 1.
//
// # Objects
//
//	log/<sequence>             an entry; the sequence numbers count from 1, and have 20 digits
//	snapshots/<sequence>-<ID>  a file of package snapshot; valid only once an entry refers to it
//	heartbeats/<number>-<ID>   empty; a new name shows that a writer is running
//
// Objects are created only if their name is free, and never changed. An ID is 32 random hexadecimal digits. Other names
// are ignored.
//
// The entries form a chain, whose last entry is the head. To find it, list the snapshots, and then the entries from
// the one before the last snapshot's sequence number on, or all if there are none. There are five kinds of entries:
//
//	claim     a store has been opened, and is now the only writer
//	records   the body holds the transactions from position after+1 to position
//	snapshot  base is a new snapshot of data that the records have reached, or only oldest has changed
//	reset     base is a new snapshot, and the transactions between after and position are missing
//	close     the writer has uploaded everything and stopped
//
// The data at an entry is that of its base snapshot, followed by the later records in the entries from base.from up to
// that entry. An earlier base does as well, unless a reset follows it. An interim snapshot is deleted once there are two
// newer ones. Objects before the head's oldest snapshot are deleted, except for claims: a writer that has been
// replaced finds the name of its next entry taken, however long it was idle.
//
// # Entries
//
// Numbers outside the header are little-endian. The first 16 bytes have the same layout in every version, so that a
// newer version can be distinguished from corruption:
//
//	+-----------+---------+-------------+--------+--------+---------------+------+
//	| "RBKUP\n" | version | xxhash64 of | length | header | xxhash64 of   | body |
//	| 6 B       | 2 B     | these 8     | 4 B    |        | all before it |      |
//	+-----------+---------+-------------+--------+--------+---------------+------+
//
// The header is a MessagePack map of "length" bytes. Readers ignore unknown keys. Times are Unix milliseconds by the
// store's clock.
//
//	sequence, id  of this entry
//	previous      the ID of the entry before it
//	writer        that of the newest claim, which may be this entry
//	kind, time    its kind, and when it was written
//	history       the history ID of the data; it may change at a claim or a reset
//	after         the position before this entry
//	position      the position after it
//	clock         the latest time of any record or reset since period
//	period        the entry since which clock has not decreased; if it is absent, the newest claim
//	until         in a reset, the last time at which the previous data is known to have been current
//	databases     the number of the writer's databases
//	interval      the time between the writer's uploads, in milliseconds
//	base          the newest snapshot; base.entry is 0 until there is one
//	oldest        the oldest snapshot that is retained
//	weight        the size of the bodies since base, plus 8 KiB or more for each entry
//	claim         the sequence number of the newest claim before this entry
//	rewind        that of the newest reset to a lower position; a position refers to the entries from there on
//	pruned        only claims remain before this sequence number
//	size, sum     the length and the xxhash64 of the body
//
// The values of base and oldest are maps:
//
//	name, size       of the object; the name is empty for a store that started without data
//	position, clock  as in the snapshot's header
//	entry            the sequence number of the entry that introduced the snapshot
//	from             that of the first entry that may hold later records
//	claim            that of the newest claim before from
//	daily            the entry of the first snapshot of the same day, or 0; oldest is always such a snapshot
//	interim          true if the snapshot may have been deleted
//
// Only entries of the kind records have a body. It is an S2 stream (github.com/klauspost/compress/s2) with blocks of at
// most 256 KiB, which holds one record for each position:
//
//	+---------+--------+----------------+
//	| length  | clock  | effects        |
//	| uvarint | varint | "length" bytes |
//	+---------+--------+----------------+
//
// The clock is relative to that of the body's previous record, or to 0.
//
// # The marker file
//
// The file BACKUP in a store's directory lists the last entries that the directory has uploaded or attempted under each
// of its recent claims. It is synced before each upload. The directory has the data of an entry if the file lists it, a
// later entry of its writer, or the entry before it if its kind is close. The IDs of a directory's consecutive claims
// share their first half, which identifies the claims that the file no longer lists.
//
// The first line is "reside backup 1", and unknown lines are ignored. The line "file" has the inode number and the
// creation time of the file itself, and numbers for the boot and the device, which reveal a copy. A file without that
// line counts as a copy. The line "displaced" records a conflict. Each other line has an entry's sequence number, ID,
// writer, position and history ID, and then 0, or 1 if the volume has moved since, or 2 if the files have been copied.
package bucket
