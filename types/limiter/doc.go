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
// [Limiter.Wait] blocks instead, and [Limiter.Middleware] limits an HTTP handler. The README of this package leads from
// a first use to production.
//
// # Algorithm
//
// Each key has a bucket of Burst tokens, which starts full and refills continuously at Rate tokens every Per. An event
// takes one token, or n with AllowN and WaitN. A period of length d therefore admits at most Burst + d*Rate/Per tokens.
//
// A limiter with several limits has one bucket per key for each, and an event takes its tokens from all or from none.
//
// The implementation is the generic cell rate algorithm (GCRA), which stores only the time until the bucket is full.
// Each call is atomic. On a server, it is one script and one round trip. The arithmetic is exact for a Rate of up to
// two billion and a Per in whole microseconds, and otherwise loses less than a femtosecond per call. The clock has a
// resolution of one microsecond.
//
// Time comes from the store: the server's clock, or [store.Options.Clock] in a test. If that clock goes back, each key
// continues from the tokens that it had after its last write.
//
// # Keys
//
// A key's state is a 26-byte string, whose name is the limiter's prefix followed by the key. It expires when the bucket
// is full, and deleting it refills the bucket. A denied call writes nothing, except once after the clock has gone back
// or the limit has changed.
//
// Each further limit has such a string too. Its name is that of the first followed by "#limit2", "#limit3" and so on,
// and by a number if that is needed to put all in one cluster slot. A limiter with several limits stores "#limit" in a
// key as "#limit-", so that no key can name the bucket of another.
//
// The tokens of a canceled Wait that has other waiters after it are listed in a sorted set with a TTL. Its name is that
// of the string followed by ":canceled", and by a number if that is needed to put both in one cluster slot.
//
// # Errors
//
// After an error, such as remote.ErrUnknown, the tokens may have been taken. The call is not repeated. Failures that no
// caller receives are logged to the store's logger, with the prefix but without the key.
package limiter
