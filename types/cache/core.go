package cache

import (
	"context"
	"math"
	"math/bits"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/cachehost"
)

// Keys are divided among shards. Each shard is a Swiss-style open-addressing hash table with a lock for writers.
// Reads take no lock, and record the access in the entry; entry.go explains why that is safe. Concurrent misses for a
// key share one load (singleflight).
//
// The eviction policy is a variant of W-TinyLFU with an adaptive window. The options choose one of three layouts:
//
//	MaxEntries          each shard has a policy of its own, and uses the policy's lock
//	Weigh, or no limit  all shards share one policy, and each has a lock of its own, unless there is only one
//	LRU                 all shards share one lruList, and the lock of one policy that is otherwise unused
//
// The lock order is a policy, then a shard. User code, which includes the clock of a store, may panic. It never runs
// under a lock that is not released by defer.
//
// The package does not wrap a library such as otter, because expiration must follow a store's clock and timers, which
// tests replace, and loads and events must end with the store. It also shares package tinylfu with the keyspace's
// eviction, and its adaptive window gives a better hit ratio on workloads that favor recent keys.

// core is the part of a Cache that does not depend on its type parameters. It is compiled once, and not in each package
// that names a Cache. Its exported methods implement cachehost.Cache and handles.Cache.
type core struct {
	hasher     hasher
	routes     [maxShards]route // by the top bits of a hash
	shards     []shard          // the length is a power of two
	policies   []policy         // one, or one for each shard
	lru        *lruList         // nil without Options.LRU
	lookups    lookups
	clock      clocks.Millis
	hostClosed *atomic.Bool
	closed     atomic.Bool
	filled     atomic.Bool // a limit has been exceeded at least once
	expiring   atomic.Bool // an entry may have a TTL or an idle time
	maxEntries atomic.Int64
	maxWeight  atomic.Int64
	sweeper    sweeper
	restores   atomic.Int32 // running calls of Restore

	// fastPathOff points to a flag that disables the fast path of Get. That is hostClosed, or else alwaysSet if the cache
	// is closed or has Options.IdleTTL.
	fastPathOff atomic.Pointer[atomic.Bool]

	opts         settings
	typed        typedOps
	oneLock      bool    // each shard has the lock of its policy
	inPlace      bool    // Set creates mutable entries
	extrasOffset uintptr // see wideEntry; 0 if the entries have no extras
	subscribers  subscribers

	host      *cachehost.Host
	peers     cachehost.Peers // nil without Options.InvalidationTopic
	life      context.Context
	lifetime  *lifetime
	watchdog  *watchdog
	closeOnce sync.Once

	_      [64]byte // separates the frequently written fields below
	totals totals
}

// A route leads from a hash to its shard. It has a copy of the shard's table, which saves a hit one dependent load.
type route struct {
	table atomic.Pointer[table]
	shard *shard
}

var alwaysSet atomic.Bool

func init() { alwaysSet.Store(true) }

// typedOps are the operations for which a core needs the types of its Cache. The implementation has no fields, because
// a cache that pointed to itself would never be finalized.
type typedOps interface {
	types() (key, value reflect.Type)
	// reset zeroes the key and the value of e.
	reset(e *header)
	// onRemove calls Options.OnRemove.
	onRemove(c *core, e *header, reason EventKind)
	// supersedeAll supersedes the running calls for all keys of a shard, whose lock the caller must hold.
	supersedeAll(c *core, shard int)
	// deleteKey implements core.DeleteKey.
	deleteKey(c *core, encoded []byte) bool
}

// shard holds a subset of the keys. It is padded to two cache lines: one that changes rarely, and one for each write.
type shard struct {
	table  atomic.Pointer[table]
	index  int // in core.shards
	policy *policy
	mu     *sync.Mutex // serializes writers; it is ownLock, or the lock of policy

	// hottest is the access field of an entry to which an access adds nothing. It has the current tinylfu.Moment of
	// policy.freq, for use without a lock. With Options.LRU, no entry has this value.
	hottest atomic.Uint32

	// The remaining fields are guarded by mu.
	allRemoved  bool                // removed is incomplete; set only once
	removed     map[uint64]struct{} // see rememberRemoval
	retryAt     map[*header]int64   // end of the back-off after a failed refresh, in Unix milliseconds
	expirations int64

	ownLock   sync.Mutex
	count     int
	evictions int64
	spares    [4]*header // evicted entries that await reuse, or nil
	_         [8]byte
}

