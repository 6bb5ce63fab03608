package queue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// This file implements a pool's call to the store.

var errSlowReply = errors.New("reside: the store took more than half of Options.Lease to reply")

// A request holds the arguments of exchangeScript, except the lease time and the maximum number of attempts.
type request struct {
	wanted     int      // the number of jobs to claim
	prefix     string   // the unique prefix for the names of new leases
	lostPrefix string   // if leases with this prefix exist, they are renewed and returned instead of new ones
	scan       bool     // whether to consider scheduled jobs and expired leases
	results    []result // the actions to apply first
}

// A response is the result of exchangeScript.
type response struct {
	drained bool          // fewer jobs were ready than wanted
	wait    time.Duration // until the next job is due or the next lease expires; negative if the script did not scan
	dead    []string      // the lease name and the ID of each job that became a dead letter
	lost    []string      // the names of the leases that could not be renewed
	claimed []string      // the lease name and the record of each claimed job
}

// send runs exchangeScript, or its fast path.
func (q *Queue[T]) send(ctx context.Context, r request) (response, error) {
	const fixed = 7
	args := make([]any, fixed, fixed+len(r.results))
	for _, res := range r.results {
		if res.action == actionAck {
			args = append(args, res.name)
		}
	}
	acks := len(args) - fixed
	copy(args, []any{millis(q.opts.Lease), r.wanted, r.prefix, acks, q.opts.MaxAttempts, r.lostPrefix, r.scan})
	for _, res := range r.results {
		if res.action != actionAck {
			args = append(args, res.name, res.action, res.parameter)
		}
	}
	code := exchangeScript
	if acks == len(r.results) && r.lostPrefix == "" && !r.scan {
		code = ackAndClaimScript
	}
	reply, err := code.Run(ctx, q.store, q.keys, args...)
	if err != nil {
		return response{}, err
	}
	wait, _ := strconv.Atoi(reply[1])
	lost, _ := strconv.Atoi(reply[2])
	return response{
		drained: reply[0] == "0", wait: time.Duration(wait) * time.Millisecond,
		dead: strings.Split(reply[3], " ")[1:], lost: reply[4 : 4+lost], claimed: reply[4+lost:],
	}, nil
}

// exchange stores the results, renews the leases if a heartbeat is due, and claims jobs for the free workers, all
// in one call. Times are counted from now, which precedes the call, so that a handler is canceled by the time its
// lease expires in the store.
func (p *pool[T]) exchange(now time.Time) {
	batch := min(len(p.results), maxBatch)
	r := request{wanted: p.free(), scan: !now.Before(p.scanAt), results: p.results[:batch:batch]}
	if p.unconfirmed {
		r.lostPrefix = p.prefix
	} else {
		p.prefix = newID(now)
	}
	p.calls++
	r.prefix = p.prefix + strconv.Itoa(p.calls) + "."
	heartbeat := len(p.running) == 0 || !now.Before(p.renewAt)
	if heartbeat {
		for _, l := range p.running {
			if l.timer != nil {
				r.results = append(r.results, result{lease: l, action: actionRenew})
			}
		}
	}

	ctx := p.callCtx
	if p.idle() {
		ctx = p.idleCtx
	}
	reply, err := p.q.send(ctx, r)
	if err != nil {
		p.unconfirmed = p.unconfirmed || r.wanted > 0 && scripterr.MayHaveWritten(p.q.store, err)
		if p.stopping && p.idle() {
			p.unconfirmed = false // no work would be lost, so the shutdown does not wait; the leases expire
		}
		if ctx.Err() == nil { // an earlier error, or ErrShutdownTimeout, says more than a cancellation
			p.backOff(err)
		}
		return
	}
	p.failures, p.lastErr, p.unconfirmed, p.drained = 0, nil, false, reply.drained
	if reply.wait >= 0 {
		p.scanAt = now.Add(min(reply.wait, pollInterval))
	}
	if slices.ContainsFunc(r.results, func(r result) bool { return r.action == actionRetry }) {
		p.scanAt = time.Time{} // the pool does not depend on a message for its own retries
	}
	p.reportDead(reply.dead, r.results)
	p.results = slices.Delete(p.results, 0, batch)
	if heartbeat {
		p.renewed(now, reply.lost)
	}
	p.startAll(now, reply.claimed)
}

// reportDead reports the jobs that a call with the given results has made dead letters.
func (p *pool[T]) reportDead(dead []string, results []result) {
	for job := range slices.Chunk(dead, 2) {
		lease, id, cause := job[0], job[1], ErrLeaseLost
		if i := slices.IndexFunc(results, func(r result) bool { return r.name == lease && r.err != nil }); i >= 0 {
			cause = results[i].err
		}
		p.q.report("finish a job", fmt.Errorf("%w: ID %s: %w", ErrDead, id, cause), slog.String("dead_letter", id))
	}
}

// backOff reports the error of a call and delays the next call.
func (p *pool[T]) backOff(err error) {
	p.lastErr = err
	p.failures++
	limit := min(p.q.opts.Lease/6, 2*time.Second) // a heartbeat gets several tries
	p.retryAt = p.clock.Now().Add(backoff(p.failures, firstRetryDelay, limit))
	if !errors.Is(err, store.ErrClosed) {
		p.q.report("update jobs", p.q.reword(err))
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
func (p *pool[T]) startAll(sent time.Time, claimed []string) {
	if len(claimed) > 0 && p.stopCtx.Err() == nil && p.clock.Now().Sub(sent) > p.q.opts.Lease/2 {
		p.unconfirmed = true                   // the leases may be about to expire, so the next call renews them first
		if p.clock == (engine.SystemClock{}) { // otherwise a test has probably advanced the clock
			p.q.report("claim jobs", errSlowReply)
		}
		return
	}
	for job := range slices.Chunk(claimed, 2) {
		l := &lease{name: job[0]}
		if p.stopCtx.Err() != nil {
			p.results = append(p.results, result{lease: l, action: actionRelease})
			continue
		}
		var ctx context.Context
		ctx, l.cancel = context.WithCancelCause(p.workCtx)
		p.running[l.name] = l
		p.startTimer(l, sent)
		p.dispatch(func() { p.work(ctx, l, job[1]) })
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
