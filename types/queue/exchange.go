package queue

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/store"
)

// This file implements a pool's call to the store.

var errSlowReply = asynclog.Errorf("reside: the store took more than half of Options.Lease to reply")

// nextBatch returns the results for the next call, and whether they are so large that the call must claim no jobs.
func (p *pool) nextBatch(now time.Time) (batch []result, large bool) {
	n := 0
	size := 0
	for ; n < min(len(p.results), maxBatch) && size < maxBytes; n++ {
		r := &p.results[n]
		if r.action != actionAck {
			size += len(r.payload)
		}
		if r.action == actionBury && len(r.text) > shortErrorText && now.Before(p.fullUntil) {
			r.text = truncate(r.text, shortErrorText) + "..."
		}
	}
	return p.results[:n:n], size >= maxBytes
}

// exchange stores the results, renews the leases if a heartbeat is due, and claims jobs for the free workers, all
// in one call. Times are counted from now, which precedes the call, so that a handler is canceled by the time its
// lease expires in the store.
func (p *pool) exchange(now time.Time) {
	batch, large := p.nextBatch(now)
	req := request{wanted: p.free(), scan: !now.Before(p.scanAt), results: batch}
	req.repair = req.scan && !now.Before(p.repairAt)
	req.limitedFirst = p.limitedFirst
	req.expiredBy = math.MinInt64
	if !now.Before(p.takeOverAt) {
		req.expiredBy = p.lastScan
	}
	switch {
	case large:
		req.wanted = 0
	case p.unconfirmed:
		req.lostPrefix = p.prefix
	default:
		p.prefix = newID(now)
	}
	p.calls++
	req.prefix = p.prefix + strconv.Itoa(p.calls) + "."
	heartbeat := len(p.running) == 0 || !now.Before(p.renewAt)
	if heartbeat {
		for _, l := range p.running {
			// The lease of a handler that an outage has canceled is renewed too. If it expired, the attempt would count.
			if l.timer != nil || l.sawOutage {
				req.results = append(req.results, result{lease: l, action: actionRenew})
			}
		}
	}

	if p.failures == 0 {
		p.firstTry = now
	}
	ctx := p.callCtx
	if p.idle() {
		ctx = p.idleCtx
	}
	reply, err := p.queue.send(ctx, req)
	if err != nil {
		if req.wanted > 0 && scripterr.MayHaveWritten(p.queue.store, err) {
			p.unconfirmed = true
		}
		if p.stopping && p.idle() {
			p.unconfirmed = false // no work would be lost, so the shutdown does not wait; the leases expire
		}
		if ctx.Err() == nil { // an earlier error, or ErrShutdownTimeout, says more than a cancellation
			p.backOff(err)
		}
		if p.failures > 1 || p.isSlow(now) { // a single lost reply is not an outage
			p.noteOutage()
		}
		return
	}
	if p.failures > 0 {
		p.queue.eng.Log().Resolved(p.queue.logTopic("cannot " + opUpdateJobs))
	}
	p.failures = 0
	p.lastErr = nil
	p.unconfirmed = p.unconfirmed && large
	p.drained = reply.drained
	if reply.scanned {
		p.scanned(now, req, reply)
	}
	p.confirmed(batch, reply)
	p.results = slices.Delete(p.results, 0, len(batch))
	if p.isSlow(now) {
		p.noteOutage()
	}
	for _, l := range reply.expired {
		p.results = append(p.results, p.queue.expired(l, len(reply.expired) == 1))
	}
	if heartbeat {
		p.renewed(now, reply.lost)
	}
	p.startAll(now, reply.claimed)
}

// scanned plans the next scan, after one that was sent at the given time.
func (p *pool) scanned(sent time.Time, req request, reply response) {
	p.lastScan = reply.now
	untilTakeOver := max(reply.untilExpiry, p.takeOverAt.Sub(sent))
	p.scanAt = sent.Add(min(reply.untilDue, untilTakeOver, pollInterval))
	if req.repair {
		p.repairAt = sent.Add(pollInterval)
	}
	if len(reply.claimed)%2 == 1 { // the script alternates with each job
		p.limitedFirst = !p.limitedFirst
	}
}

