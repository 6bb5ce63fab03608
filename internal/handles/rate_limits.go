package handles

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// This file detects a program that applies two rate limits to one token bucket. Each limit then takes the other for
// its predecessor and adjusts the bucket, so neither holds. The store cannot tell that from a rolling upgrade that
// changes a limit, so only the calls of this process count.

// A RateLimit identifies the parameters of a rate limit. It is never zero.
type RateLimit uint64

// A Bucket names a token bucket, or with an empty Key all those of a limiter or a queue.
type Bucket struct {
	DB     int
	Prefix string
	Index  int // among the limits of one limiter
	Key    string
}

// RateLimits records how the limiters and queues of a store use their buckets. Its size is bounded.
type RateLimits struct {
	seed maphash.Seed

	mu       sync.Mutex
	prefixes map[uint64]*PrefixUse // by the hash of a Bucket

	buckets Lazy // a bucketUses, which most programs never need
}

// RateLimits returns the store's RateLimits.
func (r *Registry) RateLimits() *RateLimits {
	return Load(&r.rateLimits, func() *RateLimits {
		return &RateLimits{seed: maphash.MakeSeed(), prefixes: map[uint64]*PrefixUse{}}
	})
}

// Identify returns the RateLimit for the given parameters.
func (l *RateLimits) Identify(parameters ...int64) RateLimit {
	var sum uint64
	for _, p := range parameters {
		sum = maphash.Comparable(l.seed, [2]uint64{sum, uint64(p)})
	}
	return RateLimit(sum | 1)
}

// A PrefixUse records whether different limits have been declared for a prefix.
type PrefixUse struct {
	first RateLimit
	mixed atomic.Bool
}

// Mixed reports whether the prefix may have several limits. If not, its calls need not be passed to Alternates.
func (p *PrefixUse) Mixed() bool { return p.mixed.Load() }

// maxPrefixes is the number of prefixes that are recorded. All further ones count as mixed.
const maxPrefixes = 1024

// Declare records that limit may be applied to the buckets of prefix.
func (l *RateLimits) Declare(prefix Bucket, limit RateLimit) *PrefixUse {
	hash := maphash.Comparable(l.seed, prefix)
	l.mu.Lock()
	defer l.mu.Unlock()

	use := l.prefixes[hash]
	if use == nil {
		use = new(PrefixUse)
		if len(l.prefixes) < maxPrefixes {
			use.first = limit
			l.prefixes[hash] = use
		}
	}
	if use.first != limit {
		use.mixed.Store(true)
	}
	return use
}

const (
	// A switch to another limit is quick if it follows the bucket's previous call within quickSwitch, as when one
	// request checks two limits. A limit that changes by the hour rarely does.
	quickSwitch = time.Second
	// A quick switch adds two to a bucket's score, and a slow one subtracts one, so a pair of checks per request
	// raises the score at any rate of requests. maxScore leaves room for the calls that race with a change of a limit.
	maxScore = 64
	// Those calls come in a burst. Quick switches back are thus also an alternation if they recur in maxBursts separate
	// seconds, which finds it at a low rate of requests.
	maxBursts = 5
	// A limit has replaced the previous one if it is used settledCalls times in a row.
	settledCalls = 5
	// An entry survives missesPerPoint calls for other buckets per point of its score, so that it can reach maxScore
	// among many buckets.
	missesPerPoint = 64
)

// bucketUses is a direct-mapped cache, indexed by the hash of a Bucket.
type bucketUses [1024]struct {
	mu sync.Mutex
	bucketUse
}

// A bucketUse describes the recent calls for one bucket.
type bucketUse struct {
	hash     uint64
	lastCall int64        // in Unix milliseconds
	burstAt  int64        // when bursts was last incremented
	recent   [4]RateLimit // the limit of the last call, and those before the last switches
	settled  RateLimit    // the last limit that has reached settledCalls
	calls    int32        // since the last switch, up to settledCalls
	score    int32
	bursts   int32 // since the score was zero
	misses   int32 // the calls for other buckets since the last one for this
}

// Alternates records a call that applies limit to b at the time now, and reports whether the program keeps switching
// between limit and others on that bucket.
func (l *RateLimits) Alternates(b Bucket, limit RateLimit, now time.Time) bool {
	hash := maphash.Comparable(l.seed, b)
	uses := Load(&l.buckets, func() *bucketUses { return new(bucketUses) })
	entry := &uses[hash%uint64(len(uses))]
	entry.mu.Lock()
	defer entry.mu.Unlock()

	if entry.hash != hash {
		entry.misses++
		if entry.misses <= entry.score*missesPerPoint {
			return false
		}
		entry.bucketUse = bucketUse{hash: hash, recent: [4]RateLimit{limit}}
	}
	return entry.record(limit, now.UnixMilli())
}

// record is Alternates for the bucket of u.
func (u *bucketUse) record(limit RateLimit, now int64) (alternates bool) {
	isQuick := now-u.lastCall <= quickSwitch.Milliseconds()
	u.lastCall = now
	u.misses = 0

	if limit == u.recent[0] {
		u.calls = min(u.calls+1, settledCalls)
		// A long series of the same limit as before proves nothing, because a program skips its second check for as
		// long as the first denies.
		if u.calls == settledCalls && limit != u.settled {
			u.settled = limit
			u.score = 0
		}
		return false
	}

	returns := slices.Contains(u.recent[:], limit)
	copy(u.recent[1:], u.recent[:])
	u.recent[0] = limit
	u.calls = 1
	if !isQuick {
		u.score = max(u.score-1, 0)
		return false
	}
	if u.score == 0 {
		u.bursts = 0
	}
	u.score = min(u.score+2, maxScore)
	if !returns {
		return false
	}
	if now-u.burstAt > quickSwitch.Milliseconds() {
		u.burstAt = now
		u.bursts = min(u.bursts+1, maxBursts)
	}
	return u.score == maxScore || u.bursts == maxBursts
}
