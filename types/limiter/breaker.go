package limiter

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/bridge"
)

const (
	// slowFailure is the duration from which a failed call counts as an outage. A quick failure delays no request, and
	// may be caused by one key, which must not disable the limit for all others.
	slowFailure = 100 * time.Millisecond
	// maxFailures is the number of consecutive slow failures that opens the breaker.
	maxFailures = 3
)

// A breaker is the circuit breaker of a limiter's middleware.
type breaker struct {
	failures atomic.Int64
	last     atomic.Pointer[error]
	probing  atomic.Bool
}

// outage returns the last failure if the breaker is open, and otherwise nil.
func (b *breaker) outage() error {
	if b.failures.Load() < maxFailures {
		return nil
	}
	return *b.last.Load()
}

func (b *breaker) fail(err error) {
	b.last.Store(&err)
	b.failures.Add(1)
}

func (b *breaker) reset() {
	if b.failures.Load() != 0 { // requests do not contend for the cache line
		b.failures.Store(0)
	}
}

// allowWithin takes one token, with a timeout. It reports whether the call was a slow failure, and otherwise closes
// the breaker.
func (l *Limiter) allowWithin(
	ctx context.Context, key string, timeout time.Duration,
) (r reservation, slow bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err = l.reserve(ctx, &r, key, 1, 0); err != nil {
		err = l.wrap(err)
		deadline, _ := ctx.Deadline()
		slow = timeout-timeUntil(deadline) >= min(timeout, slowFailure)
	}
	if !slow {
		l.breaker.reset()
	}
	return r, slow, err
}

// probe takes a token of key in the background to detect the end of an outage, unless a probe is in progress.
func (l *Limiter) probe(ctx context.Context, key string, timeout time.Duration) {
	if !l.breaker.probing.CompareAndSwap(false, true) {
		return
	}
	go bridge.Engine(l.store).Contained("limiter probe", func() {
		defer l.breaker.probing.Store(false)
		if _, slow, err := l.allowWithin(ctx, key, timeout); slow {
			l.breaker.fail(err)
		}
	})()
}
