package cache

import "github.com/residedb/reside/internal/ds/tinylfu"

// window is the admission window: a FIFO queue of the newest keys. Its length adapts as in ARC. It grows on a miss
// for a key that a longer window would have retained, and shrinks on a miss for any other key that was evicted
// recently. The cache thus behaves like LFU where that gives more hits, and like LRU otherwise.
type window struct {
	keys   []windowKey // the queue is keys[head:], oldest first
	head   int
	weight int64 // total weight of the queue
	length int   // target length, in entries of average weight

	// The recent evictions of sampled keys. A longer window would have retained the rejected keys, and a shorter one
	// the displaced keys.
	rejected, displaced ghostSet
}

const (
	minWindowShare = 400 // the window holds at least one in this many entries
	ghostShare     = 8   // a ghost set has a slot for one in this many sampled entries
	minSampledKeys = 512
	maxSampling    = 16 // upper limit of policy.sampling
	groupsCompared = 4  // number of table groups that holdsOlder examines
)

type windowKey struct {
	hash   uint64
	weight int64
}

func (w *window) push(hash uint64, weight int64) {
	if len(w.keys) == cap(w.keys) && w.head > len(w.keys)/2 {
		n := copy(w.keys, w.keys[w.head:])
		w.keys = w.keys[:n]
		w.head = 0
	}
	w.keys = append(w.keys, windowKey{hash, weight})
	w.weight += weight
}

// exceeds reports whether the window weighs more than limit, and has more than the newest key.
func (w *window) exceeds(limit int64) bool { return w.weight > limit && len(w.keys)-w.head > 1 }

// pop removes the oldest key and returns its hash.
func (w *window) pop() uint64 {
	k := w.keys[w.head]
	w.head++
	w.weight -= k.weight
	return k.hash
}

// ghostSet is a lossy, direct-mapped set of recently evicted keys. It remembers about as many keys as it has slots.
type ghostSet []ghost

type ghost struct {
	mark   uint32 // fingerprint of the key; 0 in an empty slot
	access uint32 // the last access of the evicted entry
}

func (s ghostSet) at(hash uint64) (slot *ghost, mark uint32) {
	return &s[uint64(uint32(hash))*uint64(len(s))>>32], uint32(hash>>32) | 1
}

func (s ghostSet) add(hash uint64, access uint32) {
	slot, mark := s.at(hash)
	*slot = ghost{mark, access}
}

func (s ghostSet) take(hash uint64) (access uint32, ok bool) {
	slot, mark := s.at(hash)
	ok = slot.mark == mark
	if ok {
		slot.mark = 0
	}
	return slot.access, ok
}

// sampled reports whether a key is among those whose misses adapt the window of p. Sampling keeps the set of
// evictions small, and most misses free of locks.
func sampled(hash uint64, p *policy) bool {
	n := p.sampling.Load()
	return n != 0 && uint32(hash>>44)&(n-1) == 0
}

// resize adapts the policy to a number of entries.
func (p *policy) resize(entries int) {
	w := &p.window
	p.size = entries
	p.setWindow(w.length)
	sampling := min(parts(entries, minSampledKeys), maxSampling)
	if want := entries/sampling/ghostShare + 1; len(w.rejected) <= want/4 || len(w.rejected) > want*4 {
		w.rejected = make(ghostSet, want)
		w.displaced = make(ghostSet, want)
		p.sampling.Store(uint32(sampling))
	}
}

// setWindow sets the target length of the window, within its bounds.
func (p *policy) setWindow(length int) {
	p.window.length = max(min(length, p.size), p.size/minWindowShare+1)
	p.windowTicks = tinylfu.Ticks(p.window.length, p.size)
}

// recordMiss adapts the window of p to a miss for a sampled key. It does nothing if p is busy, so that a read never
// waits.
func (c *core) recordMiss(p *policy, hash uint64) {
	if !p.mu.TryLock() {
		return
	}
	defer p.mu.Unlock()
	w := &p.window
	step := int(p.sampling.Load())
	access, rejected := w.rejected.take(hash)
	_, displaced := w.displaced.take(hash)
	switch {
	case !rejected && !displaced:
		return
	case displaced || !c.holdsOlder(p, hash, access):
		step = -step
	}
	p.setWindow(w.length + step)
}

// holdsOlder reports whether a sample of the entries of p has one that was last used before the given access. If
// there is none, not even LRU would have retained a key with that access, as in a loop over more keys than fit.
func (c *core) holdsOlder(p *policy, hash uint64, access uint32) bool {
	t := c.shardFor(hash).table.Load()
	age := p.freq.Age(access)
	for i := range min(len(t.groups), groupsCompared) {
		g := &t.groups[(int(hash)+i)&(len(t.groups)-1)]
		for slot := range slots {
			if e := g.slots[slot].Load(); e != nil && p.freq.Age(e.access.Load()) > age {
				return true
			}
		}
	}
	return false
}
