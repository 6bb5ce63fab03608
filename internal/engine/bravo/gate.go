// Package bravo has a lock for what many read at the same time now and then: a Mutex that lets
// readers in together where they would wait for one another.
package bravo

import (
	"sync"
	"sync/atomic"
)

// Gate is a Mutex, beside which readers come in together while the gate is open.
//
//	shut  ▸ Mutex ▸ one at a time
//	open  ▸ count + 1 ▸ together ▸ count - 1       whoever locks shuts it
//
// It is opened where many readers wait for one another ([Contention]), and shut by whoever has to be
// alone: he takes the Mutex, shuts the gate, and waits for those inside. So the lock of
// a stripe that nobody waits at costs as much as a Mutex and a look at open. A reader
// looks at open again when it has counted itself, and whoever shuts looks at the count
// afterwards: one of the two sees the other.
//
// The idea is that of BRAVO (Dice, Kogan: BRAVO - Biased Locking for Reader-Writer Locks,
// 2019), which keeps readers in a table, as many processors would wait for one count.
type Gate struct {
	mu   sync.Mutex
	open atomic.Pointer[Readers] // nil while it is shut; whoever holds mu changes it
}

// Lock waits until the caller is alone. It returns those whom it has shut out; nil if nobody
// was in.
func (g *Gate) Lock() *Readers {
	g.mu.Lock()
	if g.open.Load() == nil {
		return nil
	}
	return g.Revoke()
}

// TryLock is Lock for a caller who may have other gates: it does not wait for another who is
// alone. Readers wait for nobody, so it does wait for them.
func (g *Gate) TryLock() (out *Readers, ok bool) {
	if !g.mu.TryLock() {
		return nil, false
	}
	if g.open.Load() == nil {
		return nil, true
	}
	return g.Revoke(), true
}

// TryLockRaw is TryLock that does not look whether the gate is open: the caller does, by IsOpen, and
// then calls Revoke. A reader of one key, who has a few tens of nanoseconds, saves their calls.
func (g *Gate) TryLockRaw() bool { return g.mu.TryLock() }

// IsOpen reports whether readers can come in.
func (g *Gate) IsOpen() bool { return g.open.Load() != nil }

// Revoke keeps new readers out of the open gate and waits for those inside. The caller has
// the lock.
func (g *Gate) Revoke() *Readers {
	r := g.open.Load()
	g.open.Store(nil)
	r.wait()
	return r
}

// Unlock lets the next one in.
func (g *Gate) Unlock() { g.mu.Unlock() }

// UnlockOpen lets all readers in at once, until somebody locks.
func (g *Gate) UnlockOpen() {
	g.open.Store(newReaders())
	g.mu.Unlock()
}

// RLockSlow is for a reader who found that somebody is inside alone: it waits until he has
// left. Then it comes in if somebody has opened the gate meanwhile, or if that is worth it
// now; or else it is alone, and nil is returned. mayOpen is asked by who is alone: whether the
// gate may be opened, and how many lookups were made by those who were alone.
func (g *Gate) RLockSlow(d *Contention, mayOpen func() (lookups int64, ok bool)) *Readers {
	d.waiting.Add(1)
	g.mu.Lock()
	if queued := d.waiting.Add(-1); g.open.Load() == nil {
		if lookups, ok := mayOpen(); !ok || !d.recordWait(queued > 0, lookups) {
			return nil
		}
		g.open.Store(newReaders())
	}
	r := g.open.Load() // nobody shuts it, as that needs mu
	r.count.Add(arrival + 1)
	g.mu.Unlock()
	return r
}

// TryRLock lets a reader in, who leaves by Readers.RUnlock; nil if the gate is shut, or is
// better shut.
func (g *Gate) TryRLock() *Readers {
	if r := g.open.Load(); r != nil {
		return g.tryJoin(r)
	}
	return nil
}

// tryJoin is TryRLock for a reader who has seen an opening, which may be over by now.
func (g *Gate) tryJoin(r *Readers) *Readers {
	n := r.count.Add(arrival + 1)
	if g.open.Load() == r && (n>>activeBits%sampleInterval != 0 || !r.shouldRevoke(n)) {
		return r
	}
	r.release(g, arrival+1)
	return nil
}

