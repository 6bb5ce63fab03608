package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/engine"
)

// The log message for a lost lease, and its causes without the lock's key.
const leaseLost = "lock: lease lost"

var (
	errKeyLost    = asynclog.Errorf("the key has expired, or was deleted or overwritten")
	errNotRenewed = asynclog.Errorf("the lease was not renewed in time")
)

// A Lease is the right to hold a lock. It renews itself until it is released or lost, or the store is closed. It is
// safe for concurrent use.
type Lease struct {
	lock   *Lock
	value  string
	token  int64
	values context.Context // the context of Try or Wait

	mu       sync.Mutex
	deadline time.Time               // the end of the lease, unless it is renewed
	renewal  clocks.Timer            // starts the next renewal
	expiry   clocks.Timer            // fires at the deadline; nil unless a renewal is in progress or has failed
	renewErr error                   // the error of the last renewal
	cause    error                   // the reason why the lease has ended, or nil
	ctx      *leaseContext           // nil until it is needed
	bound    context.CancelCauseFunc // of the context that bind has returned, or nil
	unhook   func() bool             // undoes watchStore; nil until that is called
	released bool
}

// newLease returns the lease for a key whose TTL was set by a request sent at the given time.
func newLease(ctx context.Context, lock *Lock, value string, token int64, sent, now time.Time) *Lease {
	l := &Lease{lock: lock, value: value, token: token, values: ctx}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.extend(sent, now)
	return l
}

// Context returns a context that is canceled when the lease ends. [context.Cause] then returns an error that matches
// [ErrLost] or store.ErrClosed, or context.Canceled after Release. The context has the values of the context that was
// passed to Try or Wait, but not its deadline or cancellation. [Lock.Do] provides a context that has both.
//
// The context's Err method reads the clock, so it reports an expired lease even if the process has just resumed from a
// pause and its timers have not run yet.
func (l *Lease) Context() context.Context { return l.context() }

func (l *Lease) context() *leaseContext {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx == nil {
		ctx, cancel := context.WithCancelCause(context.WithoutCancel(l.values))
		if l.endIfInvalid() {
			cancel(l.cause)
			l.ctx = &leaseContext{Context: ctx}
		} else {
			l.ctx = &leaseContext{ctx, l, cancel}
			l.watchStore()
		}
	}
	return l.ctx
}

// bind returns a context that is done when ctx is done or the lease ends. It may be called only once.
func (l *Lease) bind(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bound = cancel
	if l.endIfInvalid() {
		cancel(l.cause)
	} else {
		l.watchStore()
	}
	return &leaseContext{Context: ctx, lease: l}
}

// watchStore makes the lease end as soon as the store is closed. The caller must hold l.mu.
func (l *Lease) watchStore() {
	if l.unhook == nil {
		l.unhook = context.AfterFunc(l.lock.eng.Context(), l.validate)
	}
}

// Token returns the fencing token, which is positive and greater than that of every earlier lease of the lock. Tokens
// are not consecutive.
func (l *Lease) Token() int64 { return l.token }

// Release cancels the lease's context, frees the lock and wakes its waiters. It does so even if ctx is done. It waits
// for a remote server for at most the TTL. Once ctx is done or the lease is lost, it retries, or waits for a transaction
// that holds the lock's key, for only one second. If Release fails, the lock expires.
//
// The error matches [ErrLost] if the lease was lost, so the work may not have been exclusive. Release never frees the
// lock of another holder. A second call, or a call on the nil lease of a failed attempt, does nothing and returns nil.
// The exception is a call after store.ErrInTx, which frees the lock if it is made outside the transaction.
func (l *Lease) Release(ctx context.Context) error {
	if l == nil {
		return nil
	}
	returned := false
	defer l.lock.abandonUnless(&returned, l.value)
	err := l.release(ctx)
	returned = true
	return err
}

// beginRelease ends the lease. It reports whether the lease was released before, and whether it had been lost.
func (l *Lease) beginRelease() (again, lost bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	again = l.released
	l.released = true
	if !l.endIfInvalid() {
		l.stop(context.Canceled)
	}
	lost = l.cause != context.Canceled // only Release sets this cause
	return again, lost
}

