// Package compat checks that the data of every release opens whole. It contains only tests.
//
// Each directory in testdata is named after the release whose code wrote it. .ci/keep adds one, with these contents:
//
//	directory          data directory of a killed server: a snapshot and the log after it
//	store.backup       a backup
//	store.rdb          an RDB file
//	content.jsonl.gz   the content of each of these, as sorted JSON lines of reside convert
//	formats.backup     a store with a queue, a lock and a limiter, since e38dd3c
//	metadata.backup    a paused queue with job options and a schedule, since 342697c6
//	cache.bin          the result of Cache.Save, since 342697c6
//	tables.backup      tables with each encoding of keys and each kind of index, since f0640083
//	limits.backup      a queue with jobs that wait for Limit and Rerun, since f0640083
//	migrations.backup  a finished and an interrupted migration, with type descriptions, since e8c63f24
//	backed-up          a data directory and the bucket of its continuous backup, since e8c63f24
//	archived           a data directory, the archive of its log and a base backup, only in e8c63f24
//	values.backup      times, floats and JSON as members, a Document, a Struct and limiters' buckets, since b35beeff
//	imported           a data directory that ImportFrom has taken over, with Redis's file, since b35beeff
//	abandoned          like backed-up, but not closed, and with a heartbeat, since b35beeff
//
// The module store/cluster has samples and tests of its own, in the files named released_test.go.
package compat
