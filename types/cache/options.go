package cache

import (
	"cmp"
	"context"
	"time"

	"github.com/residedb/reside/internal/cachehost"
)

// A Loader fetches the value of a key for a [Cache], and chooses its TTL. A ttl of 0 selects [Options].TTL. With a
// negative ttl, the value is returned to the waiting callers but not cached. ok is false if the source has no such key.
type Loader[K comparable, V any] = func(ctx context.Context, key K) (v V, ttl time.Duration, ok bool, err error)

// A BulkLoader fetches the values of several keys for a [Cache]; see [Options].LoadMany.
type BulkLoader[K comparable, V any] = func(ctx context.Context, keys []K) (map[K]Loaded[V], error)

// Loaded is one result of a [BulkLoader].
type Loaded[V any] struct {
	V   V             // the value
	TTL time.Duration // as for a [Loader]
}

// Options configure the size, expiration and loader of a [Cache]. The zero value retains all entries
// indefinitely. TTLs have a resolution of one millisecond.
type Options[K comparable, V any] struct {
	// MaxEntries limits the number of entries. When the cache is full, it removes expired entries, or else evicts the
	// entry that was used least frequently in the recent past (TinyLFU), unless LRU is set. The limits are exceeded only
	// by the entries of calls in progress. The default is no limit.
	MaxEntries int
	// MaxWeight limits the total weight of the entries, as computed by Weigh. Without LRU, a new entry that is far
	// heavier than average is evicted at once, unless its key is requested as often as the keys that it would displace.
	// The default is no limit.
	MaxWeight int64
	// Weigh returns the weight of an entry, in any unit. A weight below 1 counts as 1. For a limit in bytes, use
	// [EstimateBytes]. The default weight is 1.
	Weigh func(key K, v V) int64
	// LRU makes a full cache evict the least recently used entry. Choose it if the newest keys must stay cached
	// however rarely they are read. The order is exact, and covers the whole cache: every hit and every stored value
	// counts as a use, including a background refresh. In return, all hits and writes take one mutex, each entry needs
	// 16 more bytes, and a scan of many keys evicts the popular ones. The default is false, which selects TinyLFU.
	LRU bool
	// TTL is the time to live of entries that are loaded or set without one. The default is no expiration.
	TTL time.Duration
	// Load fetches the value of a key that Get does not find. It returns ok == false if the source has no such key.
	// Concurrent misses of one key share a single call, which runs in its own goroutine. Its context has the values
	// of the first caller's context, but not its deadline. It is canceled by LoadTimeout, by closing the cache, or when
	// the last caller stops waiting while 1,024 other loads are running without one. An error is returned to all waiting
	// callers and is not cached. If Load panics, the panic is logged, and all waiting callers panic with an error that has
	// its value and stack. The default is no loading.
	Load func(ctx context.Context, key K) (v V, ok bool, err error)
	// Stale is how long after its TTL an entry is still returned, without waiting, while a new value is loaded in
	// the background. It follows every TTL, including one that a loader or Set has chosen. The default is 0.
	Stale time.Duration
	// NegativeTTL is how long the cache remembers that the source has no such key. Each of these entries has weight
	// 1, so set MaxEntries if untrusted callers choose the keys. The default is not to remember missing keys.
	NegativeTTL time.Duration
	// LoadTimeout is the time, by the system clock, after which a load fails with [context.DeadlineExceeded], and
	// its result is discarded. Until then, further misses of the key wait for that load. The default is one minute.
	LoadTimeout time.Duration

	// LoadWithTTL replaces Load with a loader that also chooses the TTL of each value. The default is to use Load.
	LoadWithTTL Loader[K, V]
	// LoadMany fetches the values of several keys for GetMany, and is called like Load. It omits the keys that the
	// source lacks; values for other keys than the requested ones are not cached. A single missing key is fetched with
	// Load or LoadWithTTL if one is set, and otherwise with LoadMany. The default is to load each key separately.
	LoadMany BulkLoader[K, V]
	// Jitter, from 0 to 1, shortens each TTL by a random fraction of up to Jitter, so that entries that were stored
	// together do not expire together. It also shortens RefreshBackoff, and the time that the maxStale of
	// [Cache.Restore] leaves to each entry. The default is 0.
	Jitter float64
	// IdleTTL makes an entry expire once it has not been read or written for this long, even if its TTL has not
	// passed. Each read then consults the clock. The default is no such expiration.
	IdleTTL time.Duration
	// MaxRefreshes limits the number of concurrent background loads of stale entries. About 65,536 more wait in a
	// queue; beyond that, an entry is refreshed when it is read again. A load that has exceeded LoadTimeout no longer
	// counts. The default is 16.
	MaxRefreshes int
	// RefreshBackoff is how long a stale entry is not refreshed in the background after a failed load. The time doubles
	// with each further failure, up to 64 times its value. The default is one second.
	RefreshBackoff time.Duration
	// OnRemove is called exactly once for each value that the cache has accepted from a write or received from a
	// loader, when the cache no longer holds it. That includes Close, and loaded values that are never cached. The
	// reason is EventReplaced, EventDeleted, EventExpired or EventEvicted.
	//
	// The cache does not compare values or count references. Storing the cached value again replaces it, and so calls
	// OnRemove. A reader may still be using a removed value, and may even receive it after the call.
	//
	// OnRemove runs in the goroutine that removed the value, without any lock, and may be called concurrently. It may
	// use the cache, and close it. A panic in it is recovered and logged, except in a test binary, where it fails the
	// test. The default is no callback.
	OnRemove func(key K, v V, reason EventKind)
	// InvalidationTopic is the name of a types.Topic, and requires a cache from types.NewCache. Set, Delete, Clear,
	// Refresh, a Compute that changes its key and an Expire that shortens a TTL then remove the affected keys from all
	// other caches with the same topic, which on a remote store may be in other processes. DeleteFunc clears those
	// caches. Loads and SetIfAbsent do not affect them. A cache that may have missed a message clears itself.
	//
	// A call that invalidates publishes a message after it has changed its own cache. If that fails or takes more
	// than a second, the call returns [ErrInvalidation], and the cache keeps trying in the background. Keys must consist
	// of strings, numbers, booleans, arrays and structs, or have MarshalBinary and UnmarshalBinary methods.
	// The default is no invalidation between caches.
	InvalidationTopic string
	// Name identifies the cache in the log and on a store's debug page. The default is the cache's type.
	Name string
	// Codec encodes values for [Cache.Save] and [Cache.Restore]. The default is the encoding of a types.String.
	Codec Codec[V]
	// SubscribeInBackground lets types.NewCache succeed while the store is unreachable or refuses the subscription to
	// InvalidationTopic. It waits for up to half a second. If the cache has not subscribed by then, it keeps trying and
	// logs failures. It works meanwhile, but misses invalidations, so set a TTL. Once it has subscribed, it clears
	// itself, including restored entries and loads in progress. The default is false: types.NewCache fails.
	SubscribeInBackground bool

	host *cachehost.Host // nil unless types.NewCache is creating the cache
}

