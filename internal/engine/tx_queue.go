package engine

import (
	"context"
	"math"
	"runtime"
	"slices"
	"time"
)

// This file decides the order in which callers get reserved keys.
//
// Each caller has a ticket, which records its age. It takes all the keys that it needs at once, or waits in their
// queues while it holds nothing. The queues are sorted by ticket, so the oldest waiter is first in all of its queues
// and waits only for the current holders.
//
// A single command or a short script is too short to delay a waiter, so it ignores the queues. A caller that may hold
// its keys for long can overtake a waiter only until that waiter is starving, much as with sync.Mutex. Strict order
// would cost a goroutine switch for each contended transaction. Readers do not conflict, so a reader never waits behind
// another one.
//
// When a holder or a waiter leaves, the oldest waiter that no longer has to wait for that key is woken. It passes the
// wakeup on in every case: when it leaves the queue, and also if it must sleep again. Waking one at a time keeps the
// order, and does not wake a thousand waiters for a key that only one of them can have.
//
// A command that has had to wait for a holder must not also wait for the leases in the queue. So when a holder leaves,
// the commands are woken first; see tx_queue_favor.go.
//
// A lease that discovers another key already holds keys. It avoids deadlock by the wait-die rule: it waits only for
// younger leases, and otherwise restarts with its old ticket. The oldest lease can therefore always wait.

const (
	// starvationThreshold is the time for which the first waiter of a queue can be overtaken. Counting from its arrival
	// instead would keep a long queue of short transactions in strict order forever, at a third of the throughput.
	starvationThreshold = time.Millisecond

	// If a queue has not moved for slowHolder, none of its waiters can be overtaken any more.
	slowHolder = 5 * time.Millisecond

	// firstPatience is the initial time for which a caller that waits for one key stays in the queues of its other
	// keys. After that it leaves them until the one key is free, so that a slow lease does not delay the callers of
	// unrelated keys. The time doubles with each attempt, so that a series of leases cannot starve the caller.
	firstPatience = 10 * time.Millisecond

	// A lease joins the queues after it has yielded maxSpins times or for maxSpinTime. The time matters only if all
	// processors are busy.
	maxSpins    = 16
	maxSpinTime = 10 * time.Millisecond
)

// A claimant identifies a caller that needs keys which may be reserved.
type claimant struct {
	lease   *Lease // nil unless the caller will reserve the keys
	ticket  uint64
	long    bool // the caller may hold the keys for long, and must therefore respect the queues
	queued  bool // the caller has had to wait, and no longer overtakes
	holding bool // the caller waits while its lease has other keys
}

// A request is a claimant that waits.
type request struct {
	claimant
	scopes []scope   // the keys that the caller needs
	locks  []*stripe // in lock order; includes the stripes of scopes

	wakeup chan struct{} // signaled when the request may be able to proceed
	places []place
	slow   <-chan time.Time // fires when it is time to log a warning
}

// A place is the position of a request in the queue of one reservation.
type place struct {
	request    *request
	in         *reservation
	prev, next *place
	shared     bool // the request only reads these keys
	awake      bool // the request is running or has been woken, and will pass the wakeup on
}

// isBlocked reports whether the request of p has to wait for the keys of this queue.
func (p *place) isBlocked() bool {
	_, blocked := p.request.blocker(p.in.scope(p.shared))
	return blocked
}

// wake wakes the request of p.
func (p *place) wake() {
	p.awake = true
	select {
	case p.request.wakeup <- struct{}{}:
	default:
	}
}

// requestQueue is a list of requests, oldest first.
type requestQueue struct {
	first, last *place
	moved       time.Time // when first became the first, in real time even if the engine's clock is stopped
	starving    uint64    // requests up to this ticket have waited for a slow holder
	short       int       // the number of requests that ignore the order of the queue
	holding     int       // the number of requests that hold other keys
	favor       favor
}

// count adds delta to the counts that include r.
func (q *requestQueue) count(r *request, delta int) {
	if !r.long {
		q.short += delta
	}
	if r.holding {
		q.holding += delta
	}
}

// newTicket returns a ticket that is younger than all earlier ones.
func (e *Engine) newTicket() uint64 { return e.tickets.Add(1) }

func (q *requestQueue) insert(p *place, now time.Time) {
	q.count(p.request, 1)
	p.prev = q.last
	p.next = nil
	if q.last != nil && q.last.request.ticket > p.request.ticket { // a request that returns is usually among the oldest
		p.next = q.first
		for p.next.request.ticket < p.request.ticket {
			p.next = p.next.next
		}
		p.prev = p.next.prev
	}

	if p.next == nil {
		q.last = p
	} else {
		p.next.prev = p
	}
	if p.prev == nil {
		if q.first == nil {
			q.moved = now
		}
		q.first = p
	} else {
		p.prev.next = p
	}
}

