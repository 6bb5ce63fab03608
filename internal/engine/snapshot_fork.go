package engine

import (
	"slices"
	"strings"
)

// A fork copies the packed strings of its parent engine, and shares the values of objects copy-on-write. Both
// engines mark their object as shared, and each copies the value before it first changes it:
//
//	engine  object{shared} ▸ Hash ─┐
//	                               ├▸ table, blocks, tree
//	fork    object{shared} ▸ Hash ─┘
//
// The time to fork therefore depends on the number of keys and not on the size of their values. Shared memory is
// never written, so the two engines need no common lock.

// Fork returns an independent engine with the given clock and the same configuration, seed and data. The fork has
// no watchers or waiters, and its counters are 0. Fork holds all stripes. O(keys).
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

// fork returns a copy of sp for a forked engine. Every entry keeps its reference and heap position.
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

// fork returns a copy of b for dst, a database of a forked engine. The two objects share the value copy-on-write.
func (b *object) fork(dst *space) *object {
	b.shared = true
	n := *b
	n.space, n.snapshotID, n.preimage = dst, 0, nil
	if b.preimage != nil && b.coll != nil {
		b.preimage.value.Close() // the shared value is now immutable
	}
	if b.coll != nil {
		n.coll, n.movedOut = b.Kind().collectionType().share(b.coll), false
		n.key = strings.Clone(b.key) // the key may be embedded with the parent's collection
		n.mem = n.size()
		dst.mem += n.mem - b.mem
	}
	return &n
}

// unshare gives b a private copy of its shared value, so that the value can be changed.
func (s *stripe) unshare(b *object) {
	if b.coll != nil {
		b.Kind().collectionType().unshare(b.coll)
	} else {
		b.str = blobOf(slices.Clone(b.str.bytes()))
	}
	b.shared = false
	s.account(b, b.size())
}
