package engine

import (
	"context"
	"time"
)

// This file decides the order in which callers get leased stripes.
//
// Each caller has a ticket, which records its age. It takes all the stripes that it needs at once, or waits in their
// queues while it holds nothing. The queues are sorted by ticket, so the oldest waiter is first in all of its queues and
// waits only for the current holders.
//
// A single command is too short to delay a waiter, so it ignores the queues. A caller that may hold its stripes for long
// can overtake a waiter only until that waiter is starving, as with sync.Mutex. Strict order would cost a goroutine
// switch for each contended transaction.
//
// A lease that discovers another key already holds stripes. It avoids deadlock by the wait-die rule: it waits only for
// younger leases, and otherwise restarts with its old ticket. The oldest lease therefore never restarts.

const (
	// starvationThreshold is the time after which a waiter can no longer be overtaken.
	starvationThreshold = time.Millisecond

	// firstPatience is the initial time for which a caller that waits for one stripe stays in the queues of its other
	// stripes. After that it leaves them until the one stripe is free, so that a slow lease does not delay the callers of
	// unrelated stripes. The time doubles with each attempt, so that a series of leases cannot starve the caller.
	firstPatience = 10 * time.Millisecond
)

// A request is a caller's attempt to get stripes that may be leased.
type request struct {
	ticket  uint64
	long    bool // the caller may hold the stripes for long, and must therefore respect the queues
	holding bool // the caller has already leased other stripes

	since  time.Time     // the start of the wait, in real time even if the engine's clock is stopped
	wakeup chan struct{} // signaled when the request may be able to proceed
	places []place       // one for each stripe
}

// A place is the position of a request in the queue of one stripe. It is guarded by that stripe's lock.
type place struct {
	r          *request
	queued     bool
	prev, next *place
}

// requestQueue is a list of requests, oldest first.
type requestQueue struct{ first, last *place }

// newTicket returns a ticket that is younger than all earlier ones.
func (e *Engine) newTicket() uint64 { return e.tickets.Add(1) }

// insert adds p to the queue, unless it is there already.
func (q *requestQueue) insert(p *place) {
	if p.queued {
		return
	}
	p.queued, p.prev, p.next = true, q.last, nil
	if q.last != nil && q.last.r.ticket > p.r.ticket { // a request that returns is usually among the oldest
		for p.next = q.first; p.next.r.ticket < p.r.ticket; {
			p.next = p.next.next
		}
		p.prev = p.next.prev
	}
	if p.next == nil {
		q.last = p
	} else {
		p.next.prev = p
	}
	if p.prev != nil {
		p.prev.next = p
		return
	}
	if q.first != nil && q.first.r.holding {
		q.wakeFirst() // it must not wait behind an older request
	}
	q.first = p
}

// remove deletes p from the queue, if it is there.
func (q *requestQueue) remove(p *place) {
	if !p.queued {
		return
	}
	if p.prev == nil {
		q.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		q.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	p.queued, p.prev, p.next = false, nil, nil
}

// wakeFirst wakes the oldest request. That request wakes the next one when it leaves the queue.
func (q *requestQueue) wakeFirst() {
	if q.first != nil {
		select {
		case q.first.r.wakeup <- struct{}{}:
		default:
		}
	}
}

// precedes reports whether the queue has a request that r must not overtake.
func (q *requestQueue) precedes(r *request) bool {
	if !r.long || q.first == nil || q.first.r.ticket >= r.ticket {
		return false
	}
	return r.places != nil || time.Since(q.first.r.since) >= starvationThreshold
}

// blocks reports whether r has to wait for the stripe, which must be locked.
func (s *stripe) blocks(r *request) bool { return s.lease.Load() != nil || s.requests.precedes(r) }

// blocker returns the index of a stripe in set for which r has to wait, or -1. It prefers a leased stripe.
func (r *request) blocker(set []*stripe) int {
	found := -1
	for i, s := range set {
		if s.lease.Load() != nil {
			return i
		}
		if found < 0 && s.requests.precedes(r) {
			found = i
		}
	}
	return found
}

// mustRestart reports whether waiting for s could deadlock, because r holds other stripes and would wait for an older
// caller.
func (r *request) mustRestart(s *stripe) bool {
	l, first := s.lease.Load(), s.requests.first
	return r.holding && (l != nil && l.ticket < r.ticket || first != nil && first.r.ticket < r.ticket)
}

// wait waits until r can have all stripes in set, which must be in lock order. The stripes are locked before and after
// the call, but not during the wait. The caller must then call leave. The error is that of ctx, or ErrRestart if r must
// not wait.
func (r *request) wait(ctx context.Context, set []*stripe) error {
	if r.blocker(set) < 0 {
		return nil
	}
	if r.places == nil {
		r.since, r.wakeup, r.places = time.Now(), make(chan struct{}, 1), make([]place, len(set))
	}
	for patience := firstPatience; ; patience *= 2 {
		for i, s := range set {
			r.places[i].r = r
			s.requests.insert(&r.places[i])
		}
		blocker, err := r.waitForAll(ctx, set, patience)
		if blocker < 0 || err != nil {
			return err
		}
		r.leaveExcept(set, blocker)
		for set[blocker].blocks(r) && err == nil {
			err = r.sleep(ctx, set, nil)
		}
		if err != nil || r.blocker(set) < 0 {
			return err
		}
	}
}

// waitForAll waits in the queues of all stripes in set. If there are several, it gives up after the time d. It returns
// the index of a stripe that still blocks r, or -1.
func (r *request) waitForAll(ctx context.Context, set []*stripe, d time.Duration) (blocker int, err error) {
	var timeout <-chan time.Time
	if len(set) > 1 {
		t := time.NewTimer(d)
		defer t.Stop()
		timeout = t.C
	}
	for start := time.Now(); err == nil; err = r.sleep(ctx, set, timeout) {
		if blocker = r.blocker(set); blocker < 0 || timeout != nil && time.Since(start) >= d {
			break
		}
		if r.mustRestart(set[blocker]) {
			return blocker, ErrRestart
		}
	}
	return blocker, err
}

// sleep unlocks the stripes in set until r is woken, the timeout fires or ctx is done.
func (r *request) sleep(ctx context.Context, set []*stripe, timeout <-chan time.Time) error {
	unlockStripes(set)
	defer lockStripes(set)
	select {
	case <-r.wakeup:
	case <-timeout:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// leave removes r from the queues of the stripes in set, which must be locked.
func (r *request) leave(set []*stripe) { r.leaveExcept(set, -1) }

func (r *request) leaveExcept(set []*stripe, except int) {
	for i := range r.places {
		if s := set[i]; i != except && r.places[i].queued {
			s.requests.remove(&r.places[i])
			if s.lease.Load() == nil {
				s.requests.wakeFirst()
			}
		}
	}
}

func lockStripes(set []*stripe) {
	for _, s := range set {
		s.lock()
	}
}

func unlockStripes(set []*stripe) {
	for _, s := range set {
		s.unlock()
	}
}
