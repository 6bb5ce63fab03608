// Package store is a key-value store with Redis's data types that lives in your own process:
// there is no server to run, and no network between.
//
//	s := store.New(store.Options{}) // or store.Open("data", store.Options{}), to keep it on disk
//	defer s.Close()
//	visits := types.NewCounter(s, "visits")
//	n, err := visits.Incr(ctx)
//
// A [Store] has the keys: it can delete, rename, expire and list them, whatever their type.
// Values are read and written through the handles of package types. All methods may be called
// from many goroutines. Errors are asked for with [errors.Is].
//
// # Transactions
//
// [Store.Update] runs a function as one transaction: it sees and changes several keys at once,
// nobody sees it half done, and an error or a panic undoes everything. [Store.View] only reads.
// [Store.Watch] is for a change that takes long to compute: it holds no lock, and fails if
// somebody else was quicker.
//
// # Stores on disk
//
// [Open] brings back what a directory has, and keeps every change there from then on.
// [Durability] says how much a power cut may cost, and [WithSync] makes single writes wait for
// the disk. [Store.Backup] writes all of a store while others use it, [Store.Restore] reads it
// back, and [OpenPast] opens the store as it was at a moment in the past.
//
// # What else a store does
//
//   - [Store.Events] tells what happens to keys: what was changed, has expired or was evicted.
//   - [Options].MaxMemory is a limit, and [Policy] says which keys go when it is reached.
//   - [Store.Import] and [Store.Export] read and write the dump files of Redis, and
//     [Store.ImportAOF] reads its append-only files.
//   - [Store.Replicate] keeps copies on other machines up to date, over a connection of yours.
//   - Package store/resp serves a store to Redis clients, and package store/redistest to the
//     tests of code that uses one.
package store
