package queue

import (
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

// An alarm signals a channel at a time on the store's clock. The signal may be spurious, so the receiver must check
// the time.
type alarm struct {
	clock clocks.Clock
	rang  chan struct{}
	timer clocks.Timer // nil if the alarm is not set
}

// set replaces the alarm's time.
func (a *alarm) set(at time.Time) {
	a.stop()
	if now := a.clock.Now(); now.Before(at) {
		a.timer = a.clock.AfterFunc(at.Sub(now), func() { signal(a.rang) })
		if a.clock.Now().Sub(now) < time.Millisecond {
			return
		}
		a.stop() // a test clock was advanced meanwhile, so the timer would be late
	}
	signal(a.rang)
}

func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
}

// signal sends to a channel with a buffer of one, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
