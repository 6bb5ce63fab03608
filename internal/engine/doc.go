// Package engine implements the in-memory database beneath every handle and command.
//
// The keyspace is split by key hash into stripes, each with its own lock. A transaction ([Tx]) locks the stripes of
// its keys, changes them through mutators, and publishes all changes at commit. Each change is described by an
// effect, and the effects of a transaction form one [Record], which goes to the [Journal] for persistence and to
// replicas. The most common reads and writes bypass transactions on fast paths, and snapshots are copy-on-write, so
// they do not stop writers.
//
// The engine knows keys, but not the packages that use them. Some keys have special rules: they are never evicted, have
// a history, or are merged together. The file rules.go of package protected says which keys each rule applies to. State
// that the engine's users share with each other belongs in package handles.
//
// # Transactions
//
// A caller begins a transaction with the keys it knows, calls lookups and mutators on the [Tx], and commits:
//
//	tx := e.Begin(engine.Plan{Keys: []engine.Key{key}})
//	ent, err := tx.LookupAs(key, engine.List)
//	...
//	tx.Commit()
//
// The stripes of the keys are locked from Begin to Commit. The lock ordering is by ascending stripe index. A
// transaction that touches another key grows: it waits for a higher stripe, but only tries to lock a lower one.
//
// If a transaction needs something that it cannot get while it holds what it has, such as that stripe or a reserved
// key, the lookup or mutator returns [ErrRestart]. The caller passes the error up, calls [Tx.Restart], which undoes
// everything and begins with the larger set, and runs its work again.
//
// Callers outside the engine begin transactions through package runner.
//
// # Leases
//
// Locks are held while an op (the function that implements a command) runs, but never while user code runs. User code
// reserves its keys with a [Lease], exclusively for an Update or shared with other readers for a View. It changes them
// in place, with an undo log. A script that turns out to be slow converts its locks into a lease ([Tx.BeginLong]), and
// so does a large read ([Tx.BeginRead]). These invariants make leases safe:
//
//  1. The stripe lock guards all stored data, except that a large read of a reserved collection needs no lock. No
//     goroutine waits for a reservation while it holds a lock.
//  2. Every path to a key checks its reservation: transactions, fast paths, expiration, eviction and the serving of
//     blocked commands. A transaction checks its declared keys before it begins, so they never cause a restart. Only
//     a [Version] ignores reservations.
//  3. The seqlock version stays odd while a key of its stripe is reserved for writing. Key counts and function libraries
//     are published at commit.
//  4. A lease locks its stripes before it releases its keys, and completes its commit or rollback under those locks.
//  5. Work on all keys waits for all leases or, if it changes no key, for those that write.
//  6. Waiters are served by age, except that single commands go first. A lease that holds keys waits only for younger
//     ones; see tx_queue.go.
//
// # Time, waiting and memory
//
// The following rules hold too. The invariants build asserts the first five (tx_invariants.go), and
// TestRandomTransactions in package store checks them from outside.
//
//  1. Time. A TTL counts from the call that sets it, and a key is gone once its TTL has elapsed: up to 1 ms early with
//     [Options.ExactExpiry], and up to 1 ms late without. A key that had expired before a transaction obtained it is
//     missing. Keys and fields that the transaction has seen or set stay until its end. A log record has the time of
//     its commit, though single commands may share a recent reading (see [Journal]). A script or EXEC has a frozen
//     clock from the moment that it has its keys. See tx_time.go.
//  2. A read never changes a key that a View holds, or a replica's data. There it hides expired keys and fields, which
//     it deletes elsewhere. So a read never waits for a View, and a snapshot starts beside Views.
//  3. No waiter sleeps while it could proceed in its turn. A new View may wait behind a writer, so that writers do not
//     starve. A call that waits for keys or memory honors its context, and then has no effect. Waiters sleep in heaps,
//     of which a commit examines only the first elements, so its cost does not depend on the backlog.
//  4. Only keys conflict. An Update that lists its keys runs once, also if it publishes messages.
//  5. Memory. An Update is charged its net growth at each write, and other callers get the memory that it frees at its
//     commit. Replay, replication, rollback and deletions are never refused. A script or EXEC is checked only before
//     its first write, as in Redis.
//  6. A slow transaction is never a silent outage: a caller that has waited for it for two seconds logs a warning
//     (tx_slow.go). A View on a replica may delay replication, but does not end it.
//
// # Mutators
//
// A transaction changes stored state only through mutators ([Tx.PutString], [Tx.Delete], [Tx.ListPush] ...). Each has
// two halves. Before the change, edit finds the entry, checks its type, and prepares the undo log. After it,
// recordChange updates the memory accounting, buffers the effect for the journal, and queues notifications for
// watchers and waiters. Everything recorded is published once, at Commit.
//
// A mutator that returns an error has changed nothing. An op that calls several mutators must either make every
// check before the first change, or begin the transaction with undo.
//
// # Adding a mutator
//
// Put the mutator in its type's file, such as type_hash.go. Between its two halves, it logs the inverse of its change
// if needsUndo reports true. The inverse of a frequent change is an undoRecord without a closure, which does not
// allocate. If the mutator is used on keys with a history, it must also describe its change there; see history.go.
//
// An effect must be small and deterministic: it holds absolute expiration times instead of TTLs, the members that a
// random command picked, and final values instead of increments. If no existing effect describes the change, add one:
//
//  1. Declare it in internal/effect/op.go, with a number that no effect has ever had, a name, and a description of its
//     operands. If it uses another key than its own, update Op.SingleKey and movesKeys.
//  2. Add it to the operations in the type's file, with its operand counts and how it is applied. Add its keyspace
//     event to defaultEvents.
//  3. Translate it to Redis commands for replicas, in the type's file in internal/repl/propagate.
//  4. Test the change, its rollback and its replay.
//  5. Give it a feature level in internal/effect/level.go, so that a cluster does not use it while it has older nodes.
//     Raise MaxLevel if that level has been released, list the effect in opLevels (or a type in kindLevels), and update
//     TestNewEffectsAndKindsHaveNewLevel. Call RequireFeatureLevel before the first change: in the mutator, as
//     listInsert does, and in an op that calls several mutators. A fast path must not record an effect above the level
//     of its value. New state in an existing type needs a new effect in snapshots too.
//  6. Say in CHANGELOG.md that older versions cannot read a log that contains the effect.
//
// # Data types
//
// A data type is one value in the table in type.go, and one file. The file defines how a value is built, read,
// copied and shared, its lookups and mutators, and how its effects are applied. Everything else (snapshots,
// recovery, forks, digests, COPY, rollback, events) goes through that table. The data structures themselves know
// nothing of the engine, and live in packages below internal/ds.
//
// # Adding a data type
//
// The file type_example_test.go defines a complete type for tests. For a real one:
//
//  1. Write the container below internal/ds: single-threaded, with no lock, clock or log. It must keep track of its
//     size in bytes. If a change converts it to another encoding, a rollback must be able to convert it back. A scan
//     must return every element that exists throughout the scan exactly once, even if the encoding changes. Test it
//     against a simple model with random operations.
//  2. Number the type in internal/effect/op.go; its 16 effect numbers start at 16 times its own. Implement
//     collectionType and the mutators in a new type_ file, give the type a feature level, and list it in type.go.
//  3. Add its commands, a Type constant in store/keyspace_scan.go, and a handle like the others in package types. Its
//     iterators must hold no lock while the loop body runs.
//  4. Run the short tests of this package, persist/persisttest and internal/test/interop/datatypes. TestEveryType takes
//     the type through files, replication, dumps, the debug page, the fakes and remote transactions. Each failure names
//     the code to extend.
//  5. Compare it with Redis: its RDB encoding in internal/persist/rdbfile/golden_test.go and
//     internal/test/exchange/rdb_both_ways_test.go, and its DEBUG DIGEST. Add cases to internal/test/interop,
//     internal/bench and internal/test/commands/metamorphic_test.go.
//
// If Redis has the type in a module, also list it in Kind.IsModule, and remove its commands from
// internal/command/replay/omit/commands.go.
//
// # Memory layout
//
// A short string or a small hash, list, set or sorted set is packed with its key into one pointer-free block, and the
// hash table that finds it consists of words that hold a hash and a reference (see [Entry] and package dict). The
// garbage collector therefore has nothing to trace, however many keys there are. Other values are Go objects that are
// found through the same words: RENAME moves them in O(1), and a fork shares them. A table grows one segment at a time,
// so no insertion rehashes more than a segment.
//
// Commands do not see the packed form of a collection. A read or a fast write gets a working copy. A transaction
// converts the collection to an object before it changes it, and packs it again at its end (entry_collection.go). A
// collection stays an object if:
//
//   - its packed form would exceed 1 KiB, its key is too long, or it is a hash table or a tree;
//   - it has had a field TTL, or has a cursor or the record of a member check (checked.go);
//   - it belongs to a table or a queue;
//   - it gets most of the writes to the small collections of its stripe (entry_hot.go).
//
// The cost of a read is a chain of CPU cache misses: the caller's key, the word, the block. The expiration time is
// therefore stored in the block, and not only in the expiry heap. The read path also has as few instructions as
// possible, because the processor overlaps the misses of the next read only if its out-of-order window reaches that
// far.
//
// # Optimistic reads
//
// Short strings are read without locking, under a seqlock ([Engine.ReadOptimistic]). Each stripe has a version,
// which is odd while a transaction changes short strings, and an immutable view of their locations, which is
// replaced when they move. A reader writes no memory that other readers load, so any number of processors can read
// the same key concurrently. If the eviction policy tracks accesses and the access field would change, the reader
// briefly takes the lock to update it. All other cases fall back to the lock; fastpath_read.go lists them and
// explains why the protocol is correct.
//
// # Locked fast paths
//
// A short string is written under the stripe lock alone ([Engine.SetFast], [Engine.IncrByFast]). A few elements of a
// collection are read ([Engine.Acquire]) or changed ([Engine.AcquireWrite]) in the same way. Setting up a [Tx] would
// cost more than these operations do. A fast write passes its effect to the journal as a transaction does, but it
// notifies no listener, watcher or waiter.
//
// If a fast path declines, the caller runs the command in a transaction. Every locked fast path declines if:
//
//   - the call is in a transaction, its context is done, or the command would fail;
//   - the stripe is locked, or a lease has reserved the key for writing;
//   - the key or one of its fields has expired, or has a TTL that only a custom clock can check;
//   - a listener wants key misses, or the key is missing from a partial copy;
//   - the engine is closed, stands for a remote store, or has lost data that a replica still has.
//
// A write also declines if:
//
//   - the key is reserved or has a watcher, waiter, tracker or cursor, or a listener wants the write's event for it;
//   - the key may need a history;
//   - the store is over MaxMemory, or writes are paused or rejected, unless it has a [ReplayContext];
//   - the journal applies backpressure;
//   - a snapshot has yet to finish the stripe, or the stripe is in shared mode or has no table for the database;
//   - the value is shared with a fork, or is a hash with field TTLs;
//   - it sets or replaces a string that is too long to be packed (see canPack), or creates a sorted set or stream;
//   - it removes elements from a missing key, or its expiration time is absolute.
//
// The fast path of a command may decline for rare options too, and the server uses none for CLIENT NO-TOUCH.
//
// # Shared reads
//
// Read-only transactions on a single key ([Engine.ReadKeyCtx]) can run concurrently. The stripe lock is a BRAVO
// reader lock (package bravo): a mutex that switches to shared mode when readers of a collection contend
// repeatedly. An occasional collision does not switch it, because a shared transaction costs more than an exclusive
// one. For the same reason, strings that cannot be read optimistically are read under the exclusive lock: sharing
// would cost more than the read.
//
// A shared reader makes no plain writes to memory that other readers load. Its statistics are stored with the
// reader count, and it updates access fields atomically. If it has to write, because a key or field has expired, it
// restarts with the exclusive lock. The invariants build always uses shared reads.
//
// # Eviction
//
// MaxMemory is checked twice. [Engine.Evict] runs before the keys are locked, and evicts until the data fits.
// [Tx.OverLimit] checks again under the lock. Any number of callers can pass the first check at the same time, but
// only one per stripe passes the second; a caller that fails it unlocks and evicts again. Memory is not reserved in
// advance, because a typed value would have to be encoded to learn its size.
//
// Eviction skips reserved keys. If a lease has reserved a whole stripe, or no other key is left, the store instead
// exceeds the limit until the lease ends, by at most a sixteenth of MaxMemory in total (see overdraft). Beyond that,
// writers wait in [Engine.AwaitMemory]. A lease waits there too, unless that could deadlock; its write then fails.
//
// A small store evicts one key at a time: like Redis, it samples a few keys and keeps a pool of candidates. A large
// store evicts a batch from one stripe, so that most writes find free memory and take the fast path (evict_batch.go).
// The TinyLFU policies also remember the access frequency of evicted keys, because recognizing a key that returns
// improves the hit ratio more than a larger sample does (package tinylfu).
//
// # Expiration
//
// Each stripe keeps its entries with a TTL in a min-heap per database. An entry whose TTL is extended stays in place
// until its old time has passed. A single timer fires for the earliest time in the heaps, at most ten times a second.
// It deletes a small batch of keys or fields per lock acquisition, stripe after stripe, until none has expired. A
// million keys that expire together therefore block no caller for long. A deleted entry may leave a hole in the heap,
// which a new entry fills without reordering it.
//
// A command deletes the expired fields of its hash only if they fit in one such batch, or if it can delete the whole
// key. Otherwise it deletes only those that it writes, and does not see the others ([Tx.LiveHash]).
//
// # Snapshots and recovery
//
// A [Snapshot] is a copy-on-write, point-in-time view. Creating it locks all stripes for a moment.
// [Snapshot.Export] then locks one stripe at a time to read a few entries, and emits them as chunks. A writer that
// changes an unread entry first saves its preimage.
//
// A [Recovery] loads those chunks and then replays the later records. All keys of a chunk are in one stripe, whose
// table stays in the CPU cache, so chunks load several times as fast as records replay. The effects of a long log are
// divided by stripe among all processors, which prefetch their keys (recovery_parallel.go).
//
// # Histories
//
// Some keys, such as those of tables, can be read as they were at an earlier moment ([Engine.Pin]), without waiting for
// leases, and their later commits can be followed ([Version.Follow]). The comment of the type history has the design and
// its invariants.
//
// # Files
//
//	tx_         locking, restarts, time, commit, undo log, journal, leases and reservations, shared reads
//	type_       the data types and their mutators
//	fastpath_   reads and writes without a Tx
//	snapshot_   copy-on-write snapshots, digests, forks
//	history_    earlier versions of keys
//	recovery_   loading chunks, replaying records, merging and swapping data
//	notify_     events, WATCH, blocked callers, client tracking, the cursors of loops
//	repl_       hooks for replication, the replica role, and the leader of a shard
//	expire_     the expiry heap and timer
//	evict_      access tracking, batches, the candidate pool, the memory overdraft and waiting for memory
//
// The data layout is in stripe.go, index.go and the entry files, and the stripe lock in stripe_lock.go.
package engine
