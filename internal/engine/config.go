package engine

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/hyperloglog"
	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/ds/tinylfu"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine/event"
)

// Config holds the settings that can change while the engine runs. It is copy-on-write: a Config in use is never
// modified. See [Engine.Configure].
type Config struct {
	MaxMemory    int64 // limit for all entries in bytes; 0 means no limit
	ScriptMemory int64 // limit for one script in bytes; 0 means DefaultBudget
	MaxHistory   int64 // limit for the histories of all keys in bytes
	Policy       Policy
	NoEvict      []string // glob patterns of keys that are never evicted; see also package protected
	Samples      int      // entries sampled for each eviction
	LFULogFactor int
	LFUDecay     int // minutes
	Limits       Limits
	Bloom        bloom.Params  // of a Bloom filter whose command omits them
	Notify       event.Classes // event classes that are published as keyspace notifications

	ceiling     int64               // the most memory that is within MaxMemory; -1 if MaxMemory is too low for any key
	small       bool                // see smallStripe
	frequencies []tinylfu.Frequency // per stripe; nil unless the policy is TinyLFU
}

// DefaultConfig returns a Config with Redis's defaults.
func DefaultConfig() *Config {
	return &Config{
		MaxHistory:   DefaultMaxHistory,
		Samples:      5,
		LFULogFactor: 10,
		LFUDecay:     1,
		Limits:       DefaultLimits(),
		Bloom:        bloom.DefaultParams(),
	}
}

// Config returns the current configuration. The caller must not modify it.
func (e *Engine) Config() *Config { return e.config.Load() }

// The range of DefaultBudget.
const (
	minBudget = 64 << 20
	maxBudget = 1 << 30 >> ((64 - strconv.IntSize) / 16) // 256 MiB on 32-bit systems
)

// DefaultBudget returns the default limit for the memory of one script or one reply: twice MaxMemory, but
// between 64 MiB and 1 GiB. Without MaxMemory it is 1 GiB.
func (e *Engine) DefaultBudget() int64 {
	limit := e.config.Load().MaxMemory
	if limit == 0 {
		return maxBudget
	}
	return max(2*min(limit, maxBudget/2), minBudget)
}

// ScriptMemory returns the number of bytes that one script may take. It fits an int.
func (e *Engine) ScriptMemory() int64 {
	if n := e.config.Load().ScriptMemory; n > 0 {
		return min(n, math.MaxInt/4)
	}
	return e.DefaultBudget()
}

// minEntrySize is the least memory that is accounted to a key: its word in the hash table and the smallest block.
const minEntrySize = wordSize + 8

// Configure calls change with a copy of the configuration, and makes that copy current.
func (e *Engine) Configure(change func(*Config)) {
	e.configMu.Lock()
	defer e.configMu.Unlock()

	c := *e.config.Load()
	was := c.Notify
	change(&c)

	c.ceiling = c.MaxMemory
	if c.MaxMemory < minEntrySize {
		c.ceiling = -1 // even an empty store is full, as in Redis, whose used memory is never zero
	}
	c.small = c.MaxMemory != 0 && c.MaxMemory < smallStripe*int64(len(e.stripes))
	switch {
	case !c.Policy.tinyLFU():
		c.frequencies = nil
	case c.frequencies == nil:
		c.frequencies = make([]tinylfu.Frequency, len(e.stripes))
	}

	e.config.Store(&c)
	e.wakeMemoryWaiters()
	if c.Notify != was {
		e.updateNotifier(was, c.Notify)
	}
}

// Limits holds the thresholds up to which collections use a compact encoding (Redis: *-max-listpack-*).
type Limits struct {
	List list.Limits
	Set  set.Limits
	ZSet zset.Limits
	Hash hash.Limits

	HyperLogLog int // maximum bytes of the sparse encoding (Redis: hll-sparse-max-bytes)

	Stream       stream.Limits
	StreamWindow stream.Window // of a stream that has no window of its own yet
}

// DefaultLimits returns Redis's default limits.
func DefaultLimits() Limits {
	return Limits{
		list.DefaultLimits(),
		set.DefaultLimits(),
		zset.DefaultLimits(),
		hash.DefaultLimits(),
		hyperloglog.DefaultLimit,
		stream.DefaultLimits(),
		stream.DefaultWindow(),
	}
}

// Policy selects the keys to evict when MaxMemory is reached.
type Policy uint8

// The eviction policies: those of Redis's maxmemory-policy, and two TinyLFU policies.
const (
	NoEviction Policy = iota
	AllKeysLRU
	AllKeysLFU
	AllKeysRandom
	AllKeysTinyLFU
	VolatileLRU
	VolatileLFU
	VolatileRandom
	VolatileTTL
	VolatileTinyLFU
	AllKeysLRM
	VolatileLRM
)

var policyNames = [...]string{"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-tinylfu",
	"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "volatile-tinylfu", "allkeys-lrm", "volatile-lrm"}

// String returns the policy's name in maxmemory-policy.
func (p Policy) String() string { return policyNames[p] }

// IsValid reports whether p is one of the policies.
func (p Policy) IsValid() bool { return int(p) < len(policyNames) }

// ParsePolicy returns the policy with the given maxmemory-policy name, and reports whether it exists.
func ParsePolicy(name string) (Policy, bool) {
	for i, n := range policyNames {
		if n == name {
			return Policy(i), true
		}
	}
	return 0, false
}

// MarshalText returns the policy's name in maxmemory-policy.
func (p Policy) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses a policy name, ignoring case, so that a Policy works with flag.TextVar.
func (p *Policy) UnmarshalText(name []byte) error {
	found, ok := ParsePolicy(strings.ToLower(string(name)))
	if !ok {
		return fmt.Errorf("no such policy; valid eviction policies are %s", strings.Join(policyNames[:], ", "))
	}
	*p = found
	return nil
}

func (p Policy) tinyLFU() bool  { return p == AllKeysTinyLFU || p == VolatileTinyLFU }
func (p Policy) lfu() bool      { return p == AllKeysLFU || p == VolatileLFU }
func (p Policy) lrm() bool      { return p >= AllKeysLRM }
func (p Policy) lru() bool      { return p == AllKeysLRU || p == VolatileLRU || p.lrm() } // evicts by access time
func (p Policy) random() bool   { return p == AllKeysRandom || p == VolatileRandom }
func (p Policy) volatile() bool { return p >= VolatileLRU && p != AllKeysLRM }

// Sets of policies, with one bit for each.
const (
	readPolicies   = 1<<AllKeysLRU | 1<<AllKeysLFU | 1<<AllKeysTinyLFU | 1<<VolatileLRU | 1<<VolatileLFU | 1<<VolatileTinyLFU
	accessPolicies = readPolicies | 1<<AllKeysLRM | 1<<VolatileLRM
)

// tracksReads is like TracksUse, but reports false if only modifications count as accesses.
func (p Policy) tracksReads() bool { return readPolicies>>(p&31)&1 != 0 }

// TracksUse reports whether the policy needs the access time or access frequency of each key.
func (p Policy) TracksUse() bool { return accessPolicies>>(p&31)&1 != 0 } // the mask avoids a range check

// LFU reports whether the policy tracks access frequency, which OBJECT FREQ requires.
func (p Policy) LFU() bool { return p.lfu() || p.tinyLFU() }
