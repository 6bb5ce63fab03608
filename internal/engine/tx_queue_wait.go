package engine

import (
	"context"
	"math"
	"runtime"
	"slices"
	"time"
)

// This file makes a caller wait for reserved keys. Until its turn comes, it has no timer of its own and locks no
// stripe, so a backlog costs only its memory. Any work that each waiter repeated would fill the queue of the stripe's
// mutex, through which the holder has to pass for each of its commands.
//
// A caller that needs several keys could starve if one of them were always in use. So if its turn has come for one key
// but it cannot have another, it claims all of them for a while. Younger leases respect a claim as they do a waiter.

const (
	// firstPatience is the length of a caller's first claim. A claim ends so that a slow lease does not delay the
	// callers of unrelated keys. The time doubles with each attempt, so that a series of leases cannot starve a caller.
	firstPatience = 10 * time.Millisecond

	// A lease joins a queue after it has yielded maxSpins times or for maxSpinTime. The time matters only if all
	// processors are busy.
	maxSpins    = 16
	maxSpinTime = 10 * time.Millisecond

	// A lease does not yield behind more than minBacklog starving waiters. A shorter queue often ends meanwhile.
	minBacklog = 64
)

// A request is a claimant that waits.
type request struct {
	claimant
	scopes []scope   // the keys that the caller needs
	locks  []*stripe // in lock order; includes the stripes of scopes

	wakeup signal    // sent when the request may be able to proceed
	turn   *place    // where the request sleeps
	holder place     // in the holders of the same queue
	since  time.Time // the start of the wait for the current holder
	warned bool      // the request has logged a slow holder

	claims   []*place
	claimEnd <-chan time.Time
	patience time.Duration // the length of the next claim
}

// spin yields the processor a few times, and reports whether the scopes have become available. Most transactions end in
// less time than it takes to join and leave a queue. The stripes in locks are locked before and after the call. The
// caller must not have reserved any key.
func (a *claimant) spin(locks []*stripe, scopes []scope) bool {
	start := time.Now()
	for i := 0; ; i++ {
		at, blocked := a.blocker(scopes...)
		if !blocked {
			return true
		}
		if i == maxSpins || time.Since(start) >= maxSpinTime || a.isBehindBacklog(at) {
			return false
		}
		unlockStripes(locks)
		runtime.Gosched()
		lockYielding(locks)
	}
}

// isBehindBacklog reports whether c has a long queue that a must not overtake.
func (a *claimant) isBehindBacklog(c scope) bool {
	return c.overlapping(func(x *reservation) bool {
		return x.queue != nil && x.queue.len() > minBacklog && a.mustFollow(x, c)
	}) != nil
}

// mustRestart reports whether waiting could deadlock, because r holds other keys and would wait for an older caller.
func (r *request) mustRestart() bool {
	older := func(l *Lease) bool { return l != nil && l.ticket < r.ticket }
	return r.holding && slices.ContainsFunc(r.scopes, func(c scope) bool {
		return c.overlapping(func(x *reservation) bool {
			if older(x.writer) {
				return true
			}
			if !c.shared && len(x.readers) > 0 && older(x.readers[0]) {
				return true
			}
			return r.mustFollow(x, c)
		}) != nil
	})
}

// wait waits until r can have all of its scopes. The stripes are locked before and after the call, but not during the
// wait. The caller must then call leave. The error is that of ctx, or ErrRestart if r must not wait.
func (r *request) wait(ctx context.Context) error {
	if !r.queued {
		r.queued = true
		r.wakeup = newSignal()
		r.since = time.Now()
		r.patience = firstPatience
	}
	for {
		at, blocked := r.blocker(r.scopes...)
		if !blocked {
			return nil
		}
		if r.mustRestart() {
			return ErrRestart
		}
		if r.turn == nil || !r.turn.isBlocked() {
			r.moveTo(at)
		}
		if err := r.sleep(ctx); err != nil {
			return err
		}
	}
}

// moveTo moves r to the queue of c.
func (r *request) moveTo(c scope) {
	if r.turn != nil && r.claims == nil {
		r.claim()
	}
	next, q := newPlace(r, c)
	if r.long {
		q.leases.add(next)
	} else {
		q.commands.add(next)
	}

	// r leaves last, so that no younger waiter is woken for a key that r still needs.
	r.leaveTurn()
	r.turn = next
}

