package queue

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

const (
	maxBatch        = 256                   // the most results, and the most claims, in one call
	pollInterval    = 5 * time.Second       // how often an idle pool checks for jobs without being woken
	firstRetryDelay = 50 * time.Millisecond // the backoff after the store's first error
	releaseTimeout  = 5 * time.Second       // how long after the shutdown timeout a pool tries to store its results
	idleTimeout     = 2 * time.Second       // how long a stopped pool without jobs or results waits for a call
	retryLimit      = time.Second           // how long a remote store retries a call before the pool reports the error
)

// A lease is a pool's claim on one job.
type lease struct {
	stored
	name      string
	cancel    context.CancelCauseFunc // cancels the handler
	timer     clocks.Timer            // cancels the handler when the lease expires; nil if the lease is lost
	lost      atomic.Bool             // the lease could not be renewed
	abandoned atomic.Bool             // the attempt has timed out, and has ended without its handler
	returned  atomic.Bool             // that handler has returned since
	sawOutage bool                    // the pool has failed to reach the store since the last renewal in time
	undecoded bool                    // the handler was not called, because the value cannot be decoded
	span      tracing.Span            // of the attempt; nil unless the store has a tracer
	traceID   atomic.Value            // the trace ID of span, as a string; a lease can be lost while its span starts

	// These fields belong to the worker once the job has been dispatched.
	ctx    context.Context // the handler's context
	inTime func() bool     // stops the timeout, and reports whether the handler was not abandoned; nil without a timeout
}

// A pool is the state of one call of Run. One goroutine owns it and makes all calls to the store, so that the
// results that accumulate during one call share the next. A call can block for long, so timers cancel the handlers
// without that goroutine.
type pool struct {
	queue   *queue
	clock   clocks.Clock
	workers int
	attempt attemptFunc

	wake     chan struct{} // signals that a job may have become the next to run
	finished chan result   // has room for every worker
	tasks    chan func()   // received by idle workers
	canceled chan string   // the names of leases whose jobs were canceled, in any pool
	alarm    alarm
	janitor  janitor
	watchdog watchdog

	abandoned atomic.Int64 // the handlers that still run although their attempts have timed out

	stopCtx context.Context // done when the pool must stop claiming jobs
	workCtx context.Context // the parent of the handlers' contexts; done after the shutdown timeout
	callCtx context.Context // for calls to the store; done releaseTimeout after workCtx

	// periodicCtx is workCtx with its own allowance in a full store, so that jobs that add data cannot starve a purge.
	periodicCtx context.Context
	idleCtx     context.Context // replaces callCtx while the pool is idle; done idleTimeout after stopCtx

	stopping, timedOut bool // whether stopCtx and workCtx were done at the start of the current step

	running map[string]*lease // the leases of running handlers, by name
	results []result          // the results that the store has not confirmed
	suspect *lease            // the running lease that is a job's last attempt after a crash, or nil

	// A failed call may have claimed jobs. The next call finds them by the prefix of their lease names.
	prefix      string // changes after each confirmed call
	calls       int    // makes the lease names of each call unique
	unconfirmed bool   // a call with the current prefix may have claimed jobs that the pool has not started

	drained   bool      // the last claim found no more ready jobs
	scanAt    time.Time // when to look for due jobs and expired leases
	renewAt   time.Time // when the running jobs need a heartbeat
	retryAt   time.Time // when the backoff after a failed call ends
	fullUntil time.Time // until when new dead letters get short errors, because the store was full
	failures  int       // the number of consecutive failed calls
	firstTry  time.Time // when the first of them was sent, or else the last call
	lastErr   error     // the error of the last call

	// A call takes over only the leases that had expired by the previous scan. If a store hangs and runs the call much
	// later, it must not take over the leases whose heartbeats have been waiting too.
	lastScan   int64     // the store's time, in Unix milliseconds
	takeOverAt time.Time // when the pool may take over leases again; see maxReconnectGrace

	repairAt     time.Time // when to look for orphaned jobs
	limitedFirst bool      // whether the next job should be one with a rate limit

	shutdownErr error // ErrShutdownTimeout if the timeout has interrupted a handler
}

func newPool(q *queue, workers int, attempt attemptFunc) *pool {
	clock := q.eng.Clock()
	return &pool{
		queue: q, clock: clock, workers: workers, attempt: attempt,
		wake:       make(chan struct{}, 1),
		finished:   make(chan result, workers),
		tasks:      make(chan func()),
		canceled:   make(chan string, maxBatch),
		janitor:    janitor{buried: make(chan struct{}, 1)},
		alarm:      alarm{clock: clock, rang: make(chan struct{}, 1)},
		watchdog:   watchdog{handlers: make(map[*lease]observation)},
		running:    make(map[string]*lease),
		takeOverAt: clock.Now().Add(q.startGrace()),
	}
}

