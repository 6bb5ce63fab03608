// Package engine is the in-memory database beneath every handle and command: keys in
// lock-striped tables, and transactions that change them.
//
// # Transactions
//
// A caller begins a transaction with the keys it knows, calls finders and mutators on the
// [Tx], and commits:
//
//	tx := e.BeginKey(key)
//	ent, err := tx.LookupAs(key, engine.List)
//	...
//	tx.Commit()
//
// The stripes of the keys are locked from Begin to Commit, in ascending order. A transaction
// that touches another key grows: a higher stripe is waited for, a lower one only tried. When
// that fails, the finder or mutator returns [ErrRestart]; the caller passes it up, calls
// [Tx.Restart], which undoes everything and locks the larger set, and runs its work again.
//
// Locks are held while an op runs, never while code of a user's does: that has its keys by a
// [Lease], for whose end others wait as long as their contexts let them. Who calls begins by
// way of package runner.
//
// # Mutators
//
// Stored state changes only inside the mutators ([Tx.PutString], [Tx.Delete], [Tx.ListPush]
// ...). Each has two halves: edit, before the change (find or create the entry, check its
// type, keep what undo needs), and note, after it (memory, the effect for the journal,
// watchers and waiters). What was noted is published once, at Commit.
//
// A mutator that returns an error has changed nothing. Whoever combines several makes every
// check before the first change, or asks for Undo at Begin.
//
// # Data types
//
// A type is one value in the table of type.go, and one file: how a value of it is built, read,
// copied and shared, its finders and mutators, and what its effects do. All else (snapshots,
// recovery, forks, digests, COPY, the undoing of transactions, events) asks that value. The
// containers themselves are plain and stand in packages below internal/ds.
//
// # Where keys live
//
// A short string is one block of memory without pointers, and the table that finds it has
// words of hash and reference ([Entry], package dict). So the garbage collector has nothing to
// follow, however many keys there are. Collections and long strings are Go objects that are
// found through the same words: RENAME moves them in O(1), and a fork shares them. A table
// grows a segment at a time, so no insertion moves more.
//
// What a read costs is its misses of the processor's cache, one after another: for the caller's
// key, the word, the block. So a deadline stands in the block, and not in the heap of deadlines
// alone; and the way there has as few instructions as can be, because the processor begins the
// misses of the next read only if it sees that far ahead.
//
// # Reading without a lock
//
// A short string is read by a glance ([Engine.ReadOptimistic]): its stripe has a version that is odd
// while a transaction changes short strings, and a view of where they stand, which is made anew
// when that changes. A reader writes to nothing that others read, so any number of processors
// read the same key at the same time. Policies that have to know of uses learn of one by a short
// look behind the lock, where the access field would become another. What is not so simple takes
// the lock; fastpath_read.go says what, and why it is right.
//
// # Without a transaction
//
// Where nobody has to hear of a change, a short string gets its value under the lock alone
// ([Engine.SetFast], [Engine.IncrByFast]), and so some elements of a collection are read
// ([Engine.Acquire]) and changed ([Engine.AcquireWrite]): what a [Tx] is prepared for costs more than these
// do. They report false where that is not possible, and the command is run.
//
// # Reading together
//
// A transaction on one key that only reads ([Engine.ReadKeyCtx]) may have others beside it.
// The lock of a stripe is a Mutex with a gate (package bravo), which opens where readers of a
// collection wait for one another again and again. Chance meetings do not open it, as a shared
// transaction costs more than one that has the stripe. Strings that a glance cannot read are
// read alone for that reason: there is less to share than the sharing takes.
//
// Beside others a reader writes nothing that they read. Its statistics stand with the readers'
// count, uses are marked by an atomic operation, and what has to write, because a key or field
// is due, begins again alone. The checked build always reads together.
//
// # Room
//
// MaxMemory is looked at twice: by [Engine.Evict], before the keys are locked, which evicts
// until there is room, and by [Tx.OverLimit] under their lock. As many callers as there are may
// pass the first at the same moment, but only one for each stripe passes the second; whoever
// finds too little room there goes back to make it. What a call will add is not reserved
// before, as a typed value would have to be encoded to tell.
//
// A key in a leased stripe cannot be evicted. When the policy chooses one, the store exceeds the limit
// by its size until the lease ends, by at most a sixteenth of MaxMemory in total (see overdraft).
// Beyond that, writers wait for the lease in [Engine.AwaitMemory].
//
// Redis's policies look at a few keys for each that goes, and remember candidates. Reside's
// own remember how often evicted keys were used, too: what lets a cache learn is not to look
// at more keys but to know one that comes back (package tinylfu).
//
// # Expiry
//
// Entries with a deadline stand in a heap by stripe. One timer rings for the next that is due,
// at most ten times a second; then some keys or fields are deleted under one lock, stripe after
// stripe, as often as needed. So a million keys that are due at once hold up nobody for long.
//
// # Leaving and coming back
//
// A snapshot is the chunks of a cut ([Snapshot.Export]): all locks are held for a moment while the
// cut is made, then one at a time for a few entries; what is written meanwhile keeps the old
// value for it. A recovery is the way back: chunks, then records ([Recovery]). All keys of a
// chunk are in one stripe, whose table stays in the processor's cache, so chunks load several
// times as fast as records replay.
package engine
