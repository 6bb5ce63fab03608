package engine

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// This file lets writers wait for memory that leases keep from being evicted.
//
// A waiter does not wait for one particular lease, because the end of any lease, a deletion or a higher limit can let
// it proceed. Each of these wakes at most two waiters, which pass the wakeup on when they leave: the one that needs the
// least free memory, and the lease that must fail if all holders of memory wait for each other.

// A memoryQueue has the callers that wait for memory.
type memoryQueue struct {
	mu      sync.Mutex
	all     waitHeap // of *memoryWaiter, by the memory that they have freed, most first, and then oldest first
	victims waitHeap // the leases, by the memory that they have added, most first, and then youngest first
	slow    slowTimers
}

// A memoryWaiter is a caller in a memoryQueue.
type memoryWaiter struct {
	lease  *Lease      // or nil
	memory leaseMemory // of lease
	wakeup signal

	turn, victim heapItem
}

// AwaitMemory evicts keys until the entries fit in MaxMemory, and returns ErrNoMemory if nothing more can be
// evicted. The caller must not hold a transaction or a lease.
//
// A key cannot be evicted while it is reserved by a lease, such as a transaction that is running user code. The
// store may exceed MaxMemory by a small allowance on account of such keys. Once that allowance is used up,
// AwaitMemory waits, whereas Evict would return. It fails if ctx is done or the engine is closed first.
func (e *Engine) AwaitMemory(ctx context.Context) error {
	if reserved, err := e.evict(); !reserved {
		return err
	}
	return e.awaitMemory(ctx, nil, leaseMemory{})
}

// AwaitMemory is like [Engine.AwaitMemory] for the next write of the lease, which must not be entered. The lease may
// use the memory that its earlier writes have freed.
//
// The lease keeps its keys meanwhile, so it waits only while another lease can still end by itself. Otherwise
// AwaitMemory returns ErrNoMemory.
func (l *Lease) AwaitMemory(ctx context.Context) error {
	l.mu.Lock()
	if !l.running() {
		return l.stopped()
	}
	memory := l.tx.memory
	l.mu.Unlock()

	ctx, cancel := mergeContexts(ctx, l.ctx.Context)
	defer cancel()
	err := l.eng.awaitMemory(ctx, l, memory)
	if err != nil && ctx.Err() != nil {
		return cmp.Or(l.ctx.Err(), err)
	}
	return err
}

// deadlockChecks is the number of times in a row that a lease must find a deadlock before it fails. Eviction and the
// search for a running holder are not atomic, so a holder that ends between them looks like a deadlock.
const deadlockChecks = 16

// awaitMemory implements AwaitMemory. l is the caller's lease or nil, and memory is the growth under l.
func (e *Engine) awaitMemory(ctx context.Context, l *Lease, memory leaseMemory) error {
	if done, err := e.evictFor(memory); done {
		return err
	}

	// The loop begins with another check, because a change before the caller has joined the queue wakes no waiter.
	w := &memoryWaiter{lease: l, memory: memory, wakeup: newSignal()}
	since := time.Now()
	timer := e.joinMemoryQueue(w, since)
	defer e.leaveMemoryQueue(w)

	isOther := func(h *Lease) bool { return h != l }
	for {
		if done, err := e.checkMemory(w); done {
			return err
		}

		select {
		case <-w.wakeup:
		case <-timer.fired():
			if slow := timer.restart(since); !slow {
				break
			}
			if h := e.findHolder(isOther); h.lease != nil {
				e.warnOfSlowLease(h.lease, "eviction")
				timer = nil
			}
		case <-ctx.Done():
			if h := e.findHolder(isOther); h.lease != nil {
				e.warnLater(ctx, h, "eviction")
			}
		case <-e.Done():
		}
		if err := cmp.Or(ctx.Err(), e.Err()); err != nil {
			return err
		}
	}
}

// evictFor evicts keys for a caller with the given growth. It reports false if the caller has to wait for a lease.
func (e *Engine) evictFor(memory leaseMemory) (done bool, err error) {
	reserved, err := e.evict()
	if !e.exceedsLimit(memory.credit()) {
		return true, nil
	}
	return !reserved, err
}

