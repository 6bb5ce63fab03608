// Package lock provides a lock that excludes goroutines and processes that share a store. It works the same on a store
// in memory, in a directory, and on a server or cluster with Redis 7.0 or later.
//
//	return lock.New(s, "lock:report", lock.Options{}).Do(ctx, func(ctx context.Context, token int64) error {
//		return writeReport(ctx, token) // stops if the caller's ctx is done or the lock is lost
//	})
//
// The holder of a lock has a [Lease], which renews the TTL of the lock's key until it is released. Waiters in all
// processes take turns in order of arrival. The lock is not reentrant. The README of this package leads from a first
// use to production.
//
// # Guarantees
//
// At most one lease of a lock has a context that is not done, provided that the store retains the key until it expires,
// and that the store's clock neither jumps forward nor runs more than 1% faster than the holder's.
//
// A fencing token is the store's time in microseconds, or the previous token plus one if that is greater. Tokens
// therefore keep increasing if the clock goes back, and also if the store loses the previous token, but not if both
// happen, as they can on a promoted replica. Reside never evicts a held lock, or the counters that hold the previous
// tokens.
//
// # Keys
//
//	<key>                              "reside:lock:" and random text, with a TTL, while the lock is held
//	reside:lock:{<n>}:token            the last fencing token of all locks in one hash slot
//	reside:lock:{<n>}:waiting:<key>    exists while the lock has waiters; it has a TTL, as have the next two
//	reside:lock:{<n>}:queue:<key>      the waiting processes, in order
//	reside:lock:{<n>}:turn:<key>       the time since which the first of them could have taken the lock
//	reside:lock:{floor<m>}:token       the last fencing token of every 16th slot, only in a local store
//
// The hash tag n is the smallest positive number in the same cluster slot as the key. The release of a lock that has
// waiters is published on the channel reside:lock:released. [Options.Prefix] precedes all of these names. Waiters poll
// if their ACL user cannot use the channel.
//
// In a local store the counter of a slot expires a day after its last use, and the floors remain. The store's Redis
// clients do not read the floors: their tokens can be lower if the clock then goes back by more than a day. The counters
// that they write never expire, so a server has up to 16,384 of them. If the prefix has a hash tag, all of its locks
// share one counter.
//
// The lock's key has the format of Redis's documented lock (SET with NX and PX).
package lock
