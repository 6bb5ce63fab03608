// Package lock provides a lock that excludes goroutines and processes that share a store. It works the same on a store
// in memory, in a directory, and on a server or cluster with Redis 7.0 or later.
//
//	return lock.New(s, "lock:report", lock.Options{}).Do(ctx, func(ctx context.Context, token int64) error {
//		return writeReport(ctx, token) // stops if the caller's ctx is done or the lock is lost
//	})
//
// Waiters in all processes take turns in order of arrival. [Lock.Wait] and [Lock.Try] leave the release to the caller.
//
// # Leases
//
// The holder of a lock has a [Lease]. The lock's key has a TTL, so that the lock becomes free if the holder crashes.
// The lease renews the TTL in the background until it is released. If it cannot, its context is canceled before the key
// can expire. Do the protected work with that context. The lock is not reentrant.
//
// Failed renewals, lost leases and other failures in the background are logged to the store's logger, without the key.
//
// # Fencing tokens
//
// A holder can be paused just after it has checked its context, and its requests can be delayed. No lock prevents
// that. If a late write would do harm, send [Lease.Token] with each write, and make the resource reject a token that is
// lower than the highest that it has seen.
//
// A token is the store's time in microseconds, or the previous token plus one if that is greater. Tokens therefore
// keep increasing if the clock goes back, and also if the store loses the previous token, but not if both happen.
//
// # Guarantees
//
// At most one lease of a lock has a context that is not done, provided that the store retains the key until it expires,
// and that the store's clock neither jumps forward nor runs more than 1% faster than the holder's. These events remove
// the key early:
//
//   - Eviction. The key has a TTL, so every policy except noeviction can evict it, including the volatile policies.
//     The store's logger gets one warning if that is possible. In Reside, store.Options.NoEvict protects a lock's key,
//     and the counters are always protected.
//   - Failover. Replication is asynchronous, so the promoted replica may lack the key or its last renewal. Setting
//     remote.Options.Wait to the number of replicas prevents that, at the cost of a second round trip.
//   - A restart that loses recent writes, FLUSHALL, and a client that deletes or overwrites the key.
//
// A second caller can then acquire the lock, and both leases appear valid until the first fails its next renewal,
// normally within a third of the TTL. The second lease has the greater token, unless the counter was lost too and the
// store's clock is behind the first token, as it can be on a promoted replica.
//
// # Keys
//
//	<key>                              a random string with a TTL, while the lock is held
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
// clients and earlier versions do not read the floors: their tokens can be lower if the clock then goes back by more
// than a day. The counters that they write never expire, so a server has up to 16,384 of them. If the prefix has a hash
// tag, all of its locks share one counter.
//
// The lock's key has the format of Redis's documented lock (SET with NX and PX), so this package, redislock and redsync
// on one server exclude each other. Those libraries publish nothing, so waiters also poll.
//
// # A full store
//
// When the store is full, Try, Wait and Do fail with [store.ErrNoMemory] or [store.ErrDisk]. Leases are still renewed
// and released. Waiters poll if the server refuses their subscription, as a full Redis 8.8 does.
//
// A call with the context of a queue's handler may exceed the store's limit, so that the queue can drain;
// store/LIMITS.md says how far. Counters outlive their locks, so allow 2 MB for those of each prefix, or give
// the prefix a hash tag.
//
// # Tests
//
// Renewal and polling follow [store.Options.Clock]. Advancing a redistest.Clock runs each renewal that becomes due, so
// a lease stays valid however far the clock moves. To make a lease fail, delete its key and advance by a third of the
// TTL.
package lock