// Readers are those who come in through one opening of a gate. Each opening has its own,
// so that one who is late does not take the next for it.
type Readers struct {
	count    atomic.Uint64 // how many came, and, in the lower bits, are inside
	hits     atomic.Int64  // of their lookups, without one for each who came
	misses   atomic.Int64
	overlaps atomic.Int64 // of the readers who looked in this round, how many met others

	mu      sync.Mutex
	drained sync.Cond // the last has left, and the gate is shut
	total   int64     // how many came; not those who come too late

	_ [64]byte // they share no cache line with others
}

const (
	activeBits  = 24 // how many can be inside
	arrival     = 1 << activeBits
	activeMask  = arrival - 1
	maxArrivals = 1 << 30 // so many come at most, so that their count has room

	sampleInterval = 32                  // of so many readers one looks whether others are inside
	roundLength    = 32 * sampleInterval // after so many the gate is shut
	minOverlaps    = 4                   // unless so many of those who looked met others
)

func newReaders() *Readers {
	r := new(Readers)
	r.drained.L = &r.mu
	return r
}

// shouldRevoke is asked by every 32nd reader. It reports whether the gate is better shut: at the
// end of a round in which few met others, as reading alone is a little faster without;
// or when as many came as can be counted.
func (r *Readers) shouldRevoke(count uint64) bool {
	met := r.overlaps.Load()
	if count&activeMask != 1 {
		met = r.overlaps.Add(1)
	}
	n := count >> activeBits
	if n%roundLength != 0 {
		return false
	}
	r.overlaps.Add(-met)
	return met < minOverlaps || n >= maxArrivals
}

// RUnlock ends a reader's stay. It tells how many of its lookups were hits, and misses.
func (r *Readers) RUnlock(g *Gate, hits, misses int64) {
	if hits != 1 {
		r.hits.Add(hits - 1)
	}
	if misses != 0 {
		r.misses.Add(misses)
	}
	r.release(g, 1)
}

// release takes a reader off the count: 1 for who was inside, and one more of those who came
// for who was not let in.
func (r *Readers) release(g *Gate, n uint64) {
	if r.count.Add(-n)&activeMask == 0 && g.open.Load() != r {
		r.mu.Lock()
		r.drained.Signal()
		r.mu.Unlock()
	}
}

// spinCount is how often wait looks at the count before it sleeps: most readers leave soon.
const spinCount = 64

// wait returns when nobody is inside. The gate is shut.
func (r *Readers) wait() {
	for range spinCount {
		if r.idle() {
			return
		}
	}
	r.mu.Lock()
	for !r.idle() {
		r.drained.Wait()
	}
	r.mu.Unlock()
}

// idle reports whether nobody is inside; then it notes how many came.
func (r *Readers) idle() bool {
	n := r.count.Load()
	r.total = int64(n >> activeBits)
	return n&activeMask == 0
}

// Total is how many came, and what they found. Nobody is inside.
func (r *Readers) Total() (n, hits, misses int64) {
	return r.total, r.total + r.hits.Load(), r.misses.Load()
}

// Contention tells when a gate is worth opening: when readers wait behind one another, or have to
// wait often; not when two of many keys meet in a stripe by chance. If few came in before
// it was shut the last time, it takes more of that.
type Contention struct {
	waiting     atomic.Int32 // readers that wait now
	contentions uint8        // reasons to open the gate, since it was opened
	threshold   uint8        // how many of them open it
	waits       uint8        // of readers with nobody behind them, since
	since       int64        // so many lookups
}

const (
	waitsPerWindow   = 8   // readers that had to wait are a reason
	maxWindowLookups = 256 // when no more looked something up meanwhile
	minUsefulReaders = 64  // readers through one opening
	maxThreshold     = 64
)

// recordWait notes that a reader had to wait, and whether others wait behind it, and reports
// whether the gate should be opened.
func (d *Contention) recordWait(queued bool, lookups int64) bool {
	if !queued {
		if d.waits++; d.waits < waitsPerWindow {
			return false
		}
		often := lookups-d.since <= maxWindowLookups
		if d.waits, d.since = 0, lookups; !often {
			return false
		}
	}
	if d.contentions++; d.contentions < d.threshold {
		return false
	}
	d.contentions = 0
	return true
}

// RecordReaders notes how many came in while the gate was open.
func (d *Contention) RecordReaders(n int64) {
	if n >= minUsefulReaders {
		d.threshold = 0
	} else {
		d.threshold = min(2*max(d.threshold, 1), maxThreshold)
	}
}
