package engine

import (
	"sync/atomic"
)

// An entry's access field holds, under an LFU policy, the minute of the last
// decay in its upper 24 bits and a logarithmic counter in its lower 8; under a
// TinyLFU policy what package tinylfu says; under every other policy the second of its last
// use.

// lfuInit is the counter of a new key, so that it is not evicted at once.
const lfuInit = 5

// prepareAccess reads the clock for access stamps if the policy needs them.
func (tx *Tx) prepareAccess() {
	switch p := tx.eng.config.Load().Policy; {
	case p.tinyLFU():
		tx.stamp = 1 // its time is not the clock's
	case p.TracksUse():
		tx.stamp = uint32(tx.Now() / 1000)
	}
}

// SetAccessTime makes the transaction mark the entries it finds as used in the given
// unix second, or, with 0, not at all.
func (tx *Tx) SetAccessTime(second uint32) { tx.stamp = second }

// lookupMode is what a command looks keys up for. As in Redis a lookup is a hit or a miss
// if it is for reading, and one use of the key in any case: what a command has found in
// order to write is not used once more when a mutator edits it.
type lookupMode uint8

const (
	reading      lookupMode = iota // Find counts hits and misses; so does whoever tells of no purpose
	writing                        // Find does not; a mutator marks what it edits as used
	writingFound                   // Find has marked it
)

// ForRead makes Find count hits and misses from now on, and a mutator marks what it edits
// as used in any case. A transaction begins so.
func (tx *Tx) ForRead() {
	if tx.mode != reading {
		tx.mode = reading
	}
}

// ForWrite says that the command which begins looks keys up in order to write them. A
// mutator marks a key as used only if the command has not looked.
func (tx *Tx) ForWrite() {
	if tx.mode != writing {
		tx.mode = writing
	}
}

// ForEdit says that the command goes on to edit what it has found by reading.
func (tx *Tx) ForEdit() { tx.mode = writingFound }

// WithoutStats calls f, whose lookups count as neither hits nor misses.
func (tx *Tx) WithoutStats(f func(*Tx) error) error {
	tx.skipStats = true
	defer func() { tx.skipStats = false }()
	return f(tx)
}

// recordAccess marks an entry of the stripe as used.
func (tx *Tx) recordAccess(s *stripe, e *Entry) {
	if tx.stamp == 0 {
		return
	}
	if tx.shared != nil {
		tx.recordAccessShared(s, e)
		return
	}
	e.access = tx.nextAccess(s, e.access)
}

// nextAccess is what an access field becomes when its entry is used now.
func (tx *Tx) nextAccess(s *stripe, access uint32) uint32 {
	c := tx.eng.config.Load()
	chance := 0.0
	if c.Policy.lfu() {
		chance = tx.random().Float64()
	}
	return c.nextAccess(s, access, tx.stamp, chance)
}

// nextAccess is what an access field becomes when its entry is used in a second. chance is a random
// number, below 1, for an LFU policy.
func (c *Config) nextAccess(s *stripe, access, second uint32, chance float64) uint32 {
	switch {
	case c.Policy.tinyLFU():
		u := &c.frequencies[s.index]
		return u.Stamp(u.Count(access) + 1)
	case c.Policy.lfu():
		return second/60<<8 | uint32(c.increment(c.decayed(access, second), chance))
	}
	return second
}

// SetAccess says how a key was used that the transaction has made: for how many seconds it was
// not, or how often, as a logarithmic counter; -1 for what is not known, as of a key that
// is new. (RESTORE IDLETIME, FREQ)
func (tx *Tx) SetAccess(k Key, idle, freq int64) {
	e := tx.eng.stripe(k.Hash).lookup(k)
	switch p := tx.eng.config.Load().Policy; {
	case e == nil || p.tinyLFU():
	case p.lfu() && freq >= 0:
		e.access = uint32(tx.Now()/60000)<<8 | uint32(freq)
	case !p.lfu() && idle >= 0:
		e.access = uint32(max(tx.Wall()/1000-idle, 1))
	default:
		e.access = tx.initialAccess(k)
	}
}

