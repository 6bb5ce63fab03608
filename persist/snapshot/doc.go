// Package snapshot implements Reside's native snapshot file format. [Writer] and [Reader] work on any stream.
// The snapshots in a store's directory and the output of Store.Backup have this format.
//
// # Stream format
//
// A stream is a prefix followed by frames. All numbers are little-endian:
//
//	+--------+--------+-------+-------+-----+-------+---------+
//	| prefix | header | chunk | chunk | ... | chunk | trailer |
//	+--------+--------+-------+-------+-----+-------+---------+
//
// The prefix has the same layout in every version of the format, so that a newer version can be distinguished from
// corruption:
//
//	+----------+---------+---------------------+
//	| "RSNAP\n"| version | xxhash64 of these 8 |
//	| 6 B      | 2 B     | 8 B                 |
//	+----------+---------+---------------------+
//
// Each frame has a frame header and a payload. The frame header has its own checksum, so that a corrupt length is
// never used:
//
//	+------+--------+-----+------+------+--------+------+----------+----------+---------+
//	| kind | coding | 0   | part | keys | stored | raw  | xxhash64 | xxhash64 | payload |
//	| 1 B  | 1 B    | 2 B | 4 B  | 4 B  | 4 B    | 4 B  | of the   | of the   | "stored"|
//	|      |        |     |      |      |        |      | payload  | 28 B     | bytes   |
//	|      |        |     |      |      |        |      | 8 B      | before   |         |
//	+------+--------+-----+------+------+--------+------+----------+----------+---------+
//
//	kind 'H'  the header: a msgpack map of the persist.Snapshot fields and the creator
//	kind 'C'  a chunk of a part: effects, "raw" bytes long when decompressed
//	kind 'T'  the trailer: chunks, keys, bytes of effects, xxhash64 of the file, 8 B each
//
// The file checksum covers the prefix and all frame headers before the trailer's. Since those contain the payload
// checksums, every byte is covered but hashed only once, and chunks can be hashed in parallel. The file checksum
// detects chunks that are missing, duplicated, reordered or taken from another file. Only zero padding may follow
// the trailer.
//
// A Reader grows its buffers only as data arrives, whatever the declared lengths. It needs memory for one chunk.
//
// # Chunk contents
//
// The payload of a chunk is a sequence of effects, encoded as in the log, so that one loader handles both. Only the
// header uses msgpack: for the same fields it is slower to encode and decode, even without reflection.
//
// # Compression
//
// A chunk is compressed with S2 if that shrinks it by at least a quarter. After a chunk that does not shrink
// enough, compression is skipped for up to 64 chunks. The time spent on S2 is recovered by writing less, unless all
// cores are busy. Zstandard would produce smaller files but is several times slower, especially on incompressible
// data.
package snapshot
