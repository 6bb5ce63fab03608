package engine

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/bravo"
)

// sharer is a transaction that others read beside. Nothing that they can see is written
// in it: what finds that it has to write, as for a key whose time has come, returns
// ErrRestart, and the transaction that follows has the stripe alone.
type sharer struct {
	tx    Tx
	in    *bravo.Readers
	found stats // of its lookups
	rng   *rand.Rand
}

// ReadKeyCtx is BeginKeyCtx for a transaction that only reads. Where many read the same
// stripe they do so at the same time. A mutator must not be called: in the checked
// build it panics.
func (e *Engine) ReadKeyCtx(ctx context.Context, k Key) (*Tx, error) {
	s := e.stripe(k.Hash)
	if invariants.Enabled {
		s.openNow()
	}
	if err := e.MayBegin(ctx); err != nil {
		return nil, err
	}
	if in := s.gate.Enter(); in != nil {
		return s.read(in), nil
	}
	if !s.tryLock() {
		if in := s.gate.WaitToRead(&s.demand, s.mayOpen); in != nil {
			return s.read(in).unlessClosed(nil)
		}
	}
	if s.lease.Load() == nil {
		return s.begin().unlessClosed(nil)
	}
	s.unlock()
	tx, err := e.beginOne(ctx, s)
	return tx.unlessClosed(err)
}

// mayOpen tells, for Gate.WaitToRead, whether the gate may be opened, which stays shut while
// somebody has a lease.
func (s *stripe) mayOpen() (lookups int64, ok bool) {
	return s.stats.hits + s.stats.misses, s.lease.Load() == nil
}

// openNow opens the gate at once, so that the checked build always reads together.
func (s *stripe) openNow() {
	if s.gate.IsOpen() {
		return
	}
	s.lock()
	if s.lease.Load() == nil {
		s.gate.UnlockOpen()
	} else {
		s.unlock()
	}
}

// read begins a transaction beside others.
func (s *stripe) read(in *bravo.Readers) *Tx {
	x, _ := s.eng.readers.Get().(*sharer)
	if x == nil {
		x = new(sharer)
		x.tx.sharer = x
	}
	x.in = in
	if x.tx.one[0] != s {
		x.tx.holdOne(s)
	}
	return s.beginOn(&x.tx, flags{})
}

// end lets go of the stripe, and keeps the Tx for the next reader.
func (x *sharer) end() {
	s, in, found := x.tx.held[0], x.in, x.found
	x.in, x.found = nil, stats{}
	s.eng.readers.Put(x)
	in.Leave(&s.gate, found.hits, found.misses)
}

// random is the transaction's source of random numbers.
func (tx *Tx) random() *rand.Rand {
	x := tx.sharer
	if x == nil {
		return tx.held[0].random()
	}
	if x.rng == nil {
		x.rng = tx.eng.newRand(len(tx.eng.stripes) + int(tx.eng.randoms.Add(1)))
	}
	return x.rng
}

// looked counts a hit, or a miss if there is no entry.
func (tx *Tx) looked(s *stripe, e *Entry) {
	switch {
	case tx.skipStats:
	case tx.sharer != nil:
		tx.sharer.found.lookup(e)
	default:
		s.stats.lookup(e)
	}
}

// useTogether marks an entry as used that others may mark at the same time.
func (tx *Tx) useTogether(s *stripe, e *Entry) {
	for {
		was := atomic.LoadUint32(&e.access)
		if is := tx.used(s, was); is == was || atomic.CompareAndSwapUint32(&e.access, was, is) {
			return
		}
	}
}
