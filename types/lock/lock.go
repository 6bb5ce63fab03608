package lock

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/evictable"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
)

// ErrLost means that a lease ended before it was released: its key was deleted or overwritten, or could not be renewed
// in time. Test for it with [errors.Is].
var ErrLost = errors.New("lock: lease lost")

// ErrNested is returned by Wait and Do if their context is that of a valid lease of the same lock, or is derived from
// it. The context would end before the lock became free. Test for it with [errors.Is].
var ErrNested = errors.New("lock: the context already holds the lock, which is not reentrant")

// Options configures a [Lock].
type Options struct {
	// TTL is how long the lock stays held after its holder has crashed or lost its connection. A lease is renewed
	// every third of the TTL. It must be at least 10 milliseconds. The default is 30 seconds.
	TTL time.Duration
	// PollInterval is how often Wait tries again without a notification, which it does not get if the lock expires or
	// another library releases it. It must be at least 1 millisecond. The default is 250 milliseconds.
	PollInterval time.Duration
	// Prefix is prepended to the names of the lock's key, its other keys and its channel, so that an ACL user who is
	// limited to "shop:*" can use it. If Prefix contains "{", that must begin a hash tag. The default is no prefix.
	//
	// Prefix is part of the lock's name. To give the existing lock "shop:report" the prefix "shop:", change its key to
	// "report". Handles with and without the prefix then still exclude each other, but do not take turns.
	Prefix string
}

const (
	defaultTTL  = 30 * time.Second
	minTTL      = 10 * time.Millisecond
	defaultPoll = 250 * time.Millisecond
)

// A Lock is a handle for the lock with one key. It is cheap to create and safe for concurrent use. All handles with the
// same prefix and key refer to the same lock.
type Lock struct {
	store  *store.Store
	eng    *engine.Engine
	remote bool

	names
	ttl, poll time.Duration
}

// New returns a handle for the lock with the given key. It does not access the store. If o is invalid, Try and Wait
// fail with store.ErrOptions.
func New(s *store.Store, key string, o Options) *Lock {
	target := bridge.Target(s)
	l := &Lock{store: s, eng: target.Engine, remote: target.Remote != nil, names: newNames(o.Prefix, key)}
	l.ttl = cmp.Or(o.TTL, defaultTTL)
	l.poll = cmp.Or(o.PollInterval, defaultPoll)
	if l.ttl > minTTL {
		l.ttl = l.ttl.Truncate(time.Millisecond)
	}
	return l
}

// Try acquires the lock if it is free. If it is held, Try returns nil, false and no error. The caller must release the
// lease. ctx limits only the call: the lease continues after ctx is done. Try does not let waiters go first.
//
// After an error the caller does not hold the lock. If the request may have been executed, as with store.ErrNotDurable
// or remote.ErrUnknown, the lock is released in the background, or else expires.
func (l *Lock) Try(ctx context.Context) (lease *Lease, ok bool, err error) {
	if err = l.check(ctx); err == nil {
		lease, err = l.acquireIfFree(ctx, false)
	}
	return lease, lease != nil, l.wrap("acquire", err)
}

// Wait is like [Lock.Try], but if the lock is held, it waits until it acquires the lock, ctx is done or the store
// returns an error.
//
// Waiters in all processes get the lock in order of arrival. If a process does not take its turn, because it has
// crashed or is disconnected, the others proceed after half a second plus two of its poll intervals, and at most five
// seconds. Of the waiters that use the same store value, only the first sends requests. They share one subscription
// with the waiters for all other locks.
//
// If ctx comes from a lease of the same lock, Wait fails with [ErrNested]. A goroutine that is to take the lock after
// that lease must detach its context with [context.WithoutCancel]. If a context type of the program has a Done channel of
// its own, Wait cannot tell, and waits.
func (l *Lock) Wait(ctx context.Context) (lease *Lease, err error) {
	lease, err = l.wait(ctx)
	return lease, l.wrap("acquire", err)
}

func (l *Lock) wait(ctx context.Context) (*Lease, error) {
	if err := l.check(ctx); err != nil {
		return nil, err
	}
	if queueOf(l) == nil {
		lease, err := l.acquireIfFree(ctx, true)
		if lease != nil || err != nil {
			return lease, err
		}
	}
	if l.isHeldBy(ctx) {
		return nil, ErrNested
	}
	return l.waitInQueue(ctx)
}

