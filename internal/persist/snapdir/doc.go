// Package snapdir stores snapshots as files in a directory. [Directory] is the [persist.Snapshotter] of a store that was
// opened with a directory. Package persist/snapshot implements the format of the files.
//
// A Directory can share its directory with other files:
//
//	snapshot-0000000007-00000000000000001700.rsnap         the 7th snapshot, at position 1700
//	snapshot-0000000008-00000000000000002100.rsnap.tmp     unfinished
//
// The newest snapshot is the one created last. After point-in-time recovery, it may have a lower position than
// older ones.
//
// A snapshot is written under a temporary name, synced and renamed, and the directory is synced. Only then are
// older snapshots deleted, so once a snapshot has been committed, a complete one always exists. During writing, the
// file is synced in the background every 8 MiB. That keeps the final fsync short, and keeps a log on the same disk
// from waiting for the whole snapshot to be flushed.
package snapdir
