package limiter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// ErrTokens is returned for a request that can never be allowed, because its number of tokens is negative or exceeds
// the burst. Test for it with [errors.Is].
var ErrTokens = errors.New("number of tokens must be between 0 and the burst")

// A Limit is a rate with a burst.
type Limit struct {
	// Rate is the number of tokens that are refilled every Per. It must be between 1 and 10^12.
	Rate int
	// Per is the period of Rate. It must be at least one millisecond. The default is one second.
	Per time.Duration
	// Burst is the number of tokens that can be taken at once. Refilling them must not take more than 50 years. The
	// default is Rate.
	Burst int
}

// A Result is the decision about one request, and the state of the key's bucket after it.
type Result struct {
	Allowed    bool          // the tokens were taken
	Remaining  int           // the number of whole tokens left
	RetryAfter time.Duration // the time until the same request can be allowed; 0 if it was allowed
	ResetAfter time.Duration // the time until the bucket is full
}

// A Limiter applies one limit to each key separately. It is safe for concurrent use, and holds no state of its own.
type Limiter struct {
	store    *store.Store
	prefix   string
	burst    int
	interval interval
	capacity span // the duration of the burst
}

// New returns a limiter that stores the state of each key under prefix+key. It does not access the store. If limit is
// invalid, the error matches store.ErrOptions.
func New(s *store.Store, prefix string, limit Limit) (*Limiter, error) {
	limit.Per, limit.Burst = cmp.Or(limit.Per, time.Second), cmp.Or(limit.Burst, limit.Rate)
	i, err := newInterval(limit)
	if err != nil {
		return nil, err
	}
	return &Limiter{store: s, prefix: prefix, burst: limit.Burst, interval: i, capacity: i.times(limit.Burst)}, nil
}

// Allow takes one token from key's bucket, if it has one. A denial is not an error.
func (l *Limiter) Allow(ctx context.Context, key string) (Result, error) {
	return l.AllowN(ctx, key, 1)
}

// AllowN takes n tokens from key's bucket, or none if it has fewer. With n = 0 it only reports the bucket's state.
func (l *Limiter) AllowN(ctx context.Context, key string, n int) (Result, error) {
	r, err := l.reserve(ctx, key, n, 0)
	if err != nil {
		return Result{}, l.wrap(err)
	}
	result := Result{Allowed: r.granted, RetryAfter: r.delay, ResetAfter: r.after.debt.minus(span{})}
	if l.capacity.exceeds(r.after.debt) {
		result.Remaining = l.burst - l.interval.count(r.after.debt)
	}
	return result, nil
}

// Wait is WaitN for one token.
func (l *Limiter) Wait(ctx context.Context, key string) error { return l.WaitN(ctx, key, 1) }

// WaitN reserves the next n tokens of key's bucket, and waits until they have been refilled. Waiters in all processes
// therefore proceed in order of arrival, and Allow is denied while any of them waits.
//
// If the wait would last beyond ctx's deadline, WaitN reserves nothing and immediately returns an error that matches
// context.DeadlineExceeded. That check is skipped if store.Options.Clock is set, because deadlines are in real time.
// If ctx is canceled during the wait, the tokens are returned, unless later tokens have been reserved.
func (l *Limiter) WaitN(ctx context.Context, key string, n int) error {
	eng, maxDelay := bridge.Engine(l.store), maxSpan
	if deadline, ok := ctx.Deadline(); ok && eng.Clock() == (engine.SystemClock{}) {
		maxDelay = min(max(deadline.Sub(eng.Clock().Now()), 0), maxSpan)
	}
	r, err := l.reserve(ctx, key, n, maxDelay)
	switch {
	case err != nil:
		return l.wrap(err)
	case !r.granted:
		return l.wrap(fmt.Errorf("the tokens are not available for %v: %w", r.delay, context.DeadlineExceeded))
	case r.delay == 0:
		return nil
	}
	due := make(chan struct{})
	defer eng.Clock().AfterFunc(r.delay, func() { close(due) }).Stop()
	select {
	case <-due:
		return nil
	case <-eng.Done():
		return l.wrap(store.ErrClosed)
	case <-ctx.Done():
		l.refund(ctx, key, r)
		return l.wrap(ctx.Err())
	}
}

// A reservation is the outcome of a request.
type reservation struct {
	granted       bool
	delay         time.Duration // the time until the tokens are available
	before, after state
}

// reserve takes n tokens if they are available within maxDelay.
func (l *Limiter) reserve(ctx context.Context, key string, n int, maxDelay time.Duration) (reservation, error) {
	if n < 0 || n > l.burst {
		return reservation{}, fmt.Errorf("%w: requested %d, and the burst is %d", ErrTokens, n, l.burst)
	}
	cost, slack := l.interval.times(n), l.interval.times(l.burst-n)
	maxDebt := span{slack.micros + maxDelay.Microseconds(), slack.frac}
	var r reservation
	var err error
	if r.after, r.granted, err = l.take(ctx, l.prefix+key, request{cost, maxDebt, int64(l.interval.denom)}); err != nil {
		return reservation{}, err
	}
	if r.after.debt.micros < 0 || r.after.debt.frac < 0 {
		return reservation{}, types.ErrDecode
	}
	if r.before = r.after; r.granted {
		r.before.debt = l.interval.subtract(r.after.debt, cost)
	}
	r.delay = r.before.debt.minus(slack)
	return r, nil
}

// refundTimeout is the longest time for which a canceled WaitN tries to return its tokens.
const refundTimeout = time.Second

// refund undoes r if it is the key's latest reservation. Undoing an earlier one would let a new caller proceed at the
// same time as a later waiter. A failure only wastes the tokens, so it is ignored.
func (l *Limiter) refund(ctx context.Context, key string, r reservation) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), refundTimeout)
	defer cancel()
	_, _ = refundScript.Run(ctx, l.store, []string{l.prefix + key}, r.after.encode(), r.before.encode())
}

// wrap adds the limiter's prefix to err. It omits the key, which may be a secret such as an API key.
func (l *Limiter) wrap(err error) error {
	return fmt.Errorf("limiter %q: %w", l.prefix, scripterr.Reword(err, "the key"))
}
