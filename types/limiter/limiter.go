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
	"github.com/residedb/reside/internal/handles"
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

// A Result is the decision about one request, and the state of the key's buckets after it.
type Result struct {
	Allowed    bool          // the tokens were taken
	Remaining  int           // the number of whole tokens left, in the bucket that has the fewest
	RetryAfter time.Duration // the time until the same request can be allowed; 0 if it was allowed
	ResetAfter time.Duration // the time until all buckets are full
}

// A Limiter applies its limits to each key separately. It is safe for concurrent use. The buckets are in the store.
type Limiter struct {
	store   *store.Store
	prefix  string
	rule           // the first limit
	more    []rule // the others
	breaker breaker
}

// A rule is a valid Limit.
type rule struct {
	burst    int
	interval interval
	capacity span // the duration of the burst
	layout   layout

	id  handles.RateLimit
	use *handles.PrefixUse
}

// maxLimits bounds the work of a script, and gives each limit a number of one digit.
const maxLimits = 8

// New returns a limiter that stores the state of each key under prefix+key. It does not access the store. If a limit
// is invalid, or there are not 1 to 8 of them, the error matches store.ErrOptions.
//
// Several limits, such as 5 a minute and 20 a day, apply together and atomically: a call takes its tokens from the
// bucket of each limit, or from none. Buckets belong to positions in the list, so add a new limit at the end.
//
// A bucket that was used under another limit lacks the same number of tokens, up to the new burst, and refills at the
// new rate. Two limiters with different limits therefore must not check the same key, or neither limit would hold. If
// a program keeps alternating them on one key of s, calls fail with store.ErrOptions after a few dozen at most.
func New(s *store.Store, prefix string, limits ...Limit) (*Limiter, error) {
	if len(limits) == 0 || len(limits) > maxLimits {
		return nil, fmt.Errorf("limiter: %w: New needs 1 to %d limits", store.ErrOptions, maxLimits)
	}
	l := &Limiter{store: s, prefix: prefix, more: make([]rule, len(limits)-1)}
	for i, limit := range limits {
		var err error
		if *l.ruleAt(i), err = newRule(limit); err != nil {
			return nil, err
		}
	}
	if s != nil {
		l.declare()
	}
	return l, nil
}

func newRule(limit Limit) (rule, error) {
	limit.Per = cmp.Or(limit.Per, time.Second)
	limit.Burst = cmp.Or(limit.Burst, limit.Rate)
	i, err := newInterval(limit)
	if err != nil {
		return rule{}, err
	}
	return rule{burst: limit.Burst, interval: i, capacity: i.times(limit.Burst), layout: newLayout(i, limit.Burst)}, nil
}

// numRules returns the number of limits.
func (l *Limiter) numRules() int { return 1 + len(l.more) }

// ruleAt returns the limit with the index i.
func (l *Limiter) ruleAt(i int) *rule {
	if i == 0 {
		return &l.rule
	}
	return &l.more[i-1]
}

// slack returns the greatest debt at which n tokens are available.
func (r *rule) slack(n int) span { return r.interval.times(r.burst - n) }

// status returns the number of whole tokens in a bucket with the given debt, and the time until it is full.
func (r *rule) status(debt span) (remaining int, reset time.Duration) {
	if r.capacity.exceeds(debt) {
		remaining = r.burst - r.interval.count(debt)
	}
	return remaining, debt.minus(span{})
}

// Allow takes one token from each of key's buckets, if they all have one. A denial is not an error.
func (l *Limiter) Allow(ctx context.Context, key string) (Result, error) {
	return l.AllowN(ctx, key, 1)
}

// AllowN takes n tokens from each of key's buckets, or none if one has fewer. With n = 0 it only reports their state.
// The result is also valid with store.ErrNotDurable.
func (l *Limiter) AllowN(ctx context.Context, key string, n int) (Result, error) {
	var r reservation
	err := l.reserve(ctx, &r, key, n, 0)
	if failed(err) {
		return Result{}, l.wrap(err)
	}
	result := Result{Allowed: r.granted, RetryAfter: r.delay}
	result.Remaining, result.ResetAfter = l.status(r.after.debt)
	for i := range r.more {
		remaining, reset := l.more[i].status(r.more[i].after.debt)
		result.Remaining = min(result.Remaining, remaining)
		result.ResetAfter = max(result.ResetAfter, reset)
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
	granted bool
	delay   time.Duration // the time until the tokens are available
	charge                // of the first limit
	more    []charge      // of the others
}

// A charge is the effect of a request on one bucket.
type charge struct{ before, after state }

// chargeAt returns the charge of the limit with the index i.
func (r *reservation) chargeAt(i int) *charge {
	if i == 0 {
		return &r.charge
	}
	return &r.more[i-1]
}

// reserve takes n tokens if they are available within maxDelay, and stores the outcome in the zero reservation r, which
// is too large to return on the fast path. If the store has taken the tokens but has not confirmed the write, r is
// granted in spite of the error.
func (l *Limiter) reserve(ctx context.Context, r *reservation, key string, n int, maxDelay time.Duration) (err error) {
	if len(l.more) > 0 {
		*r, err = l.reserveAll(ctx, key, n, maxDelay)
		return err
	}
	if n < 0 || n > l.burst {
		return l.errTokens(n)
	}
	if l.use.Mixed() && l.alternates(key, 0) {
		return errAlternates
	}
	cost := l.interval.times(n)
	slack := l.interval.times(l.burst - n)
	maxDebt := span{slack.micros + maxDelay.Microseconds(), slack.frac}
	after, granted, err := l.take(ctx, l.prefix+key, request{cost, maxDebt, int64(l.interval.denom), l.layout})
	if failed(err) {
		return err
	}
	if after.debt.micros < 0 || after.debt.frac < 0 {
		return types.ErrDecode
	}
	r.granted = granted
	r.before = after
	r.after = after
	if granted {
		r.before.debt = l.interval.subtract(after.debt, cost)
	}
	r.delay = r.before.debt.minus(slack)
	return err
}

func (r *rule) errTokens(n int) error {
	return fmt.Errorf("%w: requested %d, and the burst is %d", ErrTokens, n, r.burst)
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