// Do waits for the lock as [Lock.Wait] does, calls f with the fencing token, and releases the lock, even if f panics.
// f's context is done when ctx is done or the lease ends, and [context.Cause] tells which. The lease is renewed until f
// returns.
//
// Do returns f's error. If the lease ended early, the error also matches [ErrLost] or store.ErrClosed. Any other
// failure to release the lock is only logged, because the work was exclusive and the lock expires.
func (l *Lock) Do(ctx context.Context, f func(ctx context.Context, token int64) error) (err error) {
	if f == nil {
		return fmt.Errorf("%w: the function is nil", store.ErrOptions)
	}
	lease, err := l.Wait(ctx)
	if err != nil {
		return err
	}
	defer func() {
		switch failed := lease.Release(ctx); {
		case !errors.Is(failed, ErrLost) && !errors.Is(failed, store.ErrClosed):
			l.log(cannotRelease, failed)
		case !errors.Is(err, failed): // f may have returned the cause of its context
			err = errors.Join(err, failed)
		}
	}()
	return f(lease.bind(ctx), lease.token)
}

// check returns an error if an attempt to acquire the lock must not start.
func (l *Lock) check(ctx context.Context) error {
	switch {
	case l.ttl < minTTL:
		return fmt.Errorf("%w: TTL is %v, but must be at least %v", store.ErrOptions, l.ttl, minTTL)
	case l.poll < time.Millisecond:
		return fmt.Errorf("%w: PollInterval is %v, but must be at least 1ms", store.ErrOptions, l.poll)
	case hasStrayBrace(l.prefix):
		return fmt.Errorf(`%w: the first "{" in Prefix must begin a hash tag, as in "{shop}:"`, store.ErrOptions)
	}
	return cmp.Or(ctx.Err(), l.eng.CheckBegin(ctx))
}

// acquireIfFree makes one attempt without joining the queue, and returns nil if the lock is held. If yield is true, it
// also returns nil if the lock has waiters.
func (l *Lock) acquireIfFree(ctx context.Context, yield bool) (*Lease, error) {
	lease, _, err := l.acquire(ctx, func(value string) (int64, error) {
		if token, ok, err := l.takeLocally(ctx, value, yield); ok {
			return token, err
		}
		return l.takeByScript(ctx, value, yield)
	})
	return lease, err
}

// acquire makes one attempt by calling take, which returns a reply as turnScript does. If the lock is not acquired,
// acquire returns the delay that the script has requested before the next attempt, or 0. Each attempt has its own
// value, so that a delayed request cannot affect a later lease.
func (l *Lock) acquire(ctx context.Context, take func(value string) (int64, error)) (*Lease, time.Duration, error) {
	value := newValue()
	returned := false
	defer l.abandonUnless(&returned, value)
	lease, delay, err := l.acquireAs(ctx, value, take)
	returned = true
	return lease, delay, err
}

// acquireAs implements acquire with the given value for the key.
func (l *Lock) acquireAs(
	ctx context.Context, value string, take func(value string) (int64, error),
) (*Lease, time.Duration, error) {
	sent := l.eng.Clock().Now()
	token, err := take(value)
	if err != nil && scripterr.MayHaveWritten(l.store, err) {
		l.abandon(value)
	}
	if err != nil || token <= 0 {
		return nil, time.Duration(-token) * time.Millisecond, err
	}
	if l.remote {
		evictable.WarnOfLocks(bridge.Target(l.store), l.key)
	}
	now := l.eng.Clock().Now()
	if now.Sub(sent) > l.ttl/2 { // the call was slow or was retried, so little or none of the lease is left
		sent = now
		if err := l.renew(ctx, value); err != nil {
			l.abandon(value)
			return nil, 0, err
		}
		now = l.eng.Clock().Now()
	}
	return newLease(ctx, l, value, token, sent, now), 0, nil
}

// newValue returns a random value for a lock's key, in the form that protects the key from eviction.
func newValue() string {
	return (protected.LockValuePrefix + rand.Text())[:protected.LockValueSize] // Text may become longer
}

// validity returns how long a lease is valid after the request that set the TTL was sent. The margin is Redlock's: 1%
// for clock drift, and 2 milliseconds for the precision of expiration times.
func (l *Lock) validity() time.Duration { return l.ttl - l.ttl/100 - 2*time.Millisecond }