// initialAccess is what the entry of a new key is marked with.
func (tx *Tx) initialAccess(k Key) uint32 {
	c, second := tx.eng.config.Load(), tx.stamp
	if c.Policy.lfu() {
		second = uint32(tx.Now() / 1000)
	}
	return c.initialAccess(tx.eng.stripe(k.Hash), k.Hash, second)
}

// initialAccess is the access field of an entry that is made in a second.
func (c *Config) initialAccess(s *stripe, hash uint64, second uint32) uint32 {
	switch {
	case c.Policy.tinyLFU():
		u := &c.frequencies[s.index]
		u.Added(s.numKeys())
		return u.Stamp(u.TakeGhost(hash) + 1)
	case c.Policy.lfu():
		return second/60<<8 | lfuInit
	}
	return second
}

// accessFast is the access field of an entry that is used without a Tx, nil for one that is made. second is
// what the caller wants to mark it with where no policy has to know, 0 for nothing.
func (s *stripe) accessFast(k *Key, e *Entry, second uint32) uint32 {
	c, chance := s.eng.config.Load(), 0.0
	switch {
	case !c.Policy.TracksUse():
		if e != nil && second == 0 {
			return e.access
		}
		return second
	case c.Policy.lfu():
		chance = s.random().Float64()
	}
	if !c.Policy.tinyLFU() { // whose time is not the clock's
		second = uint32(s.eng.coarseNow() / 1000)
	}
	if e == nil {
		return c.initialAccess(s, k.Hash, second)
	}
	return c.nextAccess(s, e.access, second, chance)
}

// decayed is the LFU counter after the minutes since its last decay.
func (c *Config) decayed(access, second uint32) uint8 {
	n := uint8(access)
	if c.LFUDecay == 0 {
		return n
	}
	periods := (second/60 - access>>8) & 0xffffff / uint32(c.LFUDecay)
	if periods > uint32(n) {
		return 0
	}
	return n - uint8(periods)
}

// increment counts one more use if chance, a random number, is below what falls as the counter
// grows.
func (c *Config) increment(n uint8, chance float64) uint8 {
	if n == 255 {
		return n
	}
	base := max(float64(n)-lfuInit, 0)
	if chance < 1/(base*float64(c.LFULogFactor)+1) {
		n++
	}
	return n
}

// idle is for how many seconds an LRU policy takes a key to be unused. What is far in the
// future was written under another policy: nothing is known of its use.
func idle(now int64, access uint32) int64 {
	seconds := now/1000 - int64(access)
	if seconds < -24*60*60 {
		return now / 1000
	}
	return max(seconds, 0)
}

// loadAccess is the access field of an entry that others may mark as used at the same time.
func (e *Entry) loadAccess() uint32 { return atomic.LoadUint32(&e.access) }

// LRU is what Redis keeps of the entry's uses in 24 bits: the second of the last one, or,
// under an LFU policy, a minute and the counter.
func (e *Entry) LRU() uint32 { return e.loadAccess() & (1<<24 - 1) }

// Idle is how many seconds the entry was not used, under a policy that is not LFU.
func (e *Entry) Idle(now int64) int64 {
	access := e.loadAccess()
	if access == 0 {
		return 0
	}
	return max(now/1000-int64(access), 0)
}

// Freq is how often the entry was used, under a policy that counts: a logarithmic
// counter, or, under a TinyLFU policy, the uses themselves.
func (tx *Tx) Freq(e *Entry) uint8 {
	c := tx.eng.config.Load()
	if c.Policy.tinyLFU() {
		s := tx.eng.stripe(KeyOf(e.Key()).Hash)
		return uint8(c.frequencies[s.index].Count(e.loadAccess()))
	}
	return c.decayed(e.loadAccess(), uint32(tx.Now()/1000))
}
