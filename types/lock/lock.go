package lock

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// ErrLost means that a lease ended before it was released: its key was deleted or overwritten, or could not be renewed
// in time. Test for it with [errors.Is].
var ErrLost = errors.New("lock: lease lost")

// Options configures a [Lock].
type Options struct {
	// TTL is how long the lock stays held after its holder has crashed or lost its connection. A lease is renewed
	// every third of the TTL. It must be at least 10 milliseconds. The default is 30 seconds.
	TTL time.Duration
	// PollInterval is how often Wait tries again without a notification, which it does not get if the lock expires or
	// another library releases it. It must be at least 1 millisecond. The default is 250 milliseconds.
	PollInterval time.Duration
}

const (
	defaultTTL  = 30 * time.Second
	minTTL      = 10 * time.Millisecond
	defaultPoll = 250 * time.Millisecond
)

// A Lock is a handle for the lock with one key. It is cheap to create and safe for concurrent use. All handles with the
// same key refer to the same lock.
type Lock struct {
	store  *store.Store
	eng    *engine.Engine
	remote bool

	key, counter, waiting string
	ttl, poll             time.Duration
}

// New returns a handle for the lock with the given key. It does not access the store. If o is invalid, Try and Wait
// fail with store.ErrOptions.
func New(s *store.Store, key string, o Options) *Lock {
	target := bridge.Target(s)
	l := &Lock{store: s, eng: target.Engine, remote: target.Remote != nil, key: key}
	l.counter, l.waiting = slotKeys(key)
	l.ttl, l.poll = cmp.Or(o.TTL, defaultTTL), cmp.Or(o.PollInterval, defaultPoll)
	if l.ttl > minTTL {
		l.ttl = l.ttl.Truncate(time.Millisecond)
	}
	return l
}

// Try acquires the lock if it is free. If it is held, Try returns nil, false and no error. The caller must release the
// lease. ctx limits only the call: the lease continues after ctx is done.
//
// After an error the caller does not hold the lock. If the request may have been executed, as with remote.ErrUnknown,
// the lock is released in the background, or else expires.
func (l *Lock) Try(ctx context.Context) (lease *Lease, ok bool, err error) {
	if err = l.check(ctx); err == nil {
		lease, err = l.acquire(ctx, false)
	}
	return lease, lease != nil, l.wrap("acquire", err)
}

// Wait is like [Lock.Try], but if the lock is held, it waits until it acquires the lock, ctx is done or the store
// returns an error.
//
// Waiters that use the same store value form a queue. Only the first of them sends requests, and they share one
// subscription with the waiters for all other locks. There is no order between processes, and Try ignores the queue.
func (l *Lock) Wait(ctx context.Context) (lease *Lease, err error) {
	if err = l.check(ctx); err == nil && !hasWaiters(l) {
		lease, err = l.acquire(ctx, false)
	}
	if lease == nil && err == nil {
		lease, err = l.waitInQueue(ctx)
	}
	return lease, l.wrap("acquire", err)
}

// check returns an error if an attempt to acquire the lock must not start.
func (l *Lock) check(ctx context.Context) error {
	switch {
	case l.ttl < minTTL:
		return fmt.Errorf("%w: TTL is %v, but must be at least %v", store.ErrOptions, l.ttl, minTTL)
	case l.poll < time.Millisecond:
		return fmt.Errorf("%w: PollInterval is %v, but must be at least 1ms", store.ErrOptions, l.poll)
	}
	return cmp.Or(ctx.Err(), l.eng.CheckBegin(ctx))
}

// acquire makes one attempt, and returns nil if the lock is held. If waiter is true, it then also asks to be notified
// of the release. Each attempt has its own value, so that a delayed request cannot affect a later lease.
func (l *Lock) acquire(ctx context.Context, waiter bool) (*Lease, error) {
	value, sent := rand.Text(), l.eng.Clock().Now()
	var token int64
	var err error
	if poll := l.poll.Milliseconds(); waiter {
		keys := []string{l.key, l.counter, l.waiting}
		token, err = acquireScript.Run(ctx, l.store, keys, value, l.ttl.Milliseconds(), 3*poll, 20*poll)
	} else {
		token, err = acquireScript.Run(ctx, l.store, []string{l.key, l.counter}, value, l.ttl.Milliseconds())
	}
	if err != nil && scripterr.MayHaveWritten(l.store, err) {
		l.abandon(value)
	}
	if err != nil || token == 0 {
		return nil, err
	}
	now := l.eng.Clock().Now()
	if now.Sub(sent) > l.ttl/2 { // the call was slow or was retried, so little or none of the lease is left
		sent = now
		if err := l.renew(ctx, value); err != nil {
			l.abandon(value)
			return nil, err
		}
		now = l.eng.Clock().Now()
	}
	return newLease(ctx, l, value, token, sent, now), nil
}

// validity returns how long a lease is valid after the request that set the TTL was sent. The margin is Redlock's: 1%
// for clock drift, and 2 milliseconds for the precision of expiration times.
func (l *Lock) validity() time.Duration { return l.ttl - l.ttl/100 - 2*time.Millisecond }

// renew resets the key's TTL. It returns ErrLost if the key does not have the given value.
func (l *Lock) renew(ctx context.Context, value string) error {
	held, err := renewScript.Run(ctx, l.store, []string{l.key}, value, l.ttl.Milliseconds())
	if err == nil && held == 0 {
		return ErrLost
	}
	return err
}

// release deletes the key, even if ctx is done. It returns ErrLost if the key does not have the given value.
func (l *Lock) release(callerCtx context.Context, value string) error {
	ctx := context.WithoutCancel(callerCtx)
	if l.remote {
		ctx = command.WithRetryLimit(ctx, func(elapsed time.Duration) bool {
			return elapsed > time.Second && callerCtx.Err() != nil
		})
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.ttl) // by then the key has expired
		defer cancel()
	}
	keys := []string{l.key, l.waiting}
	held, err := releaseScript.Run(ctx, l.store, keys, value)
	switch {
	case err == nil && held == 0:
		return ErrLost
	case errors.Is(err, command.ErrUnknown):
		if _, err := releaseScript.Run(ctx, l.store, keys, value); err == nil {
			return nil // even if the key is gone, because the first request may have deleted it
		}
	}
	return err
}

// abandon releases, in the background, a lock that a failed attempt may have acquired.
func (l *Lock) abandon(value string) {
	go l.eng.Contained("lock release", func() { _ = l.release(context.Background(), value) })()
}

// wrap adds the operation and the key to err, unless it is nil.
func (l *Lock) wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s lock %q: %w", op, l.key, reword(err))
}

func reword(err error) error { return scripterr.Reword(err, "the lock's key") }
