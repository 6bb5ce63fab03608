package engine

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/slab"
	"github.com/residedb/reside/internal/engine/bravo"
)

// stripe is a part of the keys behind one lock. What a transaction on one key touches
// stands in few cache lines, as they move from one processor to another with the lock:
// a read that finds its key writes to the first alone, a write to the Tx's first too.
// Where many read together they write to none of them (see readers).
type stripe struct {
	gate    bravo.Gate
	spaces  []*space // by database, nil until it has a key
	commits int64    // transactions published from here while no journal is attached
	stats   stats    // its last two stand in the next line

	eng             *Engine
	interest        *interest // watchers and waiters, nil while there are none
	rng             *rand.Rand
	seq             int64 // of the last transaction that changed something, while a journal is attached
	index           int32
	needsCompaction bool // an index needs compaction
	viewStale       bool // a space has come or gone, which the eye's view does not show

	lease atomic.Pointer[Lease] // whose the stripe is while code of a user's runs, nil for nobody; see there

	tx         Tx // of whoever has the stripe alone and began here; it begins a line
	contention bravo.Contention
}

// space is what one stripe holds of one database. FLUSHDB and SWAPDB move
// spaces, not entries.
type space struct {
	db       int
	keys     index
	expiries expiryHeap // entries with a deadline, or fields that have one
	mem      int64
	snapshot *spaceSnapshot // that reads the space as it was, nil for none

	volatile  int64 // entries with a deadline of their own
	fieldTTLs int64 // hashes with fields that have one
}

// lock waits until the caller has the stripe alone.
func (s *stripe) lock() {
	if out := s.gate.Lock(); out != nil {
		s.collectReaders(out)
	}
}

// lockUnlessLeased is lock for what can be done later, or elsewhere: it reports false, and has not
// locked, if somebody has a lease.
func (s *stripe) lockUnlessLeased() bool {
	s.lock()
	if s.lease.Load() == nil {
		return true
	}
	s.unlock()
	return false
}

// tryLockMeta is like reach, but reports false instead of waiting for the holder of a lease.
func (s *stripe) tryLockMeta() (l *Lease, ok bool) {
	for {
		s.lock()
		if l = s.lease.Load(); l == nil {
			return nil, true
		}
		s.unlock()
		if !l.mu.TryLock() {
			return nil, false
		}
		if s.lease.Load() == l {
			return l, true
		}
		l.mu.Unlock()
	}
}

// awaitLease waits until the stripe's current lease, if any, releases it, or until ctx ends.
func (s *stripe) awaitLease(ctx context.Context) error {
	s.lock()
	l := s.lease.Load()
	if l == nil {
		s.unlock()
		return nil
	}
	free := l.released()
	s.unlock()
	return s.eng.await(ctx, free)
}

// tryLock is lock for a caller who may hold other stripes, see bravo.Gate.TryLock.
func (s *stripe) tryLock() bool {
	out, ok := s.gate.TryLock()
	if out != nil {
		s.collectReaders(out)
	}
	return ok
}

func (s *stripe) unlock() {
	if s.seqlock().version.Load()&1 != 0 && s.lease.Load() == nil {
		s.endWrite()
	}
	if invariants.Enabled && !s.eng.failed.Load() {
		s.checkSeqlock()
	}
	s.gate.Unlock()
}

// collectReaders counts what those found who came in together.
func (s *stripe) collectReaders(out *bravo.Readers) {
	n, hits, misses := out.Total()
	s.stats.hits += hits
	s.stats.misses += misses
	s.contention.RecordReaders(n)
}

// stats are counted by whoever has the stripe alone.
type stats struct {
	hits, misses, expired, evicted int64
}

// lookup counts a hit, or a miss if there is no entry.
func (t *stats) lookup(e *Entry) {
	if e == nil {
		t.misses++
	} else {
		t.hits++
	}
}

// space returns what the stripe holds of a database, nil if that is nothing yet.
func (s *stripe) space(db int) *space {
	if db >= len(s.spaces) {
		return nil
	}
	return s.spaces[db]
}

// setSpace puts a space, or nil, in the place of a database.
func (s *stripe) setSpace(db int, sp *space) {
	s.beginWrite()
	s.viewStale = true
	for db >= len(s.spaces) {
		s.spaces = append(s.spaces, nil)
	}
	s.spaces[db] = sp
	if sp != nil {
		sp.db = db
	}
}

// numKeys is how many keys the stripe has.
func (s *stripe) numKeys() (n int) {
	for _, sp := range s.spaces {
		if sp != nil {
			n += sp.keys.len()
		}
	}
	return n
}

func (s *stripe) lookup(k Key) *Entry {
	sp := s.space(k.DB)
	if sp == nil {
		return nil
	}
	_, e := sp.keys.find(k.B, k.Hash)
	return e
}

