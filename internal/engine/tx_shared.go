package engine

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/bravo"
)

// sharedTx is a read-only transaction under a shared lock. It writes nothing that other readers can see. An
// operation that has to write, for example to delete an expired key, returns ErrRestart, and the restarted
// transaction holds the stripe exclusively.
type sharedTx struct {
	tx      Tx
	readers *bravo.Readers
	stats   stats // hits and misses of its lookups
	rng     *rand.Rand
}

// ReadKeyCtx starts a read-only transaction on one key, and fails in the same cases as BeginKeyCtx. Under
// contention, readers of the same stripe share its lock. The caller must not call a mutator; the invariants build
// panics if it does.
func (e *Engine) ReadKeyCtx(ctx context.Context, k Key) (*Tx, error) {
	s := e.stripe(k.Hash)

	// A shared reader has a random generator of its own, which would change the choices of a seeded store.
	if invariants.Enabled && !e.repeatable {
		s.openNow()
	}
	if err := e.CheckBegin(ctx); err != nil {
		return nil, err
	}

	if readers := s.gate.TryRLock(); readers != nil {
		return s.beginShared(readers), nil
	}
	if !s.tryLock() {
		if readers := s.gate.RLockSlow(&s.contention, s.canOpen); readers != nil {
			return s.beginShared(readers).unlessClosed(nil)
		}
	}

	if !s.isReserved(k.Hash, true) {
		return s.beginAs(options{reader: true}).unlessClosed(nil)
	}
	s.unlock()
	tx, err := beginOne(ctx, e.keyScope(k.Hash, true))
	return tx.unlessClosed(err)
}

// canOpen is the callback for bravo.Gate.RLockSlow. It returns the stripe's lookup count, and reports whether the
// lock may switch to shared mode, which it must not while the stripe has reservations.
func (s *stripe) canOpen() (lookups int64, ok bool) {
	return s.stats.hits + s.stats.misses, s.reserved == nil
}

// openNow switches the stripe's lock to shared mode unless it has reservations. The invariants build uses it to
// exercise shared reads.
func (s *stripe) openNow() {
	if s.gate.IsOpen() {
		return
	}
	s.lock()
	if s.reserved == nil {
		s.gate.UnlockOpen()
	} else {
		s.unlock()
	}
}

// beginShared starts a read-only transaction on s. readers is the shared lock that the caller has taken on s.
func (s *stripe) beginShared(readers *bravo.Readers) *Tx {
	x, _ := s.eng.sharedTxPool.Get().(*sharedTx)
	if x == nil {
		x = new(sharedTx)
		x.tx.eng = s.eng
		x.tx.shared = x
	}
	x.readers = readers
	if x.tx.one[0] != s {
		x.tx.held = append(x.tx.emptyHeld(), s)
	}
	x.tx.init(options{reader: true})
	return &x.tx
}

// end releases the shared lock and returns x to the pool.
func (x *sharedTx) end() {
	s := x.tx.held[0]
	readers := x.readers
	found := x.stats
	x.readers = nil
	x.stats = stats{}
	s.eng.sharedTxPool.Put(x)
	readers.RUnlock(&s.gate, found.hits, found.misses)
}

// random returns the transaction's random number generator.
func (tx *Tx) random() *rand.Rand {
	x := tx.shared
	if x == nil {
		tx.EndRead()
		return tx.held[0].random()
	}
	if x.rng == nil {
		x.rng = tx.eng.newRand(len(tx.eng.stripes) + int(tx.eng.rngCount.Add(1)))
	}
	return x.rng
}

// countLookup counts a hit, or a miss if e is nil, unless statistics are suppressed.
func (tx *Tx) countLookup(s *stripe, e *Entry) {
	switch {
	case tx.skipStats:
	case tx.shared != nil:
		tx.shared.stats.lookup(e)
	default:
		s.stats.lookup(e)
	}
}

// recordAccessShared updates the access field of e with compare-and-swap, because other shared readers may update
// it concurrently.
func (tx *Tx) recordAccessShared(s *stripe, e *Entry) {
	for {
		old := atomic.LoadUint32(&e.access)
		access := tx.nextAccess(s, old)
		if access == old {
			return
		}
		if atomic.CompareAndSwapUint32(&e.access, old, access) {
			return
		}
	}
}
