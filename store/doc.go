// Package store implements an in-process key-value store with Redis's data types. It needs no server and no
// network.
//
//	s := store.New(store.Options{}) // or store.Open("data", store.Options{}) to persist it
//	defer s.Close()
//	visits := types.NewCounter(s, "visits")
//	n, err := visits.Incr(ctx)
//
// A [Store] manages keys: it deletes, renames, expires and lists them, whatever their type. Values are read and
// written through the typed handles of package types. A Store is safe for concurrent use. Errors may wrap the
// package's error variables to name the key, so test for them with [errors.Is].
//
// Other packages build on a Store: types/table stores records with secondary indexes, types/queue runs background
// jobs, types/lock provides locks with leases, and types/limiter limits rates.
//
// # Transactions
//
// [Store.Update] runs a function as a transaction. The function reads and changes several keys atomically, and an
// error or a panic rolls back its changes. [Store.View] is the read-only form. [Store.Watch] provides optimistic
// locking for a change that takes long to compute: it holds no lock, and the update fails if a watched key has
// changed.
//
// # Persistence
//
// [Open] loads a store from a directory and persists every later change there. [Durability] controls how much data
// a power failure may lose, and [WithSync] makes individual writes wait for fsync. With a [Backup], the store
// copies itself continuously to a bucket, from which Open restores it and [OpenBackup] reads any recent moment.
// [Store.Backup] writes one snapshot while the store is in use, [Store.Restore] loads one, and [OpenPast] replays
// log files on top of one, up to a given moment.
//
// # Other features
//
//   - [Store.Events] reports keyspace events: changes, expirations and evictions.
//   - [Options].MaxMemory limits memory, and a [Policy] selects the keys to evict at the limit.
//   - [Store.Import] and [Store.Export] read and write Redis's RDB files, and [Store.ImportAOF] reads its
//     append-only files.
//   - [Store.Replicate] streams changes to followers over a transport that the caller provides.
//   - Package store/resp serves a store to Redis clients, and package store/redistest provides a fake Redis for
//     tests.
package store
