package engine

import (
	"sync/atomic"
)

// The meaning of an entry's access field depends on the eviction policy. Under LFU, the upper 24 bits hold the
// minute of the last decay and the lower 8 bits a logarithmic counter. Under TinyLFU, package tinylfu defines it.
// Under LRM it is the Unix second of the last modification. Under any other policy it is the Unix second of the last
// access.

// lfuInit is the LFU counter of a new key, so that the key is not evicted immediately.
const lfuInit = 5

// prepareAccess sets tx.stamp, the access time that the transaction records in the entries that it uses. It does
// nothing unless the eviction policy tracks accesses.
func (tx *Tx) prepareAccess() {
	switch p := tx.eng.config.Load().Policy; {
	case p.tinyLFU():
		tx.stamp = 1 // TinyLFU uses a logical clock
	case p.TracksUse():
		tx.stamp = uint32(tx.Now() / 1000)
	}
}

// BeginCall prepares the transaction of a lease for the next call of its user code. The keys of that call must count
// as used now, however long ago the transaction began.
func (tx *Tx) BeginCall() {
	switch p := tx.eng.config.Load().Policy; {
	case p.tinyLFU():
		tx.stamp = 1
	case p.TracksUse():
		tx.stamp = uint32(tx.eng.coarseNow() / 1000)
	}
}

// SetAccessTime sets the Unix second that the transaction records as the access time of the entries that it looks
// up. Zero disables access tracking.
func (tx *Tx) SetAccessTime(second uint32) { tx.stamp = second }

// lookupMode says why a command looks up keys. As in Redis, only a lookup for reading counts as a hit or a miss,
// but every lookup counts as one access. A key that a command looked up for writing is not counted again when a
// mutator edits it.
type lookupMode uint8

const (
	reading      lookupMode = iota // the default: Lookup counts hits and misses
	writing                        // no hits or misses; a mutator records the access
	writingFound                   // Lookup has already recorded the access
)

// ForRead declares that the next command reads keys. Its lookups count as keyspace hits or misses, and its mutators
// always record an access for the eviction policy. A transaction begins in this mode.
func (tx *Tx) ForRead() {
	// An unconditional store would take the cache line from other processors; see Tx.init.
	if tx.mode != reading {
		tx.mode = reading
	}
}

// ForWrite declares that the next command looks up keys in order to write them. Its lookups then count as neither
// keyspace hits nor misses. To avoid counting one use twice for eviction, its mutators record an access only if the
// command has not already looked up a key.
func (tx *Tx) ForWrite() {
	if tx.mode != writing {
		tx.mode = writing
	}
}

// ForEdit declares that the command is about to modify a key that it has already read, so that the mutator does not
// record a second access.
func (tx *Tx) ForEdit() { tx.mode = writingFound }

// WithoutStats calls f, whose lookups count as neither hits nor misses.
func (tx *Tx) WithoutStats(f func(*Tx) error) error {
	tx.skipStats = true
	defer func() { tx.skipStats = false }()
	return f(tx)
}

// recordAccess updates the access time or frequency of e, an entry of s, if the transaction tracks accesses.
func (tx *Tx) recordAccess(s *stripe, e *Entry) {
	if tx.stamp == 0 {
		return
	}
	if tx.shared != nil {
		// A plain store would race with the other readers of the entry.
		tx.recordAccessShared(s, e)
		return
	}
	e.access = tx.nextAccess(s, e.access)
}

// recordModification sets the access time of e, which the transaction has changed, under an LRM policy. The other
// policies have recorded the access when the key was looked up.
func (tx *Tx) recordModification(e *Entry) {
	if tx.stamp != 0 && tx.eng.config.Load().Policy.lrm() {
		e.access = tx.stamp
	}
}

// nextAccess returns the updated access field (eviction metadata) for an entry that this transaction uses. access
// is the field's current value.
func (tx *Tx) nextAccess(s *stripe, access uint32) uint32 {
	c := tx.eng.config.Load()
	chance := 0.0
	switch {
	case c.Policy.lfu():
		chance = tx.random().Float64()
	case c.Policy.lrm(): // see recordModification
		return access
	}
	return c.nextAccess(s, access, tx.stamp, chance)
}

// nextAccess returns the updated access field (eviction metadata) for an entry that is used at the given Unix
// second. access is the field's current value. chance is a random number in [0, 1), used only by LFU policies.
func (c *Config) nextAccess(s *stripe, access, second uint32, chance float64) uint32 {
	switch {
	case c.Policy.tinyLFU():
		freq := &c.frequencies[s.index]
		return freq.Stamp(freq.Count(access) + 1)
	case c.Policy.lfu():
		return second/60<<8 | uint32(c.increment(c.decayed(access, second), chance))
	}
	return second
}

// SetAccess sets the eviction metadata of a key that the transaction has created. LFU policies use freq, the
// logarithmic counter, and other policies use idle, the idle time in seconds. If the value that applies is -1, the
// key gets the metadata of a new key. (RESTORE IDLETIME, FREQ)
func (tx *Tx) SetAccess(k Key, idle, freq int64) {
	e := tx.eng.stripe(k.Hash).lookup(k)
	switch p := tx.eng.config.Load().Policy; {
	case e == nil || p.tinyLFU():
	case p.lfu() && freq >= 0:
		e.access = uint32(tx.Now()/60000)<<8 | uint32(freq)
	case !p.lfu() && idle >= 0:
		e.access = uint32(max(tx.Wall()/1000-idle, 1)) // 0 means that no access was recorded
	default:
		e.access = tx.initialAccess(k)
	}
}

