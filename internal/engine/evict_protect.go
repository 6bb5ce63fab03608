package engine

import (
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/engine/protected"
)

// This file protects keys from eviction: those that package protected declares, and those that match Config.NoEvict.
//
// Eviction checks the keys that it samples, so protection costs a write nothing. Sampling becomes slow where nearly all
// keys are protected. Such a space gets an evictableSet, which eviction samples instead.
//
// The name and the data type of a key do not change while its entry is in a space. A string can also be protected
// by its value, which a client can overwrite in place. Such writes do not update the set, because that would slow down
// SET. The set can therefore contain a protected string, so each sample is still checked. It can also lack a string that
// has lost its protection, which then remains until it expires.

// Evicts reports whether a full store evicts keys that have a TTL, or that have none, unless they are protected.
func (c *Config) Evicts(hasTTL bool) bool {
	return c.MaxMemory != 0 && c.Policy != NoEviction && (hasTTL || !c.Policy.volatile())
}

// mayEvict reports whether e is unprotected and the policy applies to it.
func (c *Config) mayEvict(e *Entry) bool { return c.Policy.mayEvict(e) && !c.protectsEntry(e) }

// AlwaysEvictable reports whether a key of the given kind may be evicted, whether it has a TTL or not.
func (c *Config) AlwaysEvictable(key []byte, kind Kind) bool {
	return c.Policy != NoEviction && !c.Policy.volatile() && !c.Protects(key, kind)
}

// protectsEntry reports whether e is never evicted.
func (c *Config) protectsEntry(e *Entry) bool {
	return e.HasProtectedValue() || c.Protects(e.Key(), e.Kind())
}

// HasProtectedValue reports whether e is a string with a TTL whose value exempts it from eviction.
func (e *Entry) HasProtectedValue() bool {
	return e.Kind() == String && e.Deadline() != 0 && protected.NeverEvictedValue(e.Bytes())
}

// Protects reports whether key is never evicted while it holds a value of the given kind.
func (c *Config) Protects(key []byte, kind Kind) bool {
	if protected.NeverEvicted(key, uint8(kind)) {
		return true
	}
	for _, pattern := range c.NoEvict {
		if p := unsafe.Slice(unsafe.StringData(pattern), len(pattern)); glob.All(p) || glob.Match(p, key) {
			return true
		}
	}
	return false
}

// An evictableSet holds the hashes of the keys of a space that may be evicted. Its memory is not accounted.
type evictableSet struct {
	config *Config // decides which keys are members
	hashes []uint64
	index  map[uint64]int // of each hash in hashes
}

const (
	// maxProtectedSamples is the number of consecutive protected samples after which a space gets an evictableSet.
	maxProtectedSamples = 64
	// The set is dropped when it has more than minEvictableSet members plus a quarter of the keys that the policy
	// applies to. That many protected samples are then very unlikely, so the cost of building sets is amortized.
	minEvictableSet     = 16
	evictableSetDivisor = 4
)

// buildEvictable gives sp an evictableSet. O(keys that the policy applies to).
func (sp *space) buildEvictable(c *Config) {
	sp.evictable = &evictableSet{config: c, index: map[uint64]int{}}
	for e := range sp.eligible(c.Policy) {
		if c.mayEvict(e) {
			sp.evictable.add(HashOf(e.Key()))
		}
	}
}

// evictableFor returns the evictableSet of sp, or nil. It drops a set that was built for other rules than those of c.
func (sp *space) evictableFor(c *Config) *evictableSet {
	if set := sp.evictable; set != nil && set.config != c {
		// Any change of the configuration makes a new Config, and rebuilding the set would scan all keys.
		if set.config.Policy.volatile() == c.Policy.volatile() && slices.Equal(set.config.NoEvict, c.NoEvict) {
			set.config = c
		} else {
			sp.evictable = nil
		}
	}
	return sp.evictable
}

// noteEntry must be called after e has been added to sp, or has gained or lost its TTL.
func (sp *space) noteEntry(e *Entry) {
	if sp.evictable != nil {
		sp.updateEvictable(e, true)
	}
}

// noteRemoval must be called before e is removed from sp.
func (sp *space) noteRemoval(e *Entry) {
	if sp.evictable != nil {
		sp.updateEvictable(e, false)
	}
}

func (sp *space) updateEvictable(e *Entry, exists bool) {
	set := sp.evictable
	hash := HashOf(e.Key())
	if !exists || !set.config.mayEvict(e) {
		set.remove(hash)
		return
	}

	set.add(hash)
	if len(set.hashes) > minEvictableSet+sp.numEligible(set.config.Policy)/evictableSetDivisor {
		sp.evictable = nil
	}
}

func (set *evictableSet) add(hash uint64) {
	if _, ok := set.index[hash]; !ok {
		set.index[hash] = len(set.hashes)
		set.hashes = append(set.hashes, hash)
	}
}

func (set *evictableSet) remove(hash uint64) {
	i, ok := set.index[hash]
	if !ok {
		return
	}

	// The hash is deleted from the index last. If it is itself the last member, the move would add it again.
	last := len(set.hashes) - 1
	moved := set.hashes[last]
	set.hashes[i] = moved
	set.index[moved] = i
	set.hashes = set.hashes[:last]
	delete(set.index, hash)
}

// evictableAt returns member i of the evictableSet of sp, which may have become protected, and its item in the hash table.
func (sp *space) evictableAt(i int) (*Entry, dict.Item) {
	set := sp.evictable
	words := &sp.keys.words
	hash := set.hashes[i]

	// The table compares only 32 bits of the hash, so the first match may be another key.
	for at := words.First(hash); at.Found(); at = words.Next(at, hash) {
		if e := sp.keys.entry(at.Ref()); HashOf(e.Key()) == hash && set.config.Policy.mayEvict(e) {
			return e, dict.ItemOf(hash, at.Ref())
		}
	}
	panic("engine: a key in the set of evictable keys does not exist")
}
