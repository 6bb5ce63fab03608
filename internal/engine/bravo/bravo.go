// Package bravo implements a BRAVO reader lock: a mutex that switches to shared access when readers contend for it,
// and back to exclusive access when a writer arrives. Unlike sync.RWMutex, it costs no more than a sync.Mutex while
// readers do not contend.
package bravo

import (
	"sync"
	"sync/atomic"
)

// Gate is a mutex with an optional reader bias. While the gate is open, readers share it without taking the mutex.
//
//	closed  ▸ Mutex ▸ one at a time
//	open    ▸ count + 1 ▸ shared ▸ count - 1       an exclusive lock closes it
//
// The gate opens when many readers wait for one another (see [Contention]). A goroutine that needs exclusive access
// takes the mutex, closes the gate, and waits for the active readers. An uncontended lock therefore costs one mutex
// operation and one load of open.
//
// A reader loads open again after it has incremented the count, and a writer loads the count after it has cleared
// open, so at least one of the two sees the other.
//
// The idea is from BRAVO (Dice, Kogan: BRAVO - Biased Locking for Reader-Writer Locks, 2019), which keeps readers
// in a table because many processors would contend for a single count.
type Gate struct {
	mu   sync.Mutex
	open atomic.Pointer[Readers] // nil while the gate is closed; written under mu
}

// Lock blocks until the caller has exclusive access. If the gate was in shared mode, Lock ends that mode, waits for
// the active readers to leave, and returns the Readers, which holds their hit and miss counts. Otherwise it returns
// nil.
func (g *Gate) Lock() *Readers {
	g.mu.Lock()
	if g.open.Load() == nil {
		return nil
	}
	return g.Revoke()
}

// TryLock acquires exclusive access as Lock does, but returns ok == false instead of waiting for another exclusive
// holder. out is the result that Lock would return. TryLock does wait for shared readers to leave, but they never
// block while they hold the gate. It therefore cannot deadlock, even if the caller holds other gates.
func (g *Gate) TryLock() (out *Readers, ok bool) {
	if !g.mu.TryLock() {
		return nil, false
	}
	if g.open.Load() == nil {
		return nil, true
	}
	return g.Revoke(), true
}

// TryLockRaw tries to take the gate's mutex, without excluding shared readers. For exclusive access the caller must
// then check IsOpen and call Revoke. It exists because the function calls in TryLock are measurable in a single-key
// read, which takes tens of nanoseconds.
func (g *Gate) TryLockRaw() bool { return g.mu.TryLock() }

// IsOpen reports whether the gate admits shared readers.
func (g *Gate) IsOpen() bool { return g.open.Load() != nil }

// Revoke ends shared mode: it stops admitting readers, waits for the active ones to leave, and returns their
// counters. The gate must be open, and the caller must hold the mutex.
func (g *Gate) Revoke() *Readers {
	r := g.open.Load()
	g.open.Store(nil)
	r.wait()
	return r
}

// Unlock releases the mutex.
func (g *Gate) Unlock() { g.mu.Unlock() }

// UnlockOpen switches the gate to shared mode and releases the mutex. Readers share the gate until the next
// exclusive lock.
func (g *Gate) UnlockOpen() {
	g.open.Store(newReaders())
	g.mu.Unlock()
}

// RLockSlow locks the gate for a reader that found the mutex held. It first waits for the mutex. If the gate is
// then in shared mode, or d shows enough contention to switch to it, RLockSlow takes a shared lock and returns the
// Readers on which to call RUnlock. Otherwise it returns nil, and the caller holds the gate exclusively.
//
// Before switching, RLockSlow calls mayOpen with the mutex held. mayOpen must return the number of key lookups made
// under exclusive locks so far, against which contention is measured, and whether shared mode is allowed.
func (g *Gate) RLockSlow(d *Contention, mayOpen func() (lookups int64, ok bool)) *Readers {
	d.waiting.Add(1)
	g.mu.Lock()
	queued := d.waiting.Add(-1)
	if g.open.Load() == nil {
		if lookups, ok := mayOpen(); !ok || !d.recordWait(queued > 0, lookups) {
			return nil
		}
		g.open.Store(newReaders())
	}
	r := g.open.Load() // cannot be closed concurrently, because that needs mu
	r.count.Add(arrival + 1)
	g.mu.Unlock()
	return r
}

// TryRLock takes a shared lock, which the caller releases with [Readers.RUnlock]. It returns nil if the gate is not
// in shared mode, or is due to leave that mode.
func (g *Gate) TryRLock() *Readers {
	if r := g.open.Load(); r != nil {
		return g.tryJoin(r)
	}
	return nil
}

// tryJoin tries to take a shared lock on g, by adding the caller to the reader count in r. r must be a value that
// the caller loaded from g.open. tryJoin returns r on success. It returns nil, with no lock held, if the gate has
// left shared mode since that load or is due to leave it.
func (g *Gate) tryJoin(r *Readers) *Readers {
	n := r.count.Add(arrival + 1)
	if g.open.Load() == r && (n>>activeBits%sampleInterval != 0 || !r.shouldRevoke(n)) {
		return r
	}
	r.release(g, arrival+1)
	return nil
}

