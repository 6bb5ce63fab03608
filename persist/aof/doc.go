// Package aof reads Redis append-only files (AOF): the single file of Redis 2 to 6, and the multi-part directory of
// Redis 7 and later. To load one into a store, use store.Store.ImportAOF.
//
// # Files
//
// An AOF consists of the dataset as of the last rewrite, followed by the commands that the server has run since, in
// order. Redis 7 splits it into several files and lists the current ones in a manifest:
//
//	appendonly.aof.manifest      file appendonly.aof.2.base.rdb seq 2 type b
//	                             file appendonly.aof.3.incr.aof seq 3 type i
//	                             file appendonly.aof.4.incr.aof seq 4 type i
//
//	+-------------------+   +-------------------+   +-------------------+
//	| ...2.base.rdb     | > | ...3.incr.aof     | > | ...4.incr.aof     |
//	| RDB, or commands  |   | commands          |   | commands          |
//	+-------------------+   +-------------------+   +-------------------+
//
// Files of type h (history) are obsolete and are ignored. A name that contains spaces or special bytes is quoted as
// in redis-cli: "a \"b\" \x07.aof". A manifest that was saved by a text editor is also accepted.
//
// The single file of an older Redis contains only commands or, with aof-use-rdb-preamble, an RDB file (see package
// rdb) followed by commands:
//
//	+------------------------+----------+----------+----------+---
//	| RDB preamble           | command  | command  | command  | ...
//	+------------------------+----------+----------+----------+---
//
// # Commands
//
// Commands are RESP arrays. Each argument is preceded by its length in decimal, and lines end with CRLF:
//
//	*3            number of arguments
//	$3            length of the next argument
//	SET
//	$1
//	a
//	$5
//	hello
//	#TS:1700000000       annotation: Unix time, in seconds, of the commands that follow
//
// Every file starts with database 0 selected. The commands between MULTI and EXEC ran atomically, and Next returns
// them together.
//
// # Truncated files
//
// If the server was killed or lost power, the last file may end in the middle of a command or between MULTI and
// EXEC. Like redis-server with its default of aof-load-truncated yes, the Reader then stops after the last complete
// command or transaction. [Report.Cut] describes the ignored tail:
//
//	*2 $4 INCR $1 a | *1 $5 MULTI | *2 $4 INCR $1 b | *2 $4 IN
//	                ↑ reading stops here
//
// Zero bytes after the last command are also ignored. With [Options.Strict], either kind of tail is an error. Such a
// tail in any file but the last is always corruption, as is any other departure from the format above. Corruption
// is reported as a [*persist.CorruptionError] with the file and offset. Commands that were already returned are not
// rolled back, so a caller that needs all or nothing must wait for io.EOF.
//
// # Memory
//
// Declared lengths are not trusted: buffers grow only as the bytes arrive. The Reader holds the longest command or
// transaction in memory, and never more than a small multiple of the bytes read. An argument longer than 512 MiB,
// the limit of a store, causes [persist.ErrTooLong].
package aof