// confirmed processes the results that the store has received.
func (p *pool) confirmed(results []result, reply response) {
	for _, r := range results {
		switch {
		case r.action == actionRetry:
			p.scanAt = time.Time{} // the pool does not depend on a message for its own retries
		case r.action == actionBury && !slices.Contains(reply.lost, r.name):
			p.queue.reportDead(r)
			if reply.full {
				p.janitor.debt.Add(shortenPerLetter)
				p.fullUntil = p.clock.Now().Add(fullPeriod)
			}
			signal(p.janitor.buried)
		}
	}
}

// backOff reports the error of a call and delays the next call.
func (p *pool) backOff(err error) {
	p.lastErr = err
	p.failures++
	limit := min(p.queue.opts.Lease/6, 2*time.Second) // a heartbeat gets several tries
	p.retryAt = p.clock.Now().Add(backoff(p.failures, firstRetryDelay, limit))
	if !errors.Is(err, store.ErrClosed) {
		p.queue.reportStore(opUpdateJobs, err)
	}
}

// renewed processes the reply to a heartbeat that was sent at the given time.
func (p *pool) renewed(sent time.Time, lost []string) {
	p.renewAt = sent.Add(p.queue.opts.Lease / 3)
	for _, name := range lost {
		if l := p.running[name]; l != nil && l.stopTimer() {
			p.lose(l)
		}
	}
	for _, l := range p.running {
		if l.stopTimer() {
			l.sawOutage = false // the attempt has survived it
			p.startTimer(l, sent)
		}
	}
}

// startAll starts the handlers for the jobs that were claimed by a call sent at the given time.
func (p *pool) startAll(sent time.Time, claimed []*lease) {
	if len(claimed) > 0 && p.stopCtx.Err() == nil && p.clock.Now().Sub(sent) > p.queue.opts.Lease/2 {
		p.unconfirmed = true // the leases may be about to expire, so the next call renews them first
		if p.isSlow(sent) {
			p.queue.reportStore("claim jobs", errSlowReply)
		}
		return
	}
	for _, l := range claimed {
		switch {
		case p.stopCtx.Err() != nil:
			p.results = append(p.results, result{lease: l, action: actionRelease})
			continue
		case l.crashed && p.suspect != nil: // if one of the two crashed the process again, both would die
			delay := backoff(1, p.queue.opts.Lease/6, pollInterval)
			p.results = append(p.results, result{lease: l, action: actionRetry, delay: delay})
			continue
		case l.crashed:
			p.suspect = l
		}
		parent := p.workCtx
		if l.scheduled != 0 {
			parent = p.periodicCtx
		}
		l.ctx, l.cancel = context.WithCancelCause(parent)
		p.running[l.name] = l
		p.startTimer(l, sent)
		p.dispatch(func() { p.work(l) })
	}
}

// startTimer arranges for the handler to be canceled when a lease that was requested at the given time expires.
func (p *pool) startTimer(l *lease, requested time.Time) {
	l.timer = p.clock.AfterFunc(p.queue.opts.Lease-p.clock.Now().Sub(requested), func() { p.lose(l) })
}

// lose cancels the handler of a lost lease. It may be called from any goroutine.
func (p *pool) lose(l *lease) {
	l.lost.Store(true)
	l.cancel(ErrLeaseLost)
	p.queue.reportStore("renew a lease", leaseLostError{l.id}, l.traceArgs()...)
}

// A leaseLostError is an ErrLeaseLost that names the job, and whose message may be logged.
type leaseLostError struct{ id string }

func (e leaseLostError) Error() string      { return ErrLeaseLost.Error() + ": ID " + e.id }
func (e leaseLostError) Public() string     { return e.Error() }
func (leaseLostError) Is(target error) bool { return target == ErrLeaseLost }

// stopTimer stops the lease's timer, and reports whether the lease had not been lost.
func (l *lease) stopTimer() bool {
	held := l.timer != nil && l.timer.Stop()
	l.timer = nil
	return held
}
