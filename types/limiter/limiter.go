package limiter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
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

// A Limiter applies one limit to each key separately. It is safe for concurrent use. The buckets are in the store.
type Limiter struct {
	store    *store.Store
	prefix   string
	burst    int
	interval interval
	capacity span // the duration of the burst
	layout   layout
	breaker  breaker
}

// New returns a limiter that stores the state of each key under prefix+key. It does not access the store. If limit is
// invalid, the error matches store.ErrOptions.
//
// A bucket that was used under another limit lacks the same number of tokens, up to the new burst, and refills at the
// new rate.
func New(s *store.Store, prefix string, limit Limit) (*Limiter, error) {
	limit.Per = cmp.Or(limit.Per, time.Second)
	limit.Burst = cmp.Or(limit.Burst, limit.Rate)
	i, err := newInterval(limit)
	if err != nil {
		return nil, err
	}
	return &Limiter{
		store:    s,
		prefix:   prefix,
		burst:    limit.Burst,
		interval: i,
		capacity: i.times(limit.Burst),
		layout:   newLayout(i, limit.Burst),
	}, nil
}

// Allow takes one token from key's bucket, if it has one. A denial is not an error.
func (l *Limiter) Allow(ctx context.Context, key string) (Result, error) {
	return l.AllowN(ctx, key, 1)
}

// AllowN takes n tokens from key's bucket, or none if it has fewer. With n = 0 it only reports the bucket's state. The
// result is also valid with store.ErrNotDurable.
func (l *Limiter) AllowN(ctx context.Context, key string, n int) (Result, error) {
	r, err := l.reserve(ctx, key, n, 0)
	if failed(err) {
		return Result{}, l.wrap(err)
	}
	result := Result{Allowed: r.granted, RetryAfter: r.delay, ResetAfter: r.after.debt.minus(span{})}
	if l.capacity.exceeds(r.after.debt) {
		result.Remaining = l.burst - l.interval.count(r.after.debt)
	}
	if err != nil {
		return result, l.wrap(err)
	}
	return result, nil
}

// failed reports whether err means that a call to the store has no result. An unconfirmed write has one.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

// A reservation is the outcome of a request.
type reservation struct {
	granted       bool
	delay         time.Duration // the time until the tokens are available
	before, after state
}

// reserve takes n tokens if they are available within maxDelay. If the store has taken them but has not confirmed
// the write, reserve returns both the reservation and an error.
func (l *Limiter) reserve(ctx context.Context, key string, n int, maxDelay time.Duration) (reservation, error) {
	if n < 0 || n > l.burst {
		return reservation{}, fmt.Errorf("%w: requested %d, and the burst is %d", ErrTokens, n, l.burst)
	}
	cost := l.interval.times(n)
	slack := l.interval.times(l.burst - n)
	maxDebt := span{slack.micros + maxDelay.Microseconds(), slack.frac}
	var r reservation
	var err error
	r.after, r.granted, err = l.take(ctx, l.prefix+key, request{cost, maxDebt, int64(l.interval.denom), l.layout})
	if failed(err) {
		return reservation{}, err
	}
	if r.after.debt.micros < 0 || r.after.debt.frac < 0 {
		return reservation{}, types.ErrDecode
	}
	r.before = r.after
	if r.granted {
		r.before.debt = l.interval.subtract(r.after.debt, cost)
	}
	r.delay = r.before.debt.minus(slack)
	return r, err
}

// log reports a failure that the caller does not receive. Like wrap, it omits the key.
func (l *Limiter) log(message string, err error, args ...any) {
	args = append([]any{"limit", l.prefix, "error", scripterr.ForLog(err)}, args...)
	bridge.Engine(l.store).Log().Emit(message+l.prefix, slog.LevelWarn, message, args...)
}

// wrap adds the limiter's prefix to err. It omits the key, which may be a secret such as an API key.
func (l *Limiter) wrap(err error) error {
	return fmt.Errorf("limiter %q: %w", l.prefix, scripterr.Reword(err, "the key"))
}