func (q *requestQueue) remove(p *place) {
	q.count(p.request, -1)
	if q.favor.current == p {
		q.favorFrom(p.next)
	}
	if p.prev == nil {
		q.first = p.next
		if q.first != nil {
			q.advance()
		}
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		q.last = p.prev
	} else {
		p.next.prev = p.prev
	}
}

// advance records that the first request has left, and that others remain.
func (q *requestQueue) advance() {
	now := time.Now()
	if now.Sub(q.moved) >= slowHolder {
		q.starving = q.last.request.ticket
	}
	q.moved = now
}

// eachQueue calls f with the queue of each reservation that has a key in common with x.
func (x *reservation) eachQueue(f func(*requestQueue)) {
	x.scope(false).overlapping(func(y *reservation) bool {
		f(&y.queue)
		return false
	})
}

// wakeFrom wakes the first request from p on that need not wait for the keys of q. It ignores the request except.
func (q *requestQueue) wakeFrom(p *place, except *request) {
	if q.favor.current != nil { // it passes the wakeup on
		return
	}
	for ; p != nil; p = p.next {
		switch {
		case p.request == except:
		case p.awake:
			return
		case !p.isBlocked():
			p.wake()
			return
		case !p.shared && q.short == 0: // all others must follow this writer
			return
		}
	}
}

// wakeHolders is called when x has a new holder or waiter. No request can proceed because of that, but those that hold
// other keys must check whether they may still wait.
func (x *reservation) wakeHolders() {
	x.eachQueue(func(q *requestQueue) {
		left := q.holding
		for p := q.first; left > 0; p = p.next {
			if p.request.holding {
				p.wake()
				left--
			}
		}
	})
}

// mustFollow reports whether the queue of x has a request that a, which needs c, must not overtake.
func (a *claimant) mustFollow(x *reservation, c scope) bool {
	q := &x.queue

	// A lease that holds keys would have to restart for a favored command. And a wakeup is passed on only within a queue.
	if q.favor.current != nil && a.queued && !a.holding && x.whole == c.whole {
		return true
	}
	for p := q.first; p != nil && p.request.ticket < a.ticket; p = p.next {
		if !c.shared || !p.shared {
			return a.queued || p.request.ticket <= q.starving || time.Since(q.moved) >= starvationThreshold
		}
	}
	return false
}

// blocker reports whether a has to wait for any of the scopes, and returns the smallest scope that shows it. It prefers
// one that is held to one that only has a queue.
func (a *claimant) blocker(scopes ...scope) (at scope, blocked bool) {
	for _, c := range scopes {
		if c.stripe.reserved == nil {
			continue
		}
		x := c.conflict(a.lease)
		held := x != nil
		if !held && !blocked && a.long {
			x = c.overlapping(func(x *reservation) bool { return a.mustFollow(x, c) })
		}
		if x == nil {
			continue
		}

		at = c
		blocked = true
		if !x.whole {
			at.hash = x.hash
			at.whole = false
		}
		if held {
			break
		}
	}
	return at, blocked
}

// spin yields the processor a few times, and reports whether the scopes have become available. Most transactions end in
// less time than it takes to join and leave their queues. The stripes in locks are locked before and after the call.
// The caller must not have reserved any key.
func (a *claimant) spin(locks []*stripe, scopes []scope) bool {
	start := time.Now()
	for i := 0; i < maxSpins && time.Since(start) < maxSpinTime; i++ {
		unlockStripes(locks)
		runtime.Gosched()
		lockYielding(locks)
		if _, blocked := a.blocker(scopes...); !blocked {
			return true
		}
	}
	return false
}

