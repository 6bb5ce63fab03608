package cache

// window is the admission window: a FIFO queue of the hashes of the newest keys. Its length adapts by means of two
// ghost sets, as in ARC. It grows on a miss for a key that a longer window would have retained, and shrinks on a
// miss for a key that was displaced by one from the window. The cache thus behaves like LFU where that gives more
// hits, and like LRU otherwise.
type window struct {
	hashes              []uint64 // oldest first
	length              int
	rejected, displaced ghostSet
}

// push appends the hash of a newly inserted key to the admission window, the queue of the newest keys. The
// parameter entries is the capacity of the cache.
//
// If the key was evicted recently, that eviction was a mistake, and push adapts the window's target length. It
// lengthens the window if the key was evicted as it left the window, which gives new keys more time. It shortens
// the window if the key was evicted to make space for a key that left the window.
func (w *window) push(hash uint64, entries int) {
	if want := entries/8 + 1; len(w.rejected) <= want/2 || len(w.rejected) > want*2 {
		w.rejected, w.displaced = make(ghostSet, want), make(ghostSet, want)
	}
	if w.rejected.take(hash) {
		w.length++
	}
	if w.displaced.take(hash) {
		w.length--
	}
	w.length = max(min(w.length, entries), entries/100+1)
	w.hashes = append(w.hashes, hash)
}

// pop removes the oldest key hashes until the admission window has its target length, and returns the last hash
// removed. ok is false if the window was not too long.
func (w *window) pop() (hash uint64, ok bool) {
	extra := len(w.hashes) - w.length
	if extra > 0 {
		hash, w.hashes = w.hashes[extra-1], w.hashes[extra:]
	}
	return hash, extra > 0
}

// ghostSet is a lossy, direct-mapped set of fingerprints of recently evicted keys. It remembers about as many keys
// as it has slots.
type ghostSet []uint16

func (l ghostSet) at(hash uint64) (slot *uint16, mark uint16) {
	return &l[uint64(uint32(hash))*uint64(len(l))>>32], uint16(hash>>32) | 1
}

func (l ghostSet) add(hash uint64) {
	if len(l) > 0 {
		slot, mark := l.at(hash)
		*slot = mark
	}
}

func (l ghostSet) take(hash uint64) (was bool) {
	slot, mark := l.at(hash)
	if was = *slot == mark; was {
		*slot = 0
	}
	return was
}
