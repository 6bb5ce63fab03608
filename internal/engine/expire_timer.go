package engine

import (
	"sync"
	"sync/atomic"
	"time"
)

// expiryGap is the least time between two runs of the background deletion, in
// milliseconds: deadlines that stand close together share one. (Redis's hz 10)
const expiryGap = 100

// expiryTimer is the one timer of an engine, armed for the next deadline. An
// engine without deadlines has none.
type expiryTimer struct {
	eng      *Engine
	at       atomic.Int64 // the deadline that it is armed for
	off      atomic.Bool  // switched off, or the engine is closed
	maxDelay int64        // see maxTimerDelay

	mu         sync.Mutex // a leaf but for the clock
	idle       sync.Cond  // no run is under way
	timer      Timer
	generation int   // how often: a timer that rings although it was replaced is known by it
	last       int64 // when the last run began, unix ms
	running    int

	backoff atomic.Int64 // milliseconds to wait after a panic; 0 if the last run returned
}

func (t *expiryTimer) init(e *Engine) {
	t.eng = e
	t.idle.L = &t.mu
	t.at.Store(never)
	t.maxDelay = maxTimerDelay(e.clock)
}

// arm makes sure that the timer rings after the deadline at.
func (t *expiryTimer) arm(at int64) {
	if at >= t.at.Load() || t.eng.replica.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if at < t.at.Load() && !t.off.Load() {
		t.set(at)
	}
}

// set arms the timer; mu is held.
func (t *expiryTimer) set(at int64) {
	if t.timer != nil {
		t.timer.Stop()
	}
	t.at.Store(at)
	t.generation++
	now, mine := t.eng.Now(), t.generation
	rest := min(t.last+expiryGap-now, expiryGap) // not more if the clock was set back
	delay := min(max(at+1-t.eng.expiryOffset-now, rest, 0), t.maxDelay)
	t.timer = t.eng.clock.AfterFunc(time.Duration(delay)*time.Millisecond, t.eng.Contained("expiration", func() { t.fire(mine) }))
}

// fire runs the background deletion and arms the timer for the next deadline.
func (t *expiryTimer) fire(mine int) {
	if !t.start(mine) {
		return
	}
	next := never
	defer func() {
		t.mu.Lock()
		t.running--
		t.idle.Broadcast()
		t.mu.Unlock()
		t.arm(next)
	}()
	next = t.expire()
}

// start reports whether the timer that rang is current and due, and counts the run if so.
func (t *expiryTimer) start(mine int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if mine != t.generation || t.off.Load() {
		return false
	}
	at := t.at.Swap(never) // if the clock panics, the next deadline arms the timer again
	now := t.eng.Now()
	if now+t.eng.expiryOffset <= at {
		t.set(at) // it has only looked
		return false
	}
	t.running++
	t.last, t.timer = now, nil
	return true
}

// maxBackoff is the longest wait, in milliseconds, before a run that panicked is repeated.
const maxBackoff = 60_000

// expire deletes the keys that are due, and returns the time of the next run.
func (t *expiryTimer) expire() (next int64) {
	if t.eng.Contain("expiration", func() error { next = t.eng.expire(); return nil }) == nil {
		t.backoff.Store(0)
		return next
	}
	wait := min(max(2*t.backoff.Load(), expiryGap), maxBackoff)
	t.backoff.Store(wait)
	return t.eng.Now() + wait
}

// disarm stops the timer for now; mu is held.
func (t *expiryTimer) disarm() {
	t.off.Store(true)
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	t.at.Store(never)
}

// stop disarms the timer for good and waits for a run under way.
func (t *expiryTimer) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.disarm()
	for t.running > 0 {
		t.idle.Wait()
	}
}

// SetActiveExpire turns the background deletion of expired keys off or on; they
// are never visible either way. The transaction holds the whole store. (DEBUG
// SET-ACTIVE-EXPIRE)
func (tx *Tx) SetActiveExpire(on bool) {
	t := &tx.eng.timer
	t.mu.Lock()
	t.disarm()
	t.off.Store(!on || tx.eng.Closed())
	t.mu.Unlock()
	t.arm(tx.nextExpiry())
}

// nextExpiry is when time has work next in the whole store, which the transaction
// holds.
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