func (l *Lease) release(ctx context.Context) error {
	again, lost := l.beginRelease()
	if again {
		return nil
	}
	if lost {
		ctx, cancel := context.WithCancel(ctx)
		cancel()                           // limits the retries
		l.lock.releaseIfHeld(ctx, l.value) // a lost lease may still own the key
		return l.cause
	}
	err := l.lock.release(ctx, l.value)
	if errors.Is(err, engine.ErrInTx) { // the error advises to repeat the call outside the transaction
		l.mu.Lock()
		l.released = false
		l.mu.Unlock()
	}

	// A full Redis 8.8 refuses SUBSCRIBE, so each handover between two workers of a queue would take a poll interval.
	if l.lock.remote && overcommit.Enabled(l.values) {
		if q := queueOf(l.lock); q != nil {
			q.notify()
		}
	}
	return l.lock.wrap("release", err)
}

// extend records that a request sent at the given time has set the key's TTL, and schedules the next renewal. The
// caller must hold l.mu.
func (l *Lease) extend(sent, now time.Time) {
	l.deadline = sent.Add(l.lock.validity())
	l.renewErr = nil
	if l.expiry != nil {
		l.expiry.Stop()
		l.expiry = nil
	}
	l.renewAfter(l.lock.ttl/3 - now.Sub(sent))
}

// renewAfter schedules a renewal. The caller must hold l.mu.
func (l *Lease) renewAfter(d time.Duration) {
	l.renewal = l.lock.eng.Clock().AfterFunc(d, l.renew)
}

// renew makes one attempt to renew the lease, and schedules the next. It runs in the timer's goroutine, so a test clock
// does not advance until it has finished.
func (l *Lease) renew() {
	sent, ok := l.beginRenewal()
	if !ok {
		return
	}
	eng := l.lock.eng
	err := eng.Contain("lock renewal", func() error {
		return l.lock.renew(tracing.Background(l.context().Context), l.value)
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.endIfInvalid():
	case err == nil:
		l.extend(sent, eng.Clock().Now())
	case errors.Is(err, ErrLost):
		l.lock.log(leaseLost, errKeyLost)
		l.stop(fmt.Errorf("%w: key %q has expired, or was deleted or overwritten", ErrLost, l.lock.key))
	default:
		l.lock.log("lock: cannot renew a lease", err)
		l.renewErr = reword(err)
		l.renewAfter(l.lock.ttl / 10)
	}
}

// beginRenewal starts the timer that ends the lease if the renewal fails or hangs. It returns the current time, and
// false if the lease has ended.
func (l *Lease) beginRenewal() (now time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.endIfInvalid() {
		return now, false
	}
	clock := l.lock.eng.Clock()
	now = clock.Now()
	if l.expiry == nil {
		l.expiry = clock.AfterFunc(l.deadline.Sub(now), l.validate)
	}
	return now, true
}

// validate ends the lease if its deadline has passed or the store is closed.
func (l *Lease) validate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endIfInvalid()
}

// endIfInvalid is validate for a caller that holds l.mu. It reports whether the lease has ended.
func (l *Lease) endIfInvalid() (ended bool) {
	if l.cause != nil {
		return true
	}
	if err := l.lock.eng.Err(); err != nil {
		l.stop(err)
		return true
	}
	// The monotonic clock stops while the machine is suspended, so the wall clock is checked too.
	if now := l.lock.eng.Clock().Now(); now.Before(l.deadline) && now.Round(0).Before(l.deadline) {
		return false
	}
	l.lock.log(leaseLost, errNotRenewed)
	cause := fmt.Errorf("%w: key %q was not renewed in time", ErrLost, l.lock.key)
	if l.renewErr != nil {
		cause = fmt.Errorf("%w: %w", cause, l.renewErr)
	}
	l.stop(cause)
	return true
}

// stop cancels the context and stops the timers. The caller must hold l.mu, and the lease must not have ended.
func (l *Lease) stop(cause error) {
	l.cause = cause
	if l.ctx != nil {
		l.ctx.cancel(cause)
	}
	if l.unhook != nil {
		l.unhook()
	}
	if l.bound != nil {
		l.bound(cause)
	}
	l.renewal.Stop()
	if l.expiry != nil {
		l.expiry.Stop()
	}
}

// A leaseContext is the context of a lease. Its Err method does not depend on timers.
type leaseContext struct {
	context.Context
	lease  *Lease
	cancel context.CancelCauseFunc
}

func (c *leaseContext) Err() error {
	if c.Context.Err() == nil {
		c.lease.validate()
	}
	return c.Context.Err()
}
