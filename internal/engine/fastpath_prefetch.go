package engine

import (
	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/slab"
)

// MaxPrefetch is the number of keys that Prefetch handles, which is about the number of cache misses that a
// processor can have outstanding.
const MaxPrefetch = 16

// Prefetch warms the CPU cache for upcoming reads of the short strings with the given key hashes. It loads all
// their hash table slots and then all their entries, so that the cache misses overlap instead of stalling each
// command in turn. It changes nothing and ignores the data that it reads.
func (e *Engine) Prefetch(db int, hashes []uint64) {
	if !OptimisticReads {
		return
	}

	// No version is validated, so a reference may be stale. That is safe because View.Block checks its bounds.
	var views [MaxPrefetch]*view
	var refs [MaxPrefetch]slab.Ref
	for i, hash := range hashes[:min(len(hashes), MaxPrefetch)] {
		if _, _, v := e.beginRead(db, hash); v != nil {
			views[i] = v
			refs[i], _ = v.words.First(hash)
		}
	}
	for i, r := range refs[:min(len(hashes), MaxPrefetch)] {
		if r != 0 {
			loadFirstByte(views[i].heap.Block(r))
		}
	}
}

// prefetchKeys calls Prefetch for the keys of a transaction, if there are several. It assumes that they are in one
// database.
func (e *Engine) prefetchKeys(keys []Key) {
	if len(keys) < 2 {
		return
	}
	const maxKeys = 1024 // more would not stay in the cache
	var hashes [MaxPrefetch]uint64
	for rest := keys[:min(len(keys), maxKeys)]; len(rest) > 0; {
		n := min(len(rest), MaxPrefetch)
		for i := range n {
			hashes[i] = rest[i].Hash
		}
		e.Prefetch(keys[0].DB, hashes[:n])
		rest = rest[n:]
	}
}

// loadFirstByte returns the first byte of b. It is not inlined, so that the compiler cannot eliminate the unused
// load.
//
//go:noinline
func loadFirstByte(b []byte) (first byte) {
	if len(b) > 0 {
		first = b[0]
	}
	return first
}

// prefetchInsertion prefetches the memory that a store at its limit needs to add k with a value of n bytes. Such a store
// reuses the scattered memory of evicted keys, and most of its writes add a key.
func (e *Engine) prefetchInsertion(c *Config, k *Key, n int, hasTTL bool) {
	s := e.stripe(k.Hash)
	if e.Memory() < c.ceiling-c.ceiling/headroomDivisor {
		return
	}

	// The free lists and the expiry heap have no view, so even reading them needs the lock.
	if !s.gate.TryLockRaw() {
		return
	}
	if sp := s.fastSpace(k.DB); sp != nil {
		sp.keys.words.Prefetch(k.Hash)
		if c.Policy.tinyLFU() {
			c.frequencies[s.index].Prefetch(k.Hash)
		}
		if hasTTL {
			sp.expiries.prefetchInsertion()
			n += expiryLen
		}
		sp.keys.heap.Prefetch(headerSize + len(k.B) + n)
	}
	s.gate.Unlock()
}

// PrefetchIndex starts loading the index slots of a key into the CPU cache. Unlike Prefetch it does not wait for them, so
// the cache miss overlaps with the caller's next work, such as encoding a value.
func (e *Engine) PrefetchIndex(db int, hash uint64) {
	if !OptimisticReads {
		return
	}
	if _, _, v := e.beginRead(db, hash); v != nil {
		v.words.Prefetch(hash)
	}
}

// prefetchSlots is like PrefetchIndex for the holder of the key's stripe, whose changes are not in the view yet.
func (e *Engine) prefetchSlots(db int, hash uint64) {
	if sp := e.stripe(hash).space(db); sp != nil {
		sp.keys.words.Prefetch(hash)
	}
}

// prefetchEntry starts loading the entry of a key into the CPU cache. It reads the slots that prefetchSlots loads. The
// caller must hold the key's stripe.
func (e *Engine) prefetchEntry(db int, hash uint64) {
	sp := e.stripe(hash).space(db)
	if sp == nil {
		return
	}
	const size = 128 // covers a typical key and value
	switch r := sp.keys.words.FirstRef(hash); {
	case r >= objectRef:
		prefetch.Range(sp.keys.objects[r-objectRef], size)
	case r != 0:
		prefetch.Range(sp.keys.heap.Start(r), size)
	}
}
