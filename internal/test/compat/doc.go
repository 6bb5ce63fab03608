// Package compat checks backward compatibility: data written by released versions must load completely, and their
// programs' flags and arguments must still be accepted. It contains only tests.
//
// Each directory in testdata is named after the released commit whose programs wrote it. .ci/keep adds one, with
// these contents:
//
//	directory         data directory of a killed server: a snapshot and the log after it
//	store.backup      a backup
//	store.rdb         an RDB file
//	content.jsonl.gz  the content of each of these, as sorted JSON lines of examples/dump
//	api.txt           the exported API of all modules, which .ci/promises checks
//	flags.txt         the programs' output for -h
//	formats.backup    a store with a queue, a lock and a limiter, if the release has them
//	metadata.backup   a paused queue with job options and a schedule, since 342697c6
//	cache.bin         the result of Cache.Save, since 342697c6
//	tables.backup     tables with each encoding of keys and each kind of index, since f0640083
//	limits.backup     a queue with jobs that wait for Limit and Rerun, since f0640083
//
// The module store/cluster has samples and tests of its own, in the files named released_test.go.
package compat
