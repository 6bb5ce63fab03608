package engine

// This file exempts one small collection in each space from packing, if that gets most of the writes there. A packed
// collection saves memory and cache misses, but each write to it takes about twice the instructions. That is a bad trade
// for a key that is always in the processor's cache, such as a short queue or a hash of counters.

// hotKey identifies the collection of a space that stays an object, and elects its successor by a majority vote (Boyer
// and Moore). Only the writes to other small collections vote, so a write to the hot key costs nothing.
type hotKey struct {
	hash      uint64
	candidate uint32 // the low bits of a hash
	lead      uint32 // the votes for candidate, less those for other keys
}

// winningLead is the lead with which a key becomes hot. Building a collection element by element rarely reaches it.
const winningLead = 64

// vote counts a write to the key with the given hash, and reports whether that key has won.
func (h *hotKey) vote(hash uint64) (won bool) {
	switch {
	case h.candidate == uint32(hash):
		h.lead++
	case h.lead > 0:
		h.lead--
	default:
		h.candidate = uint32(hash)
		h.lead = 1
	}
	return h.lead >= winningLead
}

// isHot reports whether the linked object b is the hot key of its space.
func (b *object) isHot() bool { return b.hash == b.space.hot.hash }

// makeHot makes the key with the given hash the hot key of sp, and packs its predecessor, which may move other entries.
// It does nothing and returns false while a lease, whose undo log may refer to the object, has reserved the predecessor.
func (s *stripe) makeHot(sp *space, hash uint64) bool {
	old := sp.hot.hash
	sp.hot.lead = 0
	if s.isReserved(old, false) {
		return false
	}

	sp.hot.hash = hash
	words := &sp.keys.words
	for at := words.First(old); at.Found(); at = words.Next(at, old) {
		if e := sp.keys.entry(at.Ref()); e.MayBeLarge() && e.asObject().hash == old {
			s.packObject(e.asObject())
			break
		}
	}
	return true
}
