package limiter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// firstRecheck is the time after which a waiter looks for an earlier turn again. It doubles each time, so that many
// waiters cause little load.
const firstRecheck = time.Second

// Wait is WaitN for one token.
func (l *Limiter) Wait(ctx context.Context, key string) error { return l.WaitN(ctx, key, 1) }

// WaitN reserves the next n tokens of key's buckets, and waits until they have been refilled. Waiters in all processes
// therefore proceed in order of arrival, and Allow is denied while any of them waits.
//
// If the wait would last beyond ctx's deadline, WaitN reserves nothing and immediately returns an error that matches
// context.DeadlineExceeded. That check is skipped if store.Options.Clock is set, because deadlines are in real time.
//
// If ctx is canceled during the wait, the tokens are returned, which can delay the call by a second. A new waiter takes
// such tokens at once. Other waiters look for them after 1, 3, 7 seconds and so on, so the order can change.
func (l *Limiter) WaitN(ctx context.Context, key string, n int) error {
	w := waiter{l, bridge.Engine(l.store), key, n, maxSpan}
	if deadline, ok := ctx.Deadline(); ok && w.eng.Clock() == (clocks.System{}) {
		w.maxDelay = min(max(timeUntil(deadline), 0), maxSpan)
	}
	r, err := w.request(ctx, nil)
	if err == nil && r.delay > 0 {
		err = w.await(ctx, r)
	}
	if err != nil {
		return l.wrap(err)
	}
	return nil
}

// timeUntil returns the real time that is left until a context's deadline.
func timeUntil(deadline time.Time) time.Duration { return deadline.Sub(clocks.System{}.Now()) }

// A waiter holds the arguments of a call of WaitN.
type waiter struct {
	*Limiter
	eng      *engine.Engine
	key      string
	tokens   int
	maxDelay time.Duration
}

// await waits until the tokens of r, or earlier ones, are available.
func (w waiter) await(ctx context.Context, r reservation) error {
	if !r.granted {
		earlier, ok := w.findEarlier(ctx, r)
		if !ok {
			return fmt.Errorf("the tokens are not available for %v: %w", r.delay, context.DeadlineExceeded)
		}
		r = earlier
	}
	for r.delay > 0 {
		earlier, err := w.sleep(ctx, r)
		if err != nil || !earlier.granted {
			return err
		}
		go w.eng.Contained("limiter refund", w.canceler(ctx, r))()
		r = earlier
	}
	return nil
}

// sleep waits until the tokens of r are available. If it can reserve earlier ones first, it returns their reservation.
func (w waiter) sleep(ctx context.Context, r reservation) (reservation, error) {
	due, fire := context.WithCancel(ctx)
	defer fire()
	defer w.eng.Clock().AfterFunc(r.delay, fire).Stop()
	for pause := firstRecheck; due.Err() == nil; pause = min(2*pause, maxSpan) {
		recheck, wake := context.WithCancel(due)
		timer := w.eng.Clock().AfterFunc(pause, wake)
		earlier, ok := w.findEarlier(due, r)
		if !ok {
			select {
			case <-recheck.Done():
			case <-w.eng.Done():
			}
		}
		timer.Stop()
		wake()
		if ok {
			return earlier, nil
		}
		if w.eng.Closed() {
			return reservation{}, store.ErrClosed
		}
	}
	if ctx.Err() != nil {
		w.cancel(ctx, r)
	}
	return reservation{}, ctx.Err()
}

// findEarlier tries to reserve tokens that are available before those of r. It does not cancel r.
func (w waiter) findEarlier(ctx context.Context, r reservation) (earlier reservation, ok bool) {
	if w.tokens == 0 || !w.followsWaiter(r) {
		return reservation{}, false
	}
	earlier, err := w.request(ctx, &r)
	if err != nil && ctx.Err() == nil && !w.eng.Closed() {
		w.log("limiter: cannot look for the tokens of canceled waiters", err)
	}
	return earlier, err == nil && earlier.granted
}

// request calls reserve, or claim if the waiter has a current reservation. After an error it holds no new tokens.
//
// If ctx is done first, a request to a server continues in the background, and its tokens are then returned. Otherwise
// they could not be identified, and would keep the key blocked until their turn.
func (w waiter) request(ctx context.Context, current *reservation) (reservation, error) {
	if bridge.Target(w.store).Remote == nil || ctx.Done() == nil || ctx.Err() != nil {
		return w.send(ctx, current)
	}
	var r reservation
	detached := command.WithRetryLimit(context.WithoutCancel(ctx), func(time.Duration) bool { return ctx.Err() != nil })
	call := ctxcall.Go(func() (err error) {
		r, err = w.send(detached, current)
		return err
	})
	select {
	case <-call.Done():
		if err := call.Err(); err == nil || ctx.Err() == nil {
			return r, err
		}
		return reservation{}, fmt.Errorf("%w: %w", ctx.Err(), call.Err())
	case <-ctx.Done():
		go w.eng.Contained("limiter refund", func() {
			<-call.Done()
			if call.Err() == nil && r.granted {
				w.canceler(ctx, r)()
			}
		})()
		return reservation{}, ctx.Err()
	}
}

// send is the part of request that calls the store.
func (w waiter) send(ctx context.Context, current *reservation) (r reservation, err error) {
	if current != nil {
		r, err = w.claim(ctx, *current)
	} else {
		err = w.reserve(ctx, &r, w.key, w.tokens, w.maxDelay)
	}
	if err != nil && r.granted {
		w.cancel(ctx, r)
	}
	return r, err
}

// cancel returns the tokens of r. If that takes more than ctxcall.Grace after ctx is done, it continues in the
// background.
func (w waiter) cancel(ctx context.Context, r reservation) {
	refund := w.canceler(ctx, r)
	_ = ctxcall.Do(ctx, func() error {
		refund()
		return nil
	})
}

// canceler returns a function that returns the tokens of r, even if ctx is done. A failure only wastes the tokens.
func (w waiter) canceler(ctx context.Context, r reservation) func() {
	return func() {
		if err := w.refund(context.WithoutCancel(ctx), w.key, r); err != nil && !errors.Is(err, store.ErrClosed) {
			w.log("limiter: cannot return the tokens of a canceled waiter", err)
		}
	}
}
