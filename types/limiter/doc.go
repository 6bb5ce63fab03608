// Package limiter limits the rate of events per key, such as requests per user. All goroutines and processes that share
// a store share the limit. It works the same on a store in memory, in a directory, on a Redis server and on a cluster.
//
//	perUser, err := limiter.New(s, "rate:", limiter.Limit{Rate: 100, Per: time.Minute, Burst: 10})
//	...
//	result, err := perUser.Allow(ctx, user)
//	if err == nil && !result.Allowed {
//		// Try again after result.RetryAfter.
//	}
//
// [Limiter.Wait] blocks instead, and [Limiter.Middleware] limits an HTTP handler.
//
// # Algorithm
//
// Each key has a bucket of Burst tokens, which starts full and refills continuously at Rate tokens every Per. An event
// takes one token, or n with AllowN and WaitN. A period of length d therefore admits at most Burst + d*Rate/Per tokens.
//
// The implementation is the generic cell rate algorithm (GCRA), which stores only the time until the bucket is full.
// Each call is atomic. On a server, it is one script and one round trip. The arithmetic is exact, so no rounding error
// accumulates at any rate. The clock has a resolution of one microsecond.
//
// Time comes from the store: the server's clock, or [store.Options.Clock] in a test. If that clock goes back, each key
// continues from the tokens that it had after its last write.
//
// # Keys
//
// A key's state is a 26-byte string, whose name is the limiter's prefix followed by the key. It expires when the bucket
// is full. A denied call writes nothing, except once after the clock has gone back.
//
// Deleting the string refills the bucket. So does eviction, and a failover or restart can forget recent events. Give
// each limit its own prefix. If you change a limit, existing buckets are full at the same time as before the change,
// unless you set [Limit.InKey].
//
// The tokens of a canceled Wait that has other waiters after it are listed in a sorted set with a TTL. Its name is that
// of the string followed by ":canceled", and by a number if that is needed to put both in one cluster slot.
//
// # A full store
//
// When the store is full, a call that would take tokens fails with [store.ErrNoMemory] or [store.ErrDisk].
//
// A call with the context of a queue's handler may exceed the store's limit, so that the queue can drain;
// store/LIMITS.md says how far. A key counts until its bucket is full. To limit the rate of jobs, prefer queue.Limit,
// which occupies no worker.
//
// # Errors
//
// After an error, such as remote.ErrUnknown, the tokens may have been taken. The call is not repeated. Failures that no
// caller receives are logged to the store's logger, with the prefix but without the key.
package limiter
