package engine

import (
	"slices"
	"strings"
)

// A fork copies packed strings, and shares what stands in boxes with the engine it was
// made from. Both mark the box, and whoever is the first to change its value makes it a copy of its own:
//
//	engine  box{shared} ▸ Hash ─┐
//	                              ├▸ table, blocks, tree
//	fork    box{shared} ▸ Hash ─┘
//
// So the time to fork depends on the number of keys and not on their values. What is
// shared is never written, so the two need no common lock.

// Fork makes an engine on the given clock with the same configuration, seed and data;
// afterwards the two are independent. Nobody watches or waits in it, and its
// counters are 0. It holds the whole store. O(keys).
func (e *Engine) Fork(clock Clock) *Engine {
	n := New(Options{Stripes: len(e.stripes), Databases: len(e.counts), Clock: clock, Seed: e.seed, Replica: e.replica.Load(), ExactExpiry: e.expiryOffset != 0})
	tx := e.beginAll(false)
	defer tx.End()
	n.Configure(func(c *Config) {
		*c = *e.Config()
		c.frequencies = nil // the fork gets its own
	})
	for i := range e.stripes {
		for db, sp := range e.stripes[i].spaces {
			if sp == nil {
				continue
			}
			forked := sp.fork()
			n.stripes[i].setSpace(db, forked)
			n.addMemory(forked.mem)
			n.counts[db].Add(int64(forked.keys.len()))
		}
	}
	n.libraries.Store(e.libraries.Load())
	n.timer.arm(tx.nextExpiry())
	return n
}

// fork copies the space; every entry has its place in the copy.
func (sp *space) fork() *space {
	n := &space{
		keys:      index{words: sp.keys.words.Clone(), heap: sp.keys.heap.Clone(), free: slices.Clone(sp.keys.free)},
		expiries:  expiryHeap{slices.Clone(sp.expiries.times), slices.Clone(sp.expiries.refs)},
		mem:       sp.mem,
		volatile:  sp.volatile,
		fieldTTLs: sp.fieldTTLs,
	}
	n.keys.objects = make([]*object, len(sp.keys.objects))
	for i, b := range sp.keys.objects {
		if b != nil {
			n.keys.objects[i] = b.fork(n)
		}
	}
	return n
}

// fork copies the box but shares its value.
func (b *object) fork(into *space) *object {
	b.shared = true
	n := *b
	n.space, n.snapshotID, n.preimage = into, 0, nil
	if b.preimage != nil && b.coll != nil {
		b.preimage.value.Close() // nobody changes what it reads any more
	}
	if b.coll != nil {
		n.coll, n.movedOut = b.Kind().collectionType().share(b.coll), false
		n.key = strings.Clone(b.key) // which may stand in a nest, beside the engine's collection
		n.mem = n.size()
		into.mem += n.mem - b.mem
	}
	return &n
}

// unshare gives the box, whose value is to be changed, a copy of what it shares.
func (s *stripe) unshare(b *object) {
	if b.coll != nil {
		b.Kind().collectionType().unshare(b.coll)
	} else {
		b.str = blobOf(slices.Clone(b.str.bytes()))
	}
	b.shared = false
	s.account(b, b.size())
}
