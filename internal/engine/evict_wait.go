package engine

import (
	"cmp"
	"context"
	"time"
)

// This file lets writers wait for memory that leases keep from being evicted.
//
// A waiter does not wait for one particular lease, because the end of any lease, a deletion or a higher limit can let
// it proceed. All of these wake all waiters.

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
	return e.awaitMemory(ctx, nil, 0)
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
	credit := l.tx.memory.credit()
	l.mu.Unlock()

	ctx, cancel := l.waitContext(ctx)
	defer cancel()
	defer l.waiting.Store(false)
	err := l.eng.awaitMemory(ctx, l, credit)
	if err != nil && ctx.Err() != nil {
		return cmp.Or(l.ctx.Err(), err)
	}
	return err
}

// awaitMemory implements AwaitMemory. l is the caller's lease or nil, and credit is the memory that l has freed.
func (e *Engine) awaitMemory(ctx context.Context, l *Lease, credit int64) error {
	isOther := func(h *Lease) bool { return h != l }
	var changed <-chan struct{}
	var slow <-chan time.Time
	for {
		reserved, err := e.evict()
		if !e.exceedsLimit(credit) {
			return nil
		}
		if !reserved {
			return err
		}

		// A change is signaled only after the channel exists, so the state must be checked once more.
		if changed == nil {
			changed = e.memoryChange()
			slow = e.slowWaitTimer()
			continue
		}
		if l != nil && !e.evictor.mayWait(l) {
			return ErrNoMemory
		}

		select {
		case <-changed:
			changed = e.memoryChange()
		case <-slow:
			if h := e.findHolder(isOther); h.lease != nil {
				e.warnOfSlowLease(h.lease, "eviction")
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

// mayWait reports whether l can wait for memory without a deadlock, and marks l as waiting if so. It can if some
// evictable key belongs to a lease that is not waiting. If that lease starts to wait later, it wakes l to check again.
func (v *evictor) mayWait(l *Lease) bool {
	// Under the mutex only one of several deadlocked leases fails. The others then wait for its rollback.
	v.mu.Lock()
	defer v.mu.Unlock()

	e := l.eng
	ok := e.findHolder(func(h *Lease) bool { return h != l && !h.waiting.Load() }).lease != nil
	if wasWaiting := l.waiting.Swap(ok); ok && !wasWaiting {
		e.wakeMemoryWaiters()
	}
	return ok
}

// findHolder returns the hold of a lease that satisfies match and keeps memory from being freed, or the zero hold. It
// considers one lease for each stripe.
func (e *Engine) findHolder(match func(*Lease) bool) (found hold) {
	c := e.config.Load()
	for _, s := range e.all {
		s.inspect(func() {
			if l := cmp.Or(s.wholeHolder(), s.evictionBlocker(c), s.freer()); l != nil && match(l) {
				found = newHold(s, l)
			}
		})
		if found.lease != nil {
			break
		}
	}
	return found
}

// freer returns a lease that has freed memory in s without committing, or nil.
func (s *stripe) freer() *Lease {
	if s.reserved == nil {
		return nil
	}
	return s.reserved.freer
}

// memoryChange returns a channel that the next call of wakeMemoryWaiters closes.
func (e *Engine) memoryChange() <-chan struct{} {
	for {
		if c := e.memoryWaiters.Load(); c != nil {
			return *c
		}
		c := make(chan struct{})
		e.memoryWaiters.CompareAndSwap(nil, &c)
	}
}

// wakeMemoryWaiters makes the callers that wait for memory check again. It costs one atomic load if there are none.
func (e *Engine) wakeMemoryWaiters() {
	if e.memoryWaiters.Load() != nil {
		e.closeMemoryChange()
	}
}

func (e *Engine) closeMemoryChange() {
	if c := e.memoryWaiters.Swap(nil); c != nil {
		close(*c)
	}
}
