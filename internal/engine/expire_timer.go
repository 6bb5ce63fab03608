package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

// expiryGap is the minimum interval between two runs of active expiration, in milliseconds, so that keys which
// expire close together share a run. It corresponds to Redis's hz 10.
const expiryGap = 100

// expiryTimer is the engine's single timer for active expiration. It is armed for the next expiration time, and is
// not armed if no key has a TTL.
type expiryTimer struct {
	eng      *Engine
	at       atomic.Int64 // the expiration time for which the timer is armed
	off      atomic.Bool  // active expiration is off, or the engine is closed
	maxDelay int64        // see clocks.MaxTimerDelay

	mu         sync.Mutex // a leaf lock, except for calls to the clock
	idle       sync.Cond  // signaled when a run ends
	timer      clocks.Timer
	generation int   // incremented by set, to detect a replaced timer that fires anyway
	last       int64 // start of the last run, in Unix ms
	running    int

	backoff atomic.Int64 // milliseconds to wait after a panic; 0 if the last run returned
}

func (t *expiryTimer) init(e *Engine) {
	t.eng = e
	t.idle.L = &t.mu
	t.at.Store(never)
	t.maxDelay = clocks.MaxTimerDelay(e.clock)
}

// arm ensures that active expiration runs for a key that expires at the given Unix millisecond, by moving the timer
// earlier if necessary. It does nothing on a replica.
func (t *expiryTimer) arm(at int64) {
	// Most keys expire after the time for which the timer is armed, so their writers need not share the mutex. The
	// run at that time finds their keys, and arms the timer for them.
	if at >= t.at.Load() || t.eng.replica.Load() || t.off.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	// Another writer may have set an earlier time meanwhile, which must not be replaced by a later one.
	if at < t.at.Load() && !t.off.Load() {
		t.set(at)
	}
}

// set arms the timer for the given expiration time, in Unix milliseconds, replacing any pending timer. t.mu must be
// held.
func (t *expiryTimer) set(at int64) {
	if t.timer != nil {
		t.timer.Stop()
	}
	t.at.Store(at)

	// Stop cannot cancel a timer that has already fired and is waiting for t.mu. The new generation does.
	t.generation++

	now := t.eng.Now()
	gen := t.generation
	rest := min(t.last+expiryGap-now, expiryGap) // capped in case the clock jumped back
	delay := min(max(at+1-t.eng.expiryOffset-now, rest, 0), t.maxDelay)
	fire := t.eng.Contained("expiration", func() { t.fire(gen) })
	t.timer = t.eng.clock.AfterFunc(time.Duration(delay)*time.Millisecond, fire)
}

// fire runs active expiration and rearms the timer. gen is the generation of the timer that fired.
func (t *expiryTimer) fire(gen int) {
	if !t.start(gen) {
		return
	}

	// The end of the run is deferred, because stop would wait forever for a run that has panicked.
	next := never
	defer func() {
		t.mu.Lock()
		t.running--
		t.idle.Broadcast()
		t.mu.Unlock()

		// Unlike set, arm keeps an earlier time that a writer has requested during the run, and respects stop.
		t.arm(next)
	}()

	// The run must not hold t.mu. It locks stripes, and writers call arm while they hold theirs.
	next = t.expire()
}

// start reports whether a timer that has fired should run active expiration, and if so counts the run as in
// progress. gen is the timer's generation. start returns false if that timer has been replaced or turned off, or if
// it fired early, in which case start sets it again.
func (t *expiryTimer) start(gen int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if gen != t.generation || t.off.Load() {
		return false
	}

	// The time is reset before the run. A writer that adds a TTL to a stripe that the run has passed would otherwise
	// skip arming the timer. It is also reset before the clock is read, so that if the clock panics, the next TTL
	// arms the timer again.
	at := t.at.Swap(never)
	now := t.eng.Now()
	if now+t.eng.expiryOffset <= at {
		t.set(at) // woke only to check the clock
		return false
	}

	// The run is counted under the same lock as the check of t.off, so stop either prevents it or waits for it.
	t.running++
	t.last = now
	t.timer = nil
	return true
}

// maxBackoff is the longest wait, in milliseconds, before a run that panicked is repeated.
const maxBackoff = 60_000

// expire deletes the expired keys, and returns the Unix millisecond at which it should run next. If the deletion
// panics, expire recovers and returns a time for a retry, doubling the delay with each consecutive panic.
func (t *expiryTimer) expire() (next int64) {
	err := t.eng.Contain("expiration", func() error {
		next = t.eng.expire()
		return nil
	})
	if err == nil {
		t.backoff.Store(0)
		return next
	}

	wait := min(max(2*t.backoff.Load(), expiryGap), maxBackoff)
	t.backoff.Store(wait)
	return t.eng.Now() + wait
}

// disarm stops the timer and turns active expiration off. t.mu must be held.
func (t *expiryTimer) disarm() {
	t.off.Store(true)
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}

	// A leftover time would make arm ignore later ones when active expiration is turned on again.
	t.at.Store(never)
}

// stop disarms the timer permanently and waits for any run in progress.
func (t *expiryTimer) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()

	// Disarming comes first, so that a run in progress stops at its next batch and cannot arm the timer again.
	t.disarm()
	for t.running > 0 {
		t.idle.Wait()
	}
}

// SetActiveExpire turns the background deletion of expired keys on or off. Expired keys are never visible either
// way. The transaction must hold all stripes. (DEBUG SET-ACTIVE-EXPIRE)
func (tx *Tx) SetActiveExpire(on bool) {
	t := &tx.eng.timer
	t.mu.Lock()
	t.disarm()
	t.off.Store(!on || tx.eng.Closed())
	t.mu.Unlock()

	// TTLs that were set while the timer was off have not armed it. arm takes t.mu itself.
	t.arm(tx.nextExpiry())
}

// nextExpiry returns the earliest expiration time of any key or field, or never. The transaction must hold all
// stripes.
func (tx *Tx) nextExpiry() int64 {
	next := never
	for _, s := range tx.held {
		for _, sp := range s.spaces {
			if sp != nil {
				_, at := sp.nextExpiry()
				next = min(next, at)
			}
		}
	}
	return next
}
