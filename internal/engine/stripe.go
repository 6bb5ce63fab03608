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

	eng      *Engine
	interest *interest // watchers and waiters, nil while there are none
	rng      *rand.Rand
	seq      int64 // of the last transaction that changed something, while a journal is attached
	index    int32
	loose    bool // an index needs compaction
	moved    bool // a space has come or gone, which the eye's view does not show

	lease atomic.Pointer[Lease] // whose the stripe is while code of a user's runs, nil for nobody; see there

	tx     Tx // of whoever has the stripe alone and began here; it begins a line
	demand bravo.Demand
}

// space is what one stripe holds of one database. FLUSHDB and SWAPDB move
// spaces, not entries.
type space struct {
	db   int
	keys index
	due  dueHeap // entries with a deadline, or fields that have one
	mem  int64
	cut  *spaceCut // that reads the space as it was, nil for none

	volatile int64 // entries with a deadline of their own
	timed    int64 // hashes with fields that have one
}

// lock waits until the caller has the stripe alone.
func (s *stripe) lock() {
	if out := s.gate.Lock(); out != nil {
		s.leftBy(out)
	}
}

// lockFree is lock for what can be done later, or elsewhere: it reports false, and has not
// locked, if somebody has a lease.
func (s *stripe) lockFree() bool {
	s.lock()
	if s.lease.Load() == nil {
		return true
	}
	s.unlock()
	return false
}

// tryReach is like reach, but reports false instead of waiting for the holder of a lease.
func (s *stripe) tryReach() (l *Lease, ok bool) {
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
	free := l.freed()
	s.unlock()
	return s.eng.await(ctx, free)
}

// tryLock is lock for a caller who may hold other stripes, see bravo.Gate.TryLock.
func (s *stripe) tryLock() bool {
	out, ok := s.gate.TryLock()
	if out != nil {
		s.leftBy(out)
	}
	return ok
}

func (s *stripe) unlock() {
	if s.eye().version.Load()&1 != 0 && s.lease.Load() == nil {
		s.changed()
	}
	if invariants.Enabled && !s.eng.failed.Load() {
		s.checkEye()
	}
	s.gate.Unlock()
}

// leftBy counts what those found who came in together.
func (s *stripe) leftBy(out *bravo.Readers) {
	n, hits, misses := out.Total()
	s.stats.hits += hits
	s.stats.misses += misses
	s.demand.Came(n)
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
	s.change()
	s.moved = true
	for db >= len(s.spaces) {
		s.spaces = append(s.spaces, nil)
	}
	s.spaces[db] = sp
	if sp != nil {
		sp.db = db
	}
}

// keys is how many keys the stripe has.
func (s *stripe) keys() (n int) {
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

// enterable is the space of a database, which must not have the key.
func (s *stripe) enterable(k Key) *space {
	if s.space(k.DB) == nil {
		s.setSpace(k.DB, new(space))
	}
	if invariants.Enabled && s.lookup(k) != nil {
		panic("engine: a key is linked twice")
	}
	return s.spaces[k.DB]
}

// link puts a box into a database, which must not have the key.
func (s *stripe) link(b *box, db int) {
	b.space = s.enterable(Key{B: b.Key(), Hash: b.hash, DB: db})
	s.change()
	b.space.keys.addBox(b)
	if c := b.space.cut; c != nil {
		b.cut = c.number // it is not part of it
	}
	if b.image != nil {
		b.image.follow(s, b)
	}
	s.eng.counts[db].Add(1)
	s.account(b, b.size())
	s.schedule(b)
}

// add makes a packed string, which must not be there.
func (s *stripe) add(k Key, p plan, value []byte) *Entry {
	sp := s.enterable(k)
	s.change()
	r, e := sp.keys.add(k.Hash, p)
	e.fill(value)
	s.eng.counts[k.DB].Add(1)
	s.enter(sp, e, r)
	return e
}

// enter counts a packed string in.
func (s *stripe) enter(sp *space, e *Entry, r slab.Ref) {
	s.weigh(sp, e.size())
	if at := e.Deadline(); at != 0 {
		sp.volatile++
		sp.setDue(e, r, at)
		s.eng.timer.arm(at)
	}
}

// leave counts an entry out.
func (s *stripe) leave(sp *space, e *Entry) {
	sp.removeDue(e)
	if !e.packed() {
		b := e.box()
		s.keep(b)
		b.countVolatile(false)
		b.countTimed(false)
		s.account(b, 0)
		b.space = nil
		return
	}
	s.weigh(sp, -e.size())
	if e.marks&dueBit != 0 {
		sp.volatile--
	}
}

// relink puts back what was taken out, by whatever name it has now.
func (s *stripe) relink(k Key, e *Entry) {
	if e.packed() {
		s.add(k, planOf(e), e.Bytes())
	} else {
		s.link(e.box(), k.DB)
	}
}

// unlink takes the entry out of its database. What was packed is gone.
func (s *stripe) unlink(k Key, e *Entry) {
	sp := s.space(k.DB)
	at, _ := sp.keys.find(k.B, k.Hash)
	s.change()
	s.leave(sp, e)
	sp.keys.remove(at)
	s.moved = s.moved || sp.keys.len() == 0
	s.eng.counts[k.DB].Add(-1)
	s.loose = s.loose || s.sparse(sp)
}

// replace puts a packed string in the place of the key's entry. The value may be that
// of the entry.
func (s *stripe) replace(k Key, p plan, value []byte) *Entry {
	sp := s.space(k.DB)
	s.change()
	r, block := sp.keys.heap.Alloc(p.length())
	e := p.write(block)
	e.fill(value)
	at, old := sp.keys.find(k.B, k.Hash)
	s.leave(sp, old)
	sp.keys.release(at.Ref())
	at.Set(r)
	s.enter(sp, e, r)
	s.loose = s.loose || s.sparse(sp)
	return e
}

// account sets what a box is accounted for.
func (s *stripe) account(b *box, mem int64) {
	if d := mem - b.mem; d != 0 {
		b.mem = mem
		s.weigh(b.space, d)
	}
}

func (s *stripe) weigh(sp *space, d int64) {
	sp.mem += d
	s.eng.weigh(d)
}

// sparse reports whether a space of the stripe needs compaction.
func (s *stripe) sparse(sp *space) bool { return sp.keys.sparse(s.eng.config.Load()) }

// tidy gives back some memory of fragmented indexes. The caller may hold no entry of
// the stripe.
func (s *stripe) tidy() {
	s.loose = false
	s.change()
	for _, sp := range s.spaces {
		if sp != nil && s.sparse(sp) {
			sp.keys.tidy(s.eng.config.Load(), &sp.due)
			s.loose = s.loose || s.sparse(sp)
		}
	}
}

// tidy gives memory back that was freed in the stripes.
func (tx *Tx) tidy() {
	for _, s := range tx.held {
		if s.loose {
			s.tidy()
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