// Readers tracks the shared readers of one period during which a gate is open. Each period has its own Readers, so
// that a delayed reader cannot join the next period by mistake.
type Readers struct {
	count    atomic.Uint64 // arrivals in the high bits, active readers in the low bits
	hits     atomic.Int64  // lookup hits, minus one for each arrival
	misses   atomic.Int64
	overlaps atomic.Int64 // sampled readers in this round that overlapped with another reader

	mu      sync.Mutex
	drained sync.Cond // signaled when the last reader leaves a closed gate
	total   int64     // arrivals, excluding readers that came after the gate closed

	_ [64]byte // prevents false sharing
}

const (
	activeBits  = 24 // width of the count of active readers
	arrival     = 1 << activeBits
	activeMask  = arrival - 1
	maxArrivals = 1 << 30 // limit on arrivals, so that the count cannot overflow

	sampleInterval = 32                  // one in this many readers checks whether other readers are active
	roundLength    = 32 * sampleInterval // arrivals after which the gate is closed...
	minOverlaps    = 4                   // ...unless this many sampled readers overlapped with another
)

func newReaders() *Readers {
	r := new(Readers)
	r.drained.L = &r.mu
	return r
}

// shouldRevoke reports whether the gate should leave shared mode. Every 32nd reader calls it with the new value of
// r.count, and it notes whether another reader is active at that moment. Once per roundLength readers it makes a
// decision; all other calls return false. The decision is true if readers were rarely active together, because an
// uncontended read is slightly faster under the mutex. It is also true once the total number of readers has reached
// maxArrivals.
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

// RUnlock releases a shared lock on g, and records the number of the reader's lookups that were hits and misses.
func (r *Readers) RUnlock(g *Gate, hits, misses int64) {
	if hits != 1 {
		r.hits.Add(hits - 1)
	}
	if misses != 0 {
		r.misses.Add(misses)
	}
	r.release(g, 1)
}

// release removes a reader from r.count by subtracting n. If that was the last active reader and the gate has left
// shared mode, release wakes the waiting writer.
//
// r.count packs two counters: the low bits count the active readers, and the high bits count all readers so far. A
// reader that held the lock passes n = 1, which decrements only the active count. A reader that failed to get the
// lock passes n = arrival+1, which decrements both.
func (r *Readers) release(g *Gate, n uint64) {
	if r.count.Add(-n)&activeMask == 0 && g.open.Load() != r {
		r.mu.Lock()
		r.drained.Signal()
		r.mu.Unlock()
	}
}

// spinCount is the number of times that wait checks the count before it sleeps. Most readers leave quickly.
const spinCount = 64

// wait blocks until no reader is active. The gate must already have stopped admitting readers.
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

// idle reports whether no reader is active. It also stores the total number of readers so far in r.total.
func (r *Readers) idle() bool {
	n := r.count.Load()
	r.total = int64(n >> activeBits)
	return n&activeMask == 0
}

// Total returns the number of readers, and the hits and misses of their lookups. No reader may be active.
func (r *Readers) Total() (n, hits, misses int64) {
	return r.total, r.total + r.hits.Load(), r.misses.Load()
}

// Contention decides when a gate is worth opening: when readers queue behind one another or wait often, but not
// when two keys occasionally collide in a stripe. If few readers used the gate the last time it was open, the
// threshold rises.
type Contention struct {
	waiting     atomic.Int32 // readers that are waiting now
	contentions uint8        // contention events since the gate was last opened
	threshold   uint8        // contention events needed to open the gate
	waits       uint8        // waits in the current window by readers with no queue behind them
	since       int64        // lookup count at the start of the window
}

const (
	waitsPerWindow   = 8   // this many waits are one contention event...
	maxWindowLookups = 256 // ...if they occur within this many lookups
	minUsefulReaders = 64  // readers that make opening the gate worthwhile
	maxThreshold     = 64
)

// recordWait records that a reader had to wait for the mutex, and reports whether contention is high enough to
// switch the gate to shared mode. queued says whether more readers are waiting, and lookups is the total number of
// lookups so far.
func (d *Contention) recordWait(queued bool, lookups int64) bool {
	if !queued {
		d.waits++
		if d.waits < waitsPerWindow {
			return false
		}
		often := lookups-d.since <= maxWindowLookups
		d.waits = 0
		d.since = lookups
		if !often {
			return false
		}
	}
	d.contentions++
	if d.contentions < d.threshold {
		return false
	}
	d.contentions = 0
	return true
}

// RecordReaders adjusts how much contention it takes to switch the gate to shared mode again. n is the number of
// readers that the last period in shared mode served. If they were too few to be worth the switch, the threshold
// doubles, up to maxThreshold. Otherwise it is reset.
func (d *Contention) RecordReaders(n int64) {
	if n >= minUsefulReaders {
		d.threshold = 0
	} else {
		d.threshold = min(2*max(d.threshold, 1), maxThreshold)
	}
}
