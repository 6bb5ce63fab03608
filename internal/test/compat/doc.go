// Package compat holds every version to what released ones have promised: what they
// stored is opened whole, and their programs' flags and arguments are taken. It has tests
// only. Each folder of testdata is named after a released commit, whose programs wrote it.
// .ci/keep adds one:
//
//	directory         of a server that was killed: a snapshot, and the log behind it
//	store.backup      a backup
//	store.rdb         a dump file of Redis
//	content.jsonl.gz  what is in each of these, as lines of examples/dump, sorted
//	flags.txt         what the programs said to -h
package compat