// checkMemory is like evictFor for a waiter. It also returns ErrNoMemory if w must fail to resolve a deadlock, in which
// every lease that keeps memory from being freed is waiting. A lease that starts to wait wakes the victim to check.
func (e *Engine) checkMemory(w *memoryWaiter) (done bool, err error) {
	isRunning := func(h *Lease) bool { return !h.waiting.Load() }
	for range deadlockChecks {
		if done, err := e.evictFor(w.memory); done {
			return true, err
		}
		if !e.memoryQueue.isVictim(w) || e.findHolder(isRunning).lease != nil {
			return false, nil
		}
	}
	return true, ErrNoMemory
}

func (q *memoryQueue) isVictim(w *memoryWaiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return firstIn[memoryWaiter](q.victims) == w
}

// joinMemoryQueue adds w to the queue, and returns the timer for its warning.
func (e *Engine) joinMemoryQueue(w *memoryWaiter, now time.Time) *slowTimer {
	q := &e.memoryQueue
	q.mu.Lock()
	defer q.mu.Unlock()
	e.memoryWaiters.Add(1)

	ticket := e.newTicket()
	w.turn = heapItem{value: w, priority: -w.memory.credit(), ticket: ticket}
	q.all.add(&w.turn)
	if w.lease != nil {
		w.lease.waiting.Store(true)
		w.victim = heapItem{value: w, priority: -w.memory.growth, ticket: ^ticket}
		q.victims.add(&w.victim)
		if victim := firstIn[memoryWaiter](q.victims); victim != w {
			victim.wakeup.send()
		}
	}
	return q.slow.timerFor(e, "eviction", now)
}

// leaveMemoryQueue removes w from the queue, and passes on any wakeup that it has received.
func (e *Engine) leaveMemoryQueue(w *memoryWaiter) {
	q := &e.memoryQueue
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.lease != nil {
		w.lease.waiting.Store(false)
	}
	wasFirst := firstIn[memoryWaiter](q.all) == w || firstIn[memoryWaiter](q.victims) == w
	w.turn.remove()
	w.victim.remove()

	if left := e.memoryWaiters.Add(-1); left == 0 {
		q.all = nil
		q.victims = nil
		q.slow = nil
	} else if wasFirst {
		q.wakeFirst()
	}
}

// wakeMemoryWaiters makes the callers that wait for memory check again. It costs one atomic load if there are none.
func (e *Engine) wakeMemoryWaiters() {
	if e.memoryWaiters.Load() != 0 {
		e.memoryQueue.wake()
	}
}

func (q *memoryQueue) wake() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.wakeFirst()
}

// wakeFirst wakes the first waiter in each order. q.mu must be held.
func (q *memoryQueue) wakeFirst() {
	for _, w := range [...]*memoryWaiter{firstIn[memoryWaiter](q.all), firstIn[memoryWaiter](q.victims)} {
		if w != nil {
			w.wakeup.send()
		}
	}
}

// findHolder returns the hold of a lease that satisfies match and keeps memory from being freed, or the zero hold.
func (e *Engine) findHolder(match func(*Lease) bool) (found hold) {
	c := e.config.Load()
	for _, s := range e.all {
		s.inspect(func() {
			if l := s.findHolder(c, match); l != nil {
				found = newHold(s, l)
			}
		})
		if found.lease != nil {
			break
		}
	}
	return found
}

// findHolder is like [Engine.findHolder] for the locked stripe s. It returns nil if there is no such lease.
func (s *stripe) findHolder(c *Config, match func(*Lease) bool) (found *Lease) {
	if s.reserved == nil {
		return nil
	}
	for _, l := range [...]*Lease{s.wholeHolder(), s.freer(), s.evictionBlocker(c)} {
		if l != nil && match(l) {
			return l
		}
	}
	if s.candidates(c) == 0 {
		return nil
	}

	// Eviction is not blocked by a stripe that has an unreserved key, so the search ends at the first one.
	s.allCandidates(c, func(sp *space, ent *Entry) (more bool) {
		l := s.reserved.find(sp.keyOf(ent).Hash).conflict(nil, false)
		if l != nil && match(l) {
			found = l
		}
		return l != nil && found == nil
	})
	return found
}

// freer returns a lease that has freed memory in s without committing, or nil.
func (s *stripe) freer() *Lease {
	if s.reserved == nil {
		return nil
	}
	return s.reserved.freer
}