// run runs jobs until ctx is done and the shutdown is complete, or until the store is closed.
func (p *pool) run(ctx context.Context) (err error) {
	var cancelWork, cancelCalls, cancelIdle context.CancelCauseFunc
	p.stopCtx = ctx
	p.callCtx, cancelCalls = context.WithCancelCause(context.WithoutCancel(ctx))
	p.workCtx, cancelWork = context.WithCancelCause(overcommit.With(p.callCtx))
	p.periodicCtx = overcommit.With(p.workCtx)
	defer func() {
		cancelCalls(err)
		close(p.tasks)
		p.alarm.stop()
		for _, l := range p.running {
			l.stopTimer()
		}
		p.queue.eng.Log().FlushDefault()
	}()
	p.callCtx = command.WithRetryLimit(tracing.Background(p.callCtx), func(d time.Duration) bool { return d > retryLimit })
	p.idleCtx, cancelIdle = context.WithCancelCause(p.callCtx)
	p.cancelAfter(p.stopCtx, idleTimeout, cancelIdle)
	p.cancelAfter(p.stopCtx, p.queue.opts.ShutdownTimeout, cancelWork)
	p.cancelAfter(p.workCtx, releaseTimeout, cancelCalls)

	for {
		p.stopping = ctx.Err() != nil
		p.timedOut = p.workCtx.Err() != nil
		p.collect()
		if p.timedOut {
			p.releaseAll()
		}
		switch {
		case p.stopping && p.idle() && !p.unconfirmed:
			return p.shutdownErr
		case p.queue.eng.Err() != nil:
			return p.queue.eng.Err()
		case errors.Is(p.lastErr, store.ErrClosed):
			return p.lastErr
		case errors.Is(p.lastErr, store.ErrNoBackend) && p.idle():
			return p.lastErr // the context asks for a sync that the store cannot give
		case p.callCtx.Err() != nil:
			return cmp.Or(errors.Join(p.shutdownErr, p.lastErr), ErrShutdownTimeout)
		}
		now := p.clock.Now()
		p.inspect(now)
		next := p.nextCall()
		if next.After(now) {
			p.wait(next)
		} else {
			p.exchange(now)
		}
	}
}

// cancelAfter calls cancel when ctx has been done for d, unless the pool has stopped by then. It ignores the store's
// clock, so that a test can stop a pool without advancing that clock.
func (p *pool) cancelAfter(ctx context.Context, d time.Duration, cancel context.CancelCauseFunc) {
	go p.queue.eng.Contained("queue shutdown", func() {
		select {
		case <-ctx.Done():
			timer := clocks.System{}.AfterFunc(d, func() { cancel(ErrShutdownTimeout) })
			<-p.callCtx.Done()
			timer.Stop()
		case <-p.callCtx.Done():
		}
	})()
}

// collect takes the pending results and the pending wake-up, without blocking.
func (p *pool) collect() {
	for len(p.finished) > 0 {
		p.finish(<-p.finished)
	}
	for len(p.canceled) > 0 {
		p.cancel(<-p.canceled)
	}
	if len(p.wake) > 0 {
		<-p.wake
		p.scanAt = time.Time{}
	}
}

// cancel cancels the handler of a job that Queue.Cancel has deleted, if it runs in this pool.
func (p *pool) cancel(name string) {
	if l := p.running[name]; l != nil && l.stopTimer() {
		l.cancel(ErrCanceled)
	}
}

// finish frees the worker of a handler that has returned, and queues its result.
func (p *pool) finish(r result) {
	if p.running[r.name] == nil { // released by releaseAll
		return
	}
	delete(p.running, r.name)
	if r.abandoned.Load() {
		p.watchdog.observe(r.lease, true, p.clock.Now())
	}
	if p.suspect == r.lease {
		p.suspect = nil
	}
	if r.action == actionRelease {
		p.shutdownErr = ErrShutdownTimeout
	}
	if r.sawOutage {
		p.excuse(&r)
	}
	r.stopTimer()
	r.cancel(context.Cause(p.workCtx)) // workCtx is done before its children are
	p.results = append(p.results, r)
}

// releaseAll gives back the jobs of all running handlers.
func (p *pool) releaseAll() {
	for _, l := range p.running {
		p.finish(result{lease: l, action: actionRelease})
	}
}

// idle reports whether the pool has neither running handlers nor results to store.
func (p *pool) idle() bool { return len(p.running)+len(p.results) == 0 }

// free returns the number of jobs that the pool can claim.
func (p *pool) free() int {
	if p.stopping {
		return 0
	}
	stuck := int(max(p.abandoned.Load()-maxAbandoned, 0))
	return min(max(p.workers-stuck-len(p.running), 0), maxBatch)
}

// nextCall returns the time at which the pool must next call the store.
func (p *pool) nextCall() time.Time {
	switch {
	case p.failures > 0:
		return p.retryAt
	case len(p.results) > 0, p.unconfirmed, p.free() > 0 && !p.drained:
		return time.Time{}
	case len(p.running) > 0 && (p.free() == 0 || p.renewAt.Before(p.scanAt)):
		return p.renewAt
	case p.free() == 0: // all workers are stuck in abandoned handlers
		return p.clock.Now().Add(pollInterval)
	}
	return p.scanAt
}

// wait blocks until the given time, or until an event may have changed the pool's next step.
func (p *pool) wait(until time.Time) {
	p.alarm.set(until)
	var wake <-chan struct{}
	if p.free() > 0 {
		wake = p.wake
	}
	select {
	case r := <-p.finished:
		p.finish(r)
		if len(p.running) > 0 {
			runtime.Gosched() // lets other short handlers finish, so that their results share the next call
		}
	case <-wake:
		p.scanAt = time.Time{}
	case name := <-p.canceled:
		p.cancel(name)
	case <-p.alarm.rang:
	case <-p.nextPhase():
	case <-p.queue.eng.Done():
	}
}

// nextPhase returns a channel that is closed when the shutdown enters its next phase.
func (p *pool) nextPhase() <-chan struct{} {
	switch {
	case !p.stopping:
		return p.stopCtx.Done()
	case !p.timedOut:
		return p.workCtx.Done()
	}
	return p.callCtx.Done()
}
