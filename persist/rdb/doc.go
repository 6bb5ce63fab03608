// Package rdb reads and writes RDB files, the snapshot format of Redis. It knows the files of Redis 2.4 to 8.12
// (format versions 1 to 17) and of Valkey up to 9.2, and also reads newer ones if it can. It writes versions 9 to 14.
//
// Hashes with templates are read as ordinary hashes, and Roaring bitmaps as strings. A file that Valkey has compressed
// with LZ4 or Zstandard is decompressed; the offsets of its items then count decompressed bytes.
//
// [Reader] and [Writer] work on any stream. [Directory] is a [persist.Snapshotter] for a store that shares its
// dump.rdb with Redis:
//
//	d, err := rdb.At("/var/lib/redis", rdb.Options{})
//	s, err := store.OpenBackend(ctx, store.Options{Snapshots: d})
//
// The comment of package internal/persist/rdbfile describes the file format.
//
// # Newer versions
//
// Redis and Valkey add types and opcodes in new versions, but do not change existing ones. A file or DUMP payload of
// a later version than this package knows is therefore read, and [Report.Newer] or [Value.Newer] is set. If it contains
// data that cannot be decoded, the error is [persist.ErrVersion], with the number of the type or opcode, unless the
// checksum shows that the file is corrupt.
//
// # Unsupported data
//
// If the server used LRU or LFU eviction, the file has an idle time or access counter for each key. A store's
// snapshots have no such field, so these values are counted in the Report and discarded. So is the NO-EVICT flag of
// BLESS: the key is read, and the Report lists the first such key.
//
// Arrays, path hashes and sets with member TTLs are not supported, nor is module data other than JSON documents and
// Bloom filters. Nor are Roaring bitmaps of over 512 MiB, and those that exceed the limit of a [Reader] on expansion.
// They cause an *UnsupportedError with the key and offset or, if [Options.Skip] is set, are skipped and listed in the
// Report. A key that Options.Keep or [Options.Now] excludes may have any of these types. If a key has metadata of a
// module, only the metadata is skipped; that needs no Options.Skip if the module has declared it optional.
// The empty records that the unused modules of Redis 8 and Redis Stack write are ignored.
package rdb
