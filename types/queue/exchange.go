package queue

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/store"
)

// This file implements a pool's call to the store.

var errSlowReply = errors.New("reside: the store took more than half of Options.Lease to reply")

// exchange stores the results, renews the leases if a heartbeat is due, and claims jobs for the free workers, all
// in one call. Times are counted from now, which precedes the call, so that a handler is canceled by the time its
// lease expires in the store.
func (p *pool[T]) exchange(now time.Time) {
	o := &p.q.opts
	if p.unconfirmed == 0 {
		p.prefix = newID(now) + "."
	}
	free, batch := p.free(), p.results[:min(len(p.results), maxBatch)]
	wanted := max(free, p.unconfirmed)
	args := make([]any, 0, 5+4*len(batch))
	args = append(args, millis(o.Lease), o.MaxAttempts, p.prefix, wanted, min(free, 1))
	for _, r := range batch {
		args = append(args, r.name, r.entry, r.action, r.parameter)
	}
	heartbeat := len(p.running) == 0 || !now.Before(p.renewAt)
	if heartbeat {
		for _, l := range p.running {
			if l.timer != nil {
				args = append(args, l.name, l.entry, actionRenew, "")
			}
		}
	}

	reply, err := exchangeScript.Run(p.callCtx, p.q.store, p.q.keys, args...)
	if err != nil {
		p.unconfirmed = wanted
		p.backOff(err)
		return
	}
	p.failures, p.lastErr, p.unconfirmed = 0, nil, 0
	p.results = slices.Delete(p.results, 0, len(batch))
	if heartbeat {
		p.renewed(now, reply[1])
	}
	wait, _ := strconv.Atoi(reply[0][0])
	p.claimAt = now.Add(min(time.Duration(wait)*time.Millisecond, pollInterval))
	p.startAll(now, reply[2], wanted)
}

// backOff reports the error of a call and delays the next call.
func (p *pool[T]) backOff(err error) {
	if p.callCtx.Err() != nil && p.lastErr != nil {
		return // the earlier error says more than the cancellation
	}
	p.lastErr = err
	p.failures++
	limit := min(p.q.opts.Lease/6, 2*time.Second) // a heartbeat gets several tries
	p.retryAt = p.clock.Now().Add(backoff(p.failures, firstRetryDelay, limit))
	if !errors.Is(err, store.ErrClosed) {
		p.q.report("update jobs", err)
	}
}

// renewed processes the reply to a heartbeat that was sent at the given time.
func (p *pool[T]) renewed(sent time.Time, lost []string) {
	p.renewAt = sent.Add(p.q.opts.Lease / 3)
	for _, name := range lost {
		if l := p.running[name]; l.stopTimer() {
			p.lose(l)
		}
	}
	for _, l := range p.running {
		if l.stopTimer() {
			p.startTimer(l, sent)
		}
	}
}

// startAll starts the handlers for the jobs that were claimed by a call sent at the given time.
func (p *pool[T]) startAll(sent time.Time, claimed []string, wanted int) {
	if len(claimed) > 0 && p.stopCtx.Err() == nil && p.clock.Now().Sub(sent) > p.q.opts.Lease/2 {
		p.unconfirmed = wanted // the leases may be about to expire, so the next call renews them first
		p.q.report("claim jobs", errSlowReply)
		return
	}
	for job := range slices.Chunk(claimed, 3) {
		l := &lease{name: job[0], entry: job[1]}
		if p.stopCtx.Err() != nil {
			p.results = append(p.results, result{lease: l, action: actionRelease})
			continue
		}
		var ctx context.Context
		ctx, l.cancel = context.WithCancelCause(p.workCtx)
		p.running[l.name] = l
		p.startTimer(l, sent)
		go p.q.eng.Contained("queue worker", func() { p.work(ctx, l, job[2]) })()
	}
}

// startTimer arranges for the handler to be canceled when a lease that was requested at the given time expires.
func (p *pool[T]) startTimer(l *lease, requested time.Time) {
	l.timer = p.clock.AfterFunc(p.q.opts.Lease-p.clock.Now().Sub(requested), func() { p.lose(l) })
}

// lose cancels the handler of a lost lease. It may be called from any goroutine.
func (p *pool[T]) lose(l *lease) {
	l.cancel(ErrLeaseLost)
	p.q.report("renew a lease", ErrLeaseLost)
}

// stopTimer stops the lease's timer, and reports whether the lease had not been lost.
func (l *lease) stopTimer() bool {
	held := l.timer != nil && l.timer.Stop()
	l.timer = nil
	return held
}
