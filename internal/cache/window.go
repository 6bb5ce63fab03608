package cache

// window is the keys that have come last, by their hashes. It finds its own length: that grows when a key is
// missed that a longer window would have kept, and shrinks when one is missed that had to go for it. So the cache
// goes by how often keys are used where that pays, and else by how lately.
type window struct {
	hashes              []uint64 // oldest first
	length              int
	rejected, displaced ghostSet
}

// push takes a key in, for a cache of so many entries.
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

// pop is the key whose time in the window is over, if there is one.
func (w *window) pop() (hash uint64, ok bool) {
	extra := len(w.hashes) - w.length
	if extra > 0 {
		hash, w.hashes = w.hashes[extra-1], w.hashes[extra:]
	}
	return hash, extra > 0
}

// ghostSet knows about as many of the keys that went last as it is long.
type ghostSet []uint16

func (l ghostSet) at(hash uint64) (place *uint16, mark uint16) {
	return &l[uint64(uint32(hash))*uint64(len(l))>>32], uint16(hash>>32) | 1
}

func (l ghostSet) add(hash uint64) {
	if len(l) > 0 {
		place, mark := l.at(hash)
		*place = mark
	}
}

func (l ghostSet) take(hash uint64) (was bool) {
	place, mark := l.at(hash)
	if was = *place == mark; was {
		*place = 0
	}
	return was
}