const (
	maxShards    = 64
	minShardSize = 256 // minimum number of entries per shard
	never        = math.MaxInt64
)

// shardsFor returns the number of shards for a value of Options.MaxEntries.
func shardsFor(maxEntries int) int {
	if maxEntries == 0 {
		return maxShards
	}
	return parts(maxEntries, minShardSize)
}

// init prepares an empty cache. It starts no goroutine. host is nil for a cache without a store.
func (c *core) init(opts settings, host *cachehost.Host) {
	if host == nil {
		host = standaloneHost()
	}
	shards := shardsFor(opts.maxEntries)

	// A heavy entry must be able to take its space from all entries, and LRU must be exact.
	policies := 1
	if opts.maxEntries > 0 && !opts.weighted && !opts.lru {
		policies = shards
	}
	c.policies = make([]policy, policies)
	for i := range c.policies {
		c.policies[i].firstShard = i
		c.policies[i].shards = shards / policies
	}
	if opts.lru {
		c.lru = newLRUList()
	}

	c.oneLock = policies == shards || opts.lru
	c.shards = make([]shard, shards)
	for i := range c.shards {
		s := &c.shards[i]
		s.index = i
		c.setTable(s, emptyTable)
		s.policy = &c.policies[i%policies]
		s.mu = &s.ownLock
		if c.oneLock {
			s.mu = &s.policy.mu
		}
		s.hottest.Store(maxFrequency)
		if opts.lru {
			s.hottest.Store(root)
		}
	}
	for i := range c.routes {
		c.routes[i].shard = &c.shards[i&(shards-1)]
	}

	c.opts = opts
	c.fastPathOff.Store(host.Closed)
	if opts.idleTTL > 0 {
		c.fastPathOff.Store(&alwaysSet)
	}
	c.host = host
	c.hostClosed = host.Closed
	c.clock = clocks.NewMillis(host.Clock)
	c.lookups = newLookups()
	c.watchdog = &watchdog{timeout: opts.loadTimeout}
	c.expiring.Store(opts.idleTTL > 0)
	c.setLimits(opts.maxEntries, opts.maxWeight)
	c.sweeper.soonest.Store(never)
	c.sweeper.due.Store(never)
	c.startLifetime()
}

// parts returns the largest power of two, from 1 to maxShards, that divides entries into parts of at least minSize.
func parts(entries, minSize int) int { return 1 << bits.Len(uint(min(entries/minSize, maxShards)/2)) }

func (c *core) routeFor(hash uint64) *route { return &c.routes[hash>>58] }
func (c *core) shardIndex(hash uint64) int  { return int(hash>>58) & (len(c.shards) - 1) }
func (c *core) shardFor(hash uint64) *shard { return c.routeFor(hash).shard }

// lockWithPolicy locks s and its policy.
func (c *core) lockWithPolicy(s *shard) {
	s.policy.mu.Lock()
	if !c.oneLock {
		s.mu.Lock()
	}
}

func (c *core) unlockWithPolicy(s *shard) {
	if !c.oneLock {
		s.mu.Unlock()
	}
	s.policy.mu.Unlock()
}

func (c *core) isClosed() bool { return c.closed.Load() || c.hostClosed.Load() }

// Err returns an error that matches ErrClosed if the cache or its host is closed, and nil otherwise.
func (c *core) Err() error {
	if c.isClosed() {
		return c.closedError()
	}
	return nil
}

// closedError returns the error of a closed cache, which says whether the host is closed too.
func (c *core) closedError() error {
	if c.hostClosed.Load() {
		return ErrClosed
	}
	return errCacheClosed
}

// checkRead returns c.Err() if the cache or its host is closed, and ctx.Err() otherwise.
func (c *core) checkRead(ctx context.Context) error {
	if c.isClosed() {
		return c.closedError()
	}
	return ctx.Err()
}