// settings are the options that do not depend on the types of a cache, with their defaults applied.
type settings struct {
	idleTTL, stale int64 // in milliseconds
	ttl            time.Duration
	jitter         float64
	weighted       bool // Options.Weigh is set
	hasOnRemove    bool
	hasLoader      bool
	lru            bool

	maxEntries, maxRefreshes                 int
	maxWeight                                int64
	negativeTTL, loadTimeout, refreshBackoff time.Duration
	name                                     string
}

func settingsOf[K comparable, V any](o *Options[K, V]) settings {
	s := settings{
		name: o.Name, maxEntries: o.MaxEntries, maxWeight: o.MaxWeight, lru: o.LRU,
		ttl: o.TTL, jitter: o.Jitter, stale: o.Stale.Milliseconds(), negativeTTL: o.NegativeTTL,
		weighted:       o.Weigh != nil,
		hasOnRemove:    o.OnRemove != nil,
		hasLoader:      o.Load != nil || o.LoadWithTTL != nil || o.LoadMany != nil,
		loadTimeout:    cmp.Or(o.LoadTimeout, time.Minute),
		maxRefreshes:   cmp.Or(o.MaxRefreshes, 16),
		refreshBackoff: cmp.Or(o.RefreshBackoff, time.Second),
	}
	if o.IdleTTL > 0 {
		s.idleTTL = millis(o.IdleTTL)
	}
	return s
}

// invalidOption describes the first invalid option, or returns "" if there is none.
func invalidOption[K comparable, V any](o *Options[K, V]) string {
	switch {
	case min(o.TTL, o.IdleTTL, o.Stale, o.NegativeTTL, o.LoadTimeout, o.RefreshBackoff) < 0:
		return "TTL, IdleTTL, Stale, NegativeTTL, LoadTimeout and RefreshBackoff must not be negative"
	case o.MaxRefreshes < 0:
		return "MaxRefreshes must not be negative"
	case !(o.Jitter >= 0 && o.Jitter <= 1):
		return "Jitter must be between 0 and 1"
	case o.Load != nil && o.LoadWithTTL != nil:
		return "Load and LoadWithTTL must not both be set"
	case o.SubscribeInBackground && o.InvalidationTopic == "":
		return "SubscribeInBackground requires InvalidationTopic"
	case o.InvalidationTopic != "" && o.host == nil:
		return "InvalidationTopic requires a store: create the cache with types.NewCache"
	}
	return invalidLimits(o.MaxEntries, o.MaxWeight, o.Weigh != nil)
}

func invalidLimits(maxEntries int, maxWeight int64, weighted bool) string {
	switch {
	case maxEntries < 0 || maxWeight < 0:
		return "MaxEntries and MaxWeight must not be negative"
	case maxWeight > 0 && !weighted:
		return "MaxWeight requires Weigh; for a limit in bytes, set that to cache.EstimateBytes[K, V]"
	}
	return ""
}

func (o *Options[K, V]) setHost(h *cachehost.Host) { o.host = h }

func init() {
	cachehost.Attach = func(options any, h *cachehost.Host) {
		options.(interface{ setHost(*cachehost.Host) }).setHost(h)
	}
}