// mustRestart reports whether waiting for the scopes could deadlock, because r holds other keys and would wait for an
// older caller.
func (r *request) mustRestart(scopes []scope) bool {
	older := func(l *Lease) bool { return l != nil && l.ticket < r.ticket }
	return r.holding && slices.ContainsFunc(scopes, func(c scope) bool {
		return c.overlapping(func(x *reservation) bool {
			if older(x.writer) {
				return true
			}
			if !c.shared && slices.ContainsFunc(x.readers, older) {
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
		r.wakeup = make(chan struct{}, 1)
		r.slow = r.locks[0].eng.slowWaitTimer()
	}
	if len(r.scopes) == 1 && !r.scopes[0].whole {
		_, _, err := r.waitFor(ctx, r.scopes, 0)
		return err
	}

	for patience := firstPatience; ; patience *= 2 {
		at, blocked, err := r.waitFor(ctx, r.scopes, patience)
		if !blocked || err != nil {
			return err
		}
		if _, _, err := r.waitFor(ctx, []scope{at}, 0); err != nil {
			return err
		}
	}
}

// waitFor moves r to the queues of the scopes, and waits until none of them blocks r, or until the timeout d unless
// that is 0. It returns the results of blocker.
func (r *request) waitFor(ctx context.Context, scopes []scope, d time.Duration) (at scope, blocked bool, err error) {
	var timeout <-chan time.Time
	slept := false
	late := false
	for err == nil {
		at, blocked = r.blocker(scopes...)
		if !blocked || late {
			break
		}
		if r.mustRestart(scopes) {
			return at, true, ErrRestart
		}

		if !slept {
			r.moveTo(scopes)
			if d != 0 {
				t := time.NewTimer(d)
				defer t.Stop()
				timeout = t.C
			}
		}
		late, err = r.sleep(ctx, timeout)
		slept = true
	}
	return at, blocked, err
}

// sleep unlocks the stripes until r is woken, the timeout fires or ctx is done.
func (r *request) sleep(ctx context.Context, timeout <-chan time.Time) (late bool, err error) {
	// r may have been woken for keys that it cannot use. A later waiter may be able to.
	for i := range r.places {
		p := &r.places[i]
		if !p.awake {
			continue
		}
		p.awake = false
		q := &p.in.queue
		next := p.next
		if q.favor.current == p {
			q.favorFrom(next)
			next = q.first // the older requests have not had their turn
		}
		q.wakeFrom(next, r)
	}

	slow := false
	unlockStripes(r.locks)
	select {
	case <-r.wakeup:
	case <-timeout:
		late = true
	case <-r.slow:
		slow = true
	case <-ctx.Done():
	}
	lockStripes(r.locks)

	for i := range r.places {
		r.places[i].awake = true
	}

	// The context decides even if the keys have become free too, so that a call has no effect after its deadline.
	err = ctx.Err()
	if slow || err != nil {
		r.warn(ctx, slow)
	}
	return late, err
}

// warn logs the lease that keeps r waiting: at once if r has waited for slowWait, and otherwise if the lease lasts.
func (r *request) warn(ctx context.Context, slow bool) {
	e := r.locks[0].eng
	for _, c := range r.scopes {
		x := c.conflict(r.lease)
		if x == nil {
			continue
		}

		holder := x.conflict(r.lease, c.shared)
		task := "write"
		if c.shared {
			task = "read"
		}
		if slow {
			e.warnOfSlowLease(holder, taskOf(ctx, task))
		} else {
			e.warnLater(ctx, newHold(c.stripe, holder), task)
		}
		return
	}

	// r only waits for its turn, but may meet a slow holder later.
	r.slow = e.slowWaitTimer()
}

// moveTo adds r to the queues of the scopes, and removes it from its previous queues.
func (r *request) moveTo(scopes []scope) {
	places := make([]place, len(scopes))
	now := time.Now()
	for i, c := range scopes {
		x := c.reservation()
		x.wakeHolders()
		places[i] = place{request: r, in: x, shared: c.shared, awake: true}
		x.queue.insert(&places[i], now)
		x.stripe.reserved.waiting++
	}

	// r leaves last, so that no younger waiter is woken for a key that r still needs.
	r.leave()
	r.places = places
}

// leave removes r from its queues. The stripes must be locked.
func (r *request) leave() {
	for i := range r.places {
		p := &r.places[i]
		p.in.queue.remove(p)
		p.in.stripe.reserved.waiting--
		p.in.vacated()
	}
	r.places = nil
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
	err := r.wait(ctx)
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

func lockStripes(set []*stripe) {
	for _, s := range set {
		s.lock()
	}
}

// lockYielding is like lockStripes for a lease that has no keys yet. It yields the processor a few times before it
// parks. Many parked goroutines put a sync.Mutex into starvation mode, in which the leases that hold keys must park as
// well.
func lockYielding(set []*stripe) {
	const maxYields = 4
	for range maxYields {
		n := 0
		for n < len(set) && set[n].spinLock(false) {
			n++
		}
		if n == len(set) {
			return
		}
		unlockStripes(set[:n])
		runtime.Gosched()
	}
	lockStripes(set)
}

func unlockStripes(set []*stripe) {
	for _, s := range set {
		s.unlock()
	}
}