// initialAccess returns the access field (eviction metadata) for the new key k.
func (tx *Tx) initialAccess(k Key) uint32 {
	c := tx.eng.config.Load()
	second := tx.stamp
	if c.Policy.lfu() {
		second = uint32(tx.Now() / 1000)
	}
	return c.initialAccess(tx.eng.stripe(k.Hash), k.Hash, second)
}

// initialAccess returns the access field (eviction metadata) for an entry that is created at the given Unix second.
func (c *Config) initialAccess(s *stripe, hash uint64, second uint32) uint32 {
	switch {
	case c.Policy.tinyLFU():
		freq := &c.frequencies[s.index]
		freq.Added(s.numKeys())
		return freq.Stamp(freq.TakeGhost(hash) + 1)
	case c.Policy.lfu():
		return second/60<<8 | lfuInit
	}
	return second
}

// accessFast returns the access field (eviction metadata) to store when a fast path uses the entry e, or creates
// the key k if e is nil.
//
// If the eviction policy tracks accesses, the policy computes the field, and the parameter second is ignored.
// Otherwise the result is that parameter, the Unix time of the access in seconds. If it is 0 and e exists, the
// result is e's current field instead.
//
// Under TinyLFU, a call for a new key also updates the stripe's frequencies, so it must not be repeated.
func (s *stripe) accessFast(k *Key, e *Entry, second uint32) uint32 {
	c := s.eng.config.Load()
	chance := 0.0
	switch {
	case !c.Policy.TracksUse():
		if e != nil && second == 0 {
			return e.access
		}
		return second
	case c.Policy.lfu():
		chance = s.random().Float64()
	}

	if !c.Policy.tinyLFU() { // TinyLFU uses a logical clock
		second = uint32(s.eng.coarseNow() / 1000)
	}
	if e == nil {
		return c.initialAccess(s, k.Hash, second)
	}
	return c.nextAccess(s, e.access, second, chance)
}

// decayed returns the LFU counter in access, reduced by the decay periods that have elapsed up to the given Unix
// second.
func (c *Config) decayed(access, second uint32) uint8 {
	n := uint8(access)
	if c.LFUDecay == 0 {
		return n
	}

	// The field has only 24 bits of the minute, so the difference must wrap around at that width.
	minutes := (second/60 - access>>8) & 0xffffff
	periods := minutes / uint32(c.LFUDecay)
	if periods > uint32(n) {
		return 0
	}
	return n - uint8(periods)
}

// increment adds one to the logarithmic LFU counter n, with a probability that falls as n grows. chance is a random
// number in [0, 1).
func (c *Config) increment(n uint8, chance float64) uint8 {
	if n == 255 {
		return n
	}
	base := max(float64(n)-lfuInit, 0)
	if chance < 1/(float64(base*float64(c.LFULogFactor))+1) {
		n++
	}
	return n
}

// idle returns an entry's idle time in seconds for an LRU policy, given its access field (the time of last use).
// The parameter now is in Unix milliseconds. A field more than a day in the future cannot be a time of last use,
// and must have been written under another eviction policy. idle then treats the entry as last used at the Unix
// epoch.
func idle(now int64, access uint32) int64 {
	seconds := now/1000 - int64(access)
	if seconds < -24*60*60 {
		return now / 1000
	}
	return max(seconds, 0)
}

// loadAccess atomically loads the entry's access field (eviction metadata), which readers under a shared lock may
// update concurrently.
func (e *Entry) loadAccess() uint32 { return atomic.LoadUint32(&e.access) }

// LRU returns the equivalent of the 24-bit lru field of a Redis object. It holds the time of the last access in
// seconds or, under an LFU policy, a time in minutes and the LFU counter.
func (e *Entry) LRU() uint32 { return e.loadAccess() & (1<<24 - 1) }

// Idle returns the number of seconds since the entry was last accessed. now is in Unix milliseconds. The result is
// meaningless under an LFU policy.
func (e *Entry) Idle(now int64) int64 {
	access := e.loadAccess()
	if access == 0 {
		return 0
	}
	return max(now/1000-int64(access), 0)
}

// Freq returns the access frequency of e: the logarithmic counter under an LFU policy, or the access count under a
// TinyLFU policy.
func (tx *Tx) Freq(e *Entry) uint8 {
	c := tx.eng.config.Load()
	if c.Policy.tinyLFU() {
		s := tx.eng.stripe(KeyOf(e.Key()).Hash)
		return uint8(c.frequencies[s.index].Count(e.loadAccess()))
	}
	return c.decayed(e.loadAccess(), uint32(tx.Now()/1000))
}

// recordAccess updates the access field of the entry. Other readers may share the lock.
func (l *ReadGuard) recordAccess() {
	c := l.stripe.eng.config.Load()
	chance := 0.0
	switch {
	case c.Policy.lrm():
		return
	case !c.Policy.lfu():
	case l.readers == nil:
		chance = l.stripe.random().Float64()
	default:
		// The stripe's generator is not safe for concurrent readers.
		chance = l.stripe.eng.counters().random()
	}

	// Concurrent readers may overwrite each other's update. That is harmless, because the policies are approximate.
	old := l.entry.loadAccess()
	if access := c.nextAccess(l.stripe, old, l.second, chance); access != old {
		atomic.StoreUint32(&l.entry.access, access)
	}
}