// spaceForInsert is the space of a database, which must not have the key.
func (s *stripe) spaceForInsert(k Key) *space {
	if s.space(k.DB) == nil {
		s.setSpace(k.DB, new(space))
	}
	if invariants.Enabled && s.lookup(k) != nil {
		panic("engine: a key is linked twice")
	}
	return s.spaces[k.DB]
}

// link puts a box into a database, which must not have the key.
func (s *stripe) link(b *object, db int) {
	b.space = s.spaceForInsert(Key{B: b.Key(), Hash: b.hash, DB: db})
	s.beginWrite()
	b.space.keys.addObject(b)
	if c := b.space.snapshot; c != nil {
		b.snapshotID = c.id // it is not part of it
	}
	if b.preimage != nil {
		b.preimage.moveTo(s, b)
	}
	s.eng.counts[db].Add(1)
	s.account(b, b.size())
	s.schedule(b)
}

// add makes a packed string, which must not be there.
func (s *stripe) add(k Key, p packedSpec, value []byte) *Entry {
	sp := s.spaceForInsert(k)
	s.beginWrite()
	r, e := sp.keys.add(k.Hash, p)
	e.setValue(value)
	s.eng.counts[k.DB].Add(1)
	s.register(sp, e, r)
	return e
}

// register counts a packed string in.
func (s *stripe) register(sp *space, e *Entry, r slab.Ref) {
	s.addMemory(sp, e.size())
	if at := e.Deadline(); at != 0 {
		sp.volatile++
		sp.setExpiry(e, r, at)
		s.eng.timer.arm(at)
	}
}

// unregister counts an entry out.
func (s *stripe) unregister(sp *space, e *Entry) {
	sp.removeExpiry(e)
	if !e.packed() {
		b := e.asObject()
		s.savePreimage(b)
		b.countVolatile(false)
		b.countFieldTTL(false)
		s.account(b, 0)
		b.space = nil
		return
	}
	s.addMemory(sp, -e.size())
	if e.flags&expiryBit != 0 {
		sp.volatile--
	}
}

// relink puts back what was taken out, by whatever name it has now.
func (s *stripe) relink(k Key, e *Entry) {
	if e.packed() {
		s.add(k, specOf(e), e.Bytes())
	} else {
		s.link(e.asObject(), k.DB)
	}
}

// unlink takes the entry out of its database. What was packed is gone.
func (s *stripe) unlink(k Key, e *Entry) {
	sp := s.space(k.DB)
	at, _ := sp.keys.find(k.B, k.Hash)
	s.beginWrite()
	s.unregister(sp, e)
	sp.keys.remove(at)
	s.viewStale = s.viewStale || sp.keys.len() == 0
	s.eng.counts[k.DB].Add(-1)
	s.needsCompaction = s.needsCompaction || s.sparse(sp)
}

// replace puts a packed string in the place of the key's entry. The value may be that
// of the entry.
func (s *stripe) replace(k Key, p packedSpec, value []byte) *Entry {
	sp := s.space(k.DB)
	s.beginWrite()
	r, block := sp.keys.heap.Alloc(p.length())
	e := p.write(block)
	e.setValue(value)
	at, old := sp.keys.find(k.B, k.Hash)
	s.unregister(sp, old)
	sp.keys.release(at.Ref())
	at.Set(r)
	s.register(sp, e, r)
	s.needsCompaction = s.needsCompaction || s.sparse(sp)
	return e
}

// account sets what a box is accounted for.
func (s *stripe) account(b *object, mem int64) {
	if d := mem - b.mem; d != 0 {
		b.mem = mem
		s.addMemory(b.space, d)
	}
}

func (s *stripe) addMemory(sp *space, d int64) {
	sp.mem += d
	s.eng.addMemory(d)
}

// sparse reports whether a space of the stripe needs compaction.
func (s *stripe) sparse(sp *space) bool { return sp.keys.sparse(s.eng.config.Load()) }

// compact gives back some memory of fragmented indexes. The caller may hold no entry of
// the stripe.
func (s *stripe) compact() {
	s.needsCompaction = false
	s.beginWrite()
	for _, sp := range s.spaces {
		if sp != nil && s.sparse(sp) {
			sp.keys.compact(s.eng.config.Load(), &sp.expiries)
			s.needsCompaction = s.needsCompaction || s.sparse(sp)
		}
	}
}

// compact gives memory back that was freed in the stripes.
func (tx *Tx) compact() {
	for _, s := range tx.held {
		if s.needsCompaction {
			s.compact()
		}
	}
}

// random is the stripe's source of random numbers.
func (s *stripe) random() *rand.Rand {
	if s.rng == nil {
		s.rng = s.eng.newRand(int(s.index))
	}
	return s.rng
}
