package queue

import (
	"errors"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

// This file keeps a full or unreachable store from using up the attempts of jobs.

// After an outage, a pool leaves expired leases alone, so that their own pools can renew or end them first. Clients
// back off for longer the longer an outage lasts, so the pool waits for twice its duration, up to maxReconnectGrace.
const maxReconnectGrace = 30 * time.Second

// startGrace returns how long a new pool leaves expired leases alone. Its process may have started because a server
// has just come back, before the other pools have noticed.
func (q *queue) startGrace() time.Duration {
	if bridge.Target(q.store).Remote == nil || q.eng.Clock() != (clocks.System{}) {
		return 0
	}
	return min(q.opts.Lease/6, pollInterval)
}

// blamesStore reports whether a handler's error says that a store is full or unavailable.
func blamesStore(err error) bool {
	return scripterr.IsFull(err) || errors.Is(err, store.ErrNotDurable) || errors.Is(err, sharding.ErrUnavailable)
}

// awaitStore returns the result of an attempt whose error blames the store. The attempt's number does not grow, so the
// delay grows with the job's age instead.
func (q *queue) awaitStore(l *lease, err error) result {
	age := q.eng.Clock().Now().Sub(time.UnixMilli(l.added))
	delay := max(q.opts.Backoff(l.failures+1), backoff(1, max(age, firstRetryDelay), time.Minute))
	r := result{lease: l, action: actionRetry, delay: delay, err: err, text: truncate(err.Error(), maxErrorText)}
	q.reportFailure(r)
	return r
}

// isSlow reports whether a call that was sent at the given time has taken so long that leases may have expired. It is
// false under a test clock, which has probably been advanced.
func (p *pool) isSlow(sent time.Time) bool {
	return p.clock == (clocks.System{}) && p.clock.Now().Sub(sent) > p.queue.opts.Lease/2
}

// noteOutage records that the pool could not reach the store. It excuses the attempts that are running, and those
// whose results have not been stored.
func (p *pool) noteOutage() {
	now := p.clock.Now()
	grace := min(2*now.Sub(p.firstTry), maxReconnectGrace)
	if until := now.Add(grace); until.After(p.takeOverAt) {
		p.takeOverAt = until
	}
	for _, l := range p.running {
		l.sawOutage = true
	}
	for i := range p.results {
		p.excuse(&p.results[i])
	}
}

// excuse makes a failed attempt not count, unless its error is permanent or the attempt was another pool's.
func (p *pool) excuse(r *result) {
	if !r.excusable {
		return
	}
	r.counted = false
	if r.action == actionBury {
		r.action = actionRetry
		p.queue.logRetry(*r)
	}
}
