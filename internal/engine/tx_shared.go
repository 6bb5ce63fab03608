package engine

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/bravo"
)

// sharedTx is a transaction that others read beside. Nothing that they can see is written
// in it: what finds that it has to write, as for a key whose time has come, returns
// ErrRestart, and the transaction that follows has the stripe alone.
type sharedTx struct {
	tx      Tx
	readers *bravo.Readers
	stats   stats // of its lookups
	rng     *rand.Rand
}

// ReadKeyCtx is BeginKeyCtx for a transaction that only reads. Where many read the same
// stripe they do so at the same time. A mutator must not be called: in the checked
// build it panics.
func (e *Engine) ReadKeyCtx(ctx context.Context, k Key) (*Tx, error) {
	s := e.stripe(k.Hash)
	if invariants.Enabled {
		s.openNow()
	}
	if err := e.CheckBegin(ctx); err != nil {
		return nil, err
	}
	if in := s.gate.TryRLock(); in != nil {
		return s.beginShared(in), nil
	}
	if !s.tryLock() {
		if in := s.gate.RLockSlow(&s.contention, s.canOpen); in != nil {
			return s.beginShared(in).unlessClosed(nil)
		}
	}
	if s.lease.Load() == nil {
		return s.begin().unlessClosed(nil)
	}
	s.unlock()
	tx, err := e.beginOne(ctx, s)
	return tx.unlessClosed(err)
}

// canOpen tells, for Gate.RLockSlow, whether the gate may be opened, which stays shut while
// somebody has a lease.
func (s *stripe) canOpen() (lookups int64, ok bool) {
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

// beginShared begins a transaction beside others.
func (s *stripe) beginShared(in *bravo.Readers) *Tx {
	x, _ := s.eng.sharedTxPool.Get().(*sharedTx)
	if x == nil {
		x = new(sharedTx)
		x.tx.shared = x
	}
	x.readers = in
	if x.tx.one[0] != s {
		x.tx.holdOne(s)
	}
	return s.beginOn(&x.tx, flags{})
}

// end lets go of the stripe, and keeps the Tx for the next reader.
func (x *sharedTx) end() {
	s, in, found := x.tx.held[0], x.readers, x.stats
	x.readers, x.stats = nil, stats{}
	s.eng.sharedTxPool.Put(x)
	in.RUnlock(&s.gate, found.hits, found.misses)
}

// random is the transaction's source of random numbers.
func (tx *Tx) random() *rand.Rand {
	x := tx.shared
	if x == nil {
		return tx.held[0].random()
	}
	if x.rng == nil {
		x.rng = tx.eng.newRand(len(tx.eng.stripes) + int(tx.eng.rngCount.Add(1)))
	}
	return x.rng
}

// countLookup counts a hit, or a miss if there is no entry.
func (tx *Tx) countLookup(s *stripe, e *Entry) {
	switch {
	case tx.skipStats:
	case tx.shared != nil:
		tx.shared.stats.lookup(e)
	default:
		s.stats.lookup(e)
	}
}

// recordAccessShared marks an entry as used that others may mark at the same time.
func (tx *Tx) recordAccessShared(s *stripe, e *Entry) {
	for {
		was := atomic.LoadUint32(&e.access)
		if is := tx.nextAccess(s, was); is == was || atomic.CompareAndSwapUint32(&e.access, was, is) {
			return
		}
	}
}