// renew resets the key's TTL. It returns ErrLost if the key does not have the given value.
func (l *Lock) renew(ctx context.Context, value string) error {
	held, err := scriptrun.Run[int64](ctx, l.store, renewScript, []string{l.key}, value, l.ttl.Milliseconds())
	if err == nil && held == 0 {
		return ErrLost
	}
	return err
}

// release deletes the key, even if ctx is done. It returns ErrLost if the key does not have the given value.
func (l *Lock) release(callerCtx context.Context, value string) error {
	if !l.remote {
		return l.releaseLocally(callerCtx, value)
	}
	ctx := command.WithRetryLimit(context.WithoutCancel(callerCtx), func(elapsed time.Duration) bool {
		return elapsed > time.Second && callerCtx.Err() != nil
	})
	ctx, cancel := context.WithTimeout(ctx, l.ttl) // by then the key has expired
	defer cancel()
	return l.runRelease(ctx, value)
}

// releaseLocally is release for a store in this process, where a transaction may hold the key. If that lasts for more
// than ctxcall.Grace after ctx is done, the release continues in the background.
func (l *Lock) releaseLocally(ctx context.Context, value string) error {
	// The first attempt needs no timer. An attempt has no effect if it gives up.
	err := l.runRelease(ctx, value)
	if err == nil || !errors.Is(err, ctx.Err()) {
		return err
	}

	extended, cancel := ctxcall.WithGrace(ctx)
	defer cancel()
	err = l.runRelease(extended, value)
	if !errors.Is(err, context.Canceled) {
		return err
	}
	go l.eng.Contained("lock release", func() { l.releaseIfHeld(context.WithoutCancel(ctx), value) })()
	return context.Cause(ctx)
}

// runRelease makes one attempt to release the lock.
func (l *Lock) runRelease(ctx context.Context, value string) error {
	if ok, err := l.freeLocally(ctx, value); ok {
		return err
	}
	return l.freeByScript(ctx, value)
}

// freeByScript runs releaseScript, and repeats it once if its outcome is unknown.
func (l *Lock) freeByScript(ctx context.Context, value string) error {
	keys := []string{l.key, l.waiting}
	args := append(make([]any, 0, 2), value)
	if l.prefix != "" {
		args = append(args, l.channel())
	}
	held, err := scriptrun.Run[int64](ctx, l.store, releaseScript, keys, args...)
	switch {
	case err == nil && held == 0:
		return ErrLost
	case errors.Is(err, command.ErrUnknown) && !engine.WantsSync(ctx): // a repetition would not wait for the sync
		if _, err := scriptrun.Run[int64](ctx, l.store, releaseScript, keys, args...); err == nil {
			return nil // even if the key is gone, because the first request may have deleted it
		}
	}
	return err
}

// abandon releases, in the background, a lock that a failed attempt may have acquired.
func (l *Lock) abandon(value string) {
	go l.eng.Contained("lock release", func() {
		err := l.release(context.Background(), value)
		if !errors.Is(err, ErrLost) {
			l.log("lock: cannot undo a failed attempt", err)
		}
	})()
}

// abandonUnless is deferred around user code, such as the context, the clock and the tracer. After a panic in it, the
// lock would otherwise stay held until it expires.
func (l *Lock) abandonUnless(returned *bool, value string) {
	if !*returned {
		l.abandon(value)
	}
}

// releaseIfHeld releases a lock whose key may not have the given value, and logs a failure.
func (l *Lock) releaseIfHeld(ctx context.Context, value string) {
	if err := l.release(ctx, value); !errors.Is(err, ErrLost) {
		l.log(cannotRelease, err)
	}
}

const cannotRelease = "lock: cannot release a lock"

// log reports a failure that no caller receives, unless err is nil or the store is closed. It omits the lock's key,
// which often names a customer or an order.
func (l *Lock) log(message string, err error) {
	if err == nil || l.eng.Closed() {
		return
	}
	args := []any{"error", scripterr.ForLog(err)}
	if l.prefix != "" {
		args = append(args, "prefix", l.prefix)
	}
	l.eng.Log().Emit(message, slog.LevelWarn, message, args...)
}

// wrap adds the operation and the key to err, unless it is nil.
func (l *Lock) wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s lock %q: %w", op, l.key, reword(err))
}

func reword(err error) error { return scripterr.Reword(err, "the lock's key") }