// claim keeps younger leases from the keys of r, whose turn has come for one of them. The time counts from the release
// of that key, so that the claims of all its waiters together leave it unused for no longer than one of them.
func (r *request) claim() {
	left := r.patience - time.Since(r.turn.key.queue.released)
	r.patience *= 2
	if left <= 0 {
		return
	}
	r.claimEnd = time.After(left)
	for _, c := range r.scopes {
		p, q := newPlace(r, c)
		q.claims.add(p)
		r.claims = append(r.claims, p)
	}
}

// sleep unlocks the stripes until r is woken, its claim ends or ctx is done.
func (r *request) sleep(ctx context.Context) error {
	p := r.turn
	q := p.key.queue
	q.passOn(p) // r may have been woken for a key that it cannot use
	if r.holding && r.holder.in == nil {
		r.holder = place{request: r, shared: p.shared, priority: -int64(r.ticket)}
		q.holders.add(&r.holder)
	}

	e := p.key.stripe.eng
	task := taskOf(ctx, "write")
	if p.shared {
		task = taskOf(ctx, "read")
	}
	var timer *slowTimer
	if !r.warned {
		timer = q.slow.timerFor(e, task, r.since)
	}

	claimEnded := false
	fired := false
	unlockStripes(r.locks)
	select {
	case <-r.wakeup:
	case <-r.claimEnd:
		claimEnded = true
	case <-timer.fired():
		fired = true
	case <-ctx.Done():
	}
	lockStripes(r.locks)

	if claimEnded {
		r.dropClaims()
	}

	// The time counts for each holder, so that a backlog is not blamed on the short transactions that work it off.
	if q.released.After(r.since) {
		r.since = q.released
	}
	slow := fired && timer.restart(r.since)

	// The context decides even if the keys have become free too, so that a call has no effect after its deadline.
	err := ctx.Err()
	if !slow && err == nil {
		return nil
	}
	switch h := r.findHolder(); {
	case h.lease == nil: // r only waits for its turn
	case slow:
		r.warned = true
		e.warnOfSlowLease(h.lease, task)
	default:
		e.warnLater(ctx, h, task)
	}
	return err
}

// findHolder returns the hold of a lease that keeps r waiting, or the zero hold.
func (r *request) findHolder() hold {
	for _, c := range r.scopes {
		if x := c.conflict(r.lease); x != nil {
			return newHold(c.stripe, x.conflict(r.lease, c.shared))
		}
	}
	return hold{}
}

// leave removes r from its queues. The stripes must be locked.
func (r *request) leave() {
	r.dropClaims()
	r.leaveTurn()
}

func (r *request) dropClaims() {
	for _, p := range r.claims {
		p.leave()
	}
	r.claims = nil
	r.claimEnd = nil
}

func (r *request) leaveTurn() {
	r.holder.remove()
	if r.turn != nil {
		r.turn.leave()
		r.turn = nil
	}
}

// await waits until no lease conflicts with any of the scopes. If long is set, it also waits for the starving callers
// in their queues. The stripes in locks must be locked, and include those of the scopes. If ctx is done first, await
// unlocks them and returns ctx's error.
func (e *Engine) await(ctx context.Context, locks []*stripe, scopes []scope, long bool) error {
	a := claimant{ticket: math.MaxUint64, long: long}
	if _, blocked := a.blocker(scopes...); !blocked {
		return nil
	}

	a.ticket = e.newTicket()
	r := &request{claimant: a, scopes: slices.Clone(scopes), locks: slices.Clone(locks)}
	err := r.wait(guardContext(ctx))
	r.leave()
	if err != nil {
		unlockStripes(locks)
	}
	return err
}

// await waits until no lease conflicts with c. It returns ctx's error if ctx is done first, and otherwise locks the
// stripe.
func (c scope) await(ctx context.Context) error {
	c.stripe.lock()
	return c.stripe.eng.await(ctx, []*stripe{c.stripe}, []scope{c}, false)
}
