package engine

import (
	"runtime"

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

// lockSpinning is like lock for a lease. sync.Mutex does not spin while other goroutines are runnable. A lease that
// parked behind them would keep its keys meanwhile, and make the next transactions wait in turn.
func (s *stripe) lockSpinning() { s.spinLock(true) }

// spinLock spins for the stripe's lock, and then parks if park is set. It reports whether it has locked the stripe.
func (s *stripe) spinLock(park bool) bool {
	for range leaseSpins {
		if s.gate.TryLockRaw() {
			// The mutex alone does not exclude shared readers.
			if s.gate.IsOpen() {
				s.collectReaders(s.gate.Revoke())
			}
			return true
		}
	}
	if park {
		s.lock()
	}
	return park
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
		if !s.spinLock(false) {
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
		runtime.Gosched()
	}
	lockInTurn(set, busy)
}

// lockInTurn is like lockStripes for a lease that has found the stripe busy locked, and for which no caller is known to
// wait. Of all such leases, only one at a time parks on the stripes. If thousands did, each command of the lease that
// holds their key would have to queue behind them, and they would keep their other stripes locked meanwhile.
func lockInTurn(set []*stripe, busy *stripe) {
	turn := &busy.eng.parkingTurns[busy.index]
	turn.Lock()
	defer turn.Unlock()
	lockStripes(set)
}
