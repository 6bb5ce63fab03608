// Package rdbfile reads and writes RDB files and DUMP payloads, the snapshot formats of Redis. Package persist/rdb makes
// the part of it public that programs need, and documents the supported versions and types.
//
// # File format
//
//	+---------+------+------+--------+-----+-----+----------+-----+-----+-------+
//	| "REDIS" | 0009 | aux  | select | key | key | select 1 | key | EOF | CRC64 |
//	| 5 B     | 4 B  | ...  | 0      | ... |     |          |     | 1 B | 8 B   |
//	+---------+------+------+--------+-----+-----+----------+-----+-----+-------+
//
// A Valkey 9 file starts with "VALKEY" and 080 instead, and has its own encoding for hashes with field TTLs.
// Valkey can also compress the whole file; see compressed.go. Offsets then count the decompressed bytes.
//
// Every item starts with one byte. Values from 241 up are opcodes, which appear between keys or apply to the next
// key. Most lower values give the type of a key's value:
//
//	250 name value      aux field: file metadata
//	254 n               database of the following keys
//	251 n n             number of keys in that database, and of keys with a TTL
//	253 4 B, 252 8 B    expiration time of the next key, in s or ms
//	248 n, 249 1 B      LRU idle time or LFU counter of the next key: only counted
//	107 n               the same, as written by Redis Enterprise
//	245 string          function library
//	247 ...             module aux data: not supported
//	243 n ...           Redis: metadata that modules have attached to the next key: not supported
//	243 string n n n... Valkey: slots that the node was importing: not supported
//	242 n n string...   Redis: field names that hashes share; see template.go
//	242 ...             Valkey: a command, sent only to replicas that ask for it: not supported
//	241                 Redis: the next key is never evicted: only reported
//	type key value      a key
//	255                 end of file
//
// A length n takes 1 to 9 bytes. A string is a length followed by that many bytes, an integer, or LZF-compressed
// data:
//
//	00nnnnnn                      n            11000000 b              8-bit integer
//	01nnnnnn nnnnnnnn             n            11000001 bb             16-bit integer
//	10000000 nnnnnnnn * 4         n            11000010 bbbb           32-bit integer
//	10000001 nnnnnnnn * 8         n            11000011 n n b...       LZF
//
// A value is a string, a count followed by that many elements, or, for a small collection, a single string that
// packs all the elements (ziplist, listpack, intset or zipmap). Redis writes a list as a count followed by that
// many packed strings. The Writer uses packed encodings only for streams: the plain encodings are no larger, need
// no second pass to write or read, and are loaded by every Redis since 5.0. It copies a stream's listpacks, but gives
// their backlen fields the form that servers expect in the declared version.
//
// The CRC covers all preceding bytes. A CRC of 0, which Redis writes with rdbchecksum no, is not verified, and
// [Report.Unchecked] is set. Files before version 5 have no CRC. Only zeros may follow the end of such a file;
// otherwise a newer file with a corrupt version number could be mistaken for one.
//
// If a file of a newer version has data that cannot be decoded, the CRC tells corruption from a change of the format.
// With [Options.Follows], the Reader does not look for that CRC.
//
// # Snapshot metadata
//
// The history ID, position, clock and other metadata are stored in aux fields (reside-history and others), which
// Redis ignores. A file without them is taken to come from Redis and starts a new history. The store's replication
// state is in repl-id, repl-offset, repl-stream-db and reside-lineage.
//
// # Memory
//
// Declared lengths are not trusted: buffers grow only as the bytes arrive. As in a store, a string is limited to
// 512 MiB. A longer one causes [persist.ErrTooLong], unless [Options.Keep] excludes its key.
//
// Large collections are read and written in chunks of about 64 KiB. A key must be contiguous in the file, so while
// one part of a snapshot is in the middle of a key, the other parts wait. The Writer buffers a whole value only for
// lists that the Reader took from a Redis file, since their length is not known in advance. The Reader holds a JSON
// document, a Bloom filter or a Roaring bitmap whole, and all hash templates. Bitmaps and templates together may expand
// to 512 MiB plus 1,024 times the bytes read.
//
// # Performance
//
// One goroutine reads, verifies and splits the file, and the keys are built in parallel on all processors. A third
// of the load time is spent on page faults for new memory. That cost is much lower on Linux with
// transparent_hugepage set to always.
package rdbfile
