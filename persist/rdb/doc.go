// Package rdb reads and writes RDB files, the dump files of Redis. It reads those of Redis 2.4
// to 8.0 (versions 1 to 12 of the format) and of Valkey up to 9, and writes versions 9 to 12.
//
// A [Reader] and a [Writer] work on any stream. A [Directory] with a dump.rdb in it is the
// [persist.Snapshotter] of a store that shares its file with Redis:
//
//	d, err := rdb.At("/var/lib/redis", rdb.Options{})
//	s, err := store.OpenBackend(ctx, store.Options{Durability: store.Durability{Snapshots: d}})
//
// # The file
//
//	+---------+------+------+--------+-----+-----+----------+-----+-----+-------+
//	| "REDIS" | 0009 | aux  | select | key | key | select 1 | key | EOF | CRC64 |
//	| 5 B     | 4 B  | ...  | 0      | ... |     |          |     | 1 B | 8 B   |
//	+---------+------+------+--------+-----+-----+----------+-----+-----+-------+
//
// A file of Valkey 9 begins with "VALKEY" and 080 instead, and has hashes with deadlines of
// fields in a form of its own.
//
// Everything begins with a byte. From 244 on it says what stands between keys, or in front
// of one; below that it is the type of a key's value:
//
//	250 name value      aux: something that the file says of itself
//	254 n               the database that the next keys are of
//	251 n n             how many keys that has, and how many with a deadline
//	253 4 B, 252 8 B    the deadline of the next key, in s or ms
//	248 n, 249 1 B      how long, or how often, it was not used or used: counted
//	107 n               the same, as Redis Enterprise has it
//	245 string          a library of functions
//	247 ...             what a module says beside keys: not supported
//	243 string n n n... slots that Valkey was moving in: not supported
//	type key value      a key
//	255                 the end
//
// A number n is of 1 to 9 bytes, and a string is n and so many bytes, or an integer, or
// packed by LZF:
//
//	00nnnnnn                      n            11000000 b              an integer of 8 bits
//	01nnnnnn nnnnnnnn             n            11000001 bb             of 16
//	10000000 nnnnnnnn * 4         n            11000010 bbbb           of 32
//	10000001 nnnnnnnn * 8         n            11000011 n n b...       packed
//
// A value is a string, or n and so many elements, or, of small collections, a string in
// which all elements are packed (ziplist, listpack, intset, zipmap). What Redis writes of
// lists is n of such strings. The Writer writes no packed ones but streams: the plain forms take no
// more room, are made and read without a second pass, and every Redis since 5.0 loads
// them.
//
// The CRC is that of all before it. One of 0 is none, as Redis writes with rdbchecksum no:
// such a file is read, and Report.Unchecked says so. Before version 5 there was none; then
// nothing but zeros may follow the end, or else a file whose version is damaged would be
// one of those.
//
// # What a snapshot says of itself
//
// History, position, clock and so on are aux fields (reside-history and others), which
// Redis passes over. A file that has none of them is one of Redis's: it begins a history
// of its own. The place of a store in a stream of replication is in repl-id, repl-offset,
// repl-stream-db and reside-lineage.
//
// # Memory
//
// No length is believed before so many bytes have come. A string has 512 MiB at most, as
// in a store: a longer one is persist.ErrTooLong, unless Options.Keep leaves its key out.
// A big collection is read in chunks of some 64 KiB, and written so: a key stands in the
// file in one piece, so a part of a snapshot that is in the middle of one has the file
// for itself, while others wait. Only lists that the Reader has found in a file of
// Redis's, which does not say how long they are, are gathered by the Writer.
//
// # Speed
//
// One goroutine reads, checks and cuts the file, and the processors make the keys. A third of
// the time of loading goes into memory that the system hands out page by page; where Linux may
// give huge pages unasked (transparent_hugepage always) it is much less.
//
// # What is not there
//
// For how long a key was not used, or how often it was, a file says if the server that has
// written it evicts by that. No snapshot of a store has it, so it is left out, and counted.
//
// What modules have written is no part of this library. It is an
// *UnsupportedError with its key and offset, or passed over, counted and reported if
// Options.Skip asks for it.
package rdb
