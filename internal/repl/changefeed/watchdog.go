package changefeed

import (
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

// A watchdog limits the duration of calls, which may be concurrent. It can be suspended.
type watchdog struct {
	clock   clocks.Clock
	timeout time.Duration
	expire  func() // called when a call exceeds the timeout

	mu        sync.Mutex
	suspended int                       // calls of suspend that resume has not yet matched
	calls     map[*watchedCall]struct{} // calls in progress
}

// A watchedCall is a call in progress.
type watchedCall struct {
	timer clocks.Timer // nil while the watchdog is suspended
}

func (c *watchedCall) stopTimer() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

// run calls f and returns its result. If f exceeds the timeout, w.expire is called meanwhile.
func (w *watchdog) run(f func() error) error {
	c := new(watchedCall)
	w.add(c)
	defer w.remove(c)
	return f()
}

func (w *watchdog) add(c *watchedCall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.calls == nil {
		w.calls = map[*watchedCall]struct{}{}
	}
	w.calls[c] = struct{}{}
	if w.suspended == 0 {
		c.timer = w.clock.AfterFunc(w.timeout, w.expire)
	}
}

func (w *watchdog) remove(c *watchedCall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.calls, c)
	c.stopTimer()
}

// suspend keeps all calls from timing out until resume is called. Suspensions may overlap, because a Follower may feed
// several stores concurrently.
func (w *watchdog) suspend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.suspended++
	for c := range w.calls {
		c.stopTimer()
	}
}

// resume ends a suspension. After the last one, each call has the whole timeout again.
func (w *watchdog) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.suspended--
	if w.suspended > 0 {
		return
	}
	for c := range w.calls {
		c.timer = w.clock.AfterFunc(w.timeout, w.expire)
	}
}
