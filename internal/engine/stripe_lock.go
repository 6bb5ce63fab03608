package engine

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/bravo"
)

// This file locks and unlocks stripes.

// lock locks the stripe exclusively. It does not wait for leases, so the caller must neither change reserved keys nor
// expose uncommitted ones.
func (s *stripe) lock() {
	if out := s.gate.Lock(); out != nil {
		s.collectReaders(out)
	}
}

// leaseSpins is the number of times that spinLock tries the lock, which takes a few microseconds.
const leaseSpins = 2000

// spinLock spins for the stripe's lock, and reports whether it has locked it. It is for leases. sync.Mutex does not spin
// while other goroutines are runnable, and a lease that parked behind them would keep its keys meanwhile.
func (s *stripe) spinLock() bool {
	for range leaseSpins {
		if s.gate.TryLockRaw() {
			// The mutex alone does not exclude shared readers.
			if s.gate.IsOpen() {
				s.collectReaders(s.gate.Revoke())
			}
			return true
		}
	}
	return false
}

// tryLock tries to lock the stripe exclusively, and reports whether it succeeded. The caller may hold other
// stripes; see bravo.Gate.TryLock.
func (s *stripe) tryLock() bool {
	out, ok := s.gate.TryLock()
	if out != nil {
		s.collectReaders(out)
	}
	return ok
}

func (s *stripe) unlock() {
	// The version must become even before the lock is released. The next writer would otherwise find s.writing still
	// set, and its changes could be in progress while the version is even.
	if s.writing {
		s.endWrite()
	}
	if invariants.Enabled && !s.eng.failed.Load() {
		s.checkSeqlock()
		s.checkWaiters()
	}
	s.gate.Unlock()
}

// collectReaders adds the hits and misses of readers that have shared the stripe's lock to the stripe's statistics,
// after the last of them has left. It also updates the stripe's estimate of lock contention.
func (s *stripe) collectReaders(out *bravo.Readers) {
	n, hits, misses := out.Total()
	s.stats.hits += hits
	s.stats.misses += misses
	s.contention.RecordReaders(n)
}

func lockStripes(set []*stripe) {
	for _, s := range set {
		s.lock()
	}
}

func unlockStripes(set []*stripe) {
	for _, s := range set {
		s.unlock()
	}
}

// spinLockStripes locks all stripes in set and returns nil, or locks none and returns one that has stayed locked.
func spinLockStripes(set []*stripe) (busy *stripe) {
	for i, s := range set {
		if !s.spinLock() {
			unlockStripes(set[:i])
			return s
		}
	}
	return nil
}

// lockYielding is like lockStripes for a lease that has no keys yet. It yields the processor a few times before it
// parks.
func lockYielding(set []*stripe) {
	const maxYields = 4
	var busy *stripe
	for range maxYields {
		busy = spinLockStripes(set)
		if busy == nil {
			return
		}
		if busy.parkingTurn().callers.Load() > 0 { // yielding would only add work to a backlog
			break
		}
		runtime.Gosched()
	}
	lockInTurn(set, busy)
}

// lockInTurn is like lockStripes for a lease that has found the stripe busy locked, and has no key there. Of all such
// leases, only one at a time parks on the stripes. If thousands did, each command of the lease that holds the key which
// they need would have to queue behind them, and they would keep their other stripes locked meanwhile.
func lockInTurn(set []*stripe, busy *stripe) {
	turn := busy.parkingTurn()
	turn.take()
	defer turn.pass()
	lockStripes(set)
}

// A parkingTurn is a mutex for lockInTurn. A sync.Mutex would not do: if its waiters starve, Unlock yields the
// processor, and the caller would wait for its next time slice with the stripes locked.
type parkingTurn struct {
	mu      sync.Mutex
	passed  sync.Cond
	taken   bool
	callers atomic.Int32 // those that have the turn or wait for it
}

func (s *stripe) parkingTurn() *parkingTurn {
	e := s.eng
	e.parkingOnce.Do(func() { e.parkingTurns = make([]parkingTurn, len(e.all)) })
	return &e.parkingTurns[s.index]
}

func (t *parkingTurn) take() {
	t.callers.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.passed.L == nil {
		t.passed.L = &t.mu
	}
	for t.taken {
		t.passed.Wait()
	}
	t.taken = true
}

func (t *parkingTurn) pass() {
	t.mu.Lock()
	t.taken = false
	t.mu.Unlock()
	t.passed.Signal()
	t.callers.Add(-1)
}
