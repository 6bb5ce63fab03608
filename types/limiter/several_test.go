package limiter_test

import (
	"context"
	"math"
	"math/big"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
)

var (
	perMinute = limiter.Limit{Rate: 5, Per: time.Minute, Burst: 5}
	perDay    = limiter.Limit{Rate: 20, Per: 24 * time.Hour, Burst: 20}
)

func limiterOn(t *testing.T, s *store.Store, limits ...limiter.Limit) *limiter.Limiter {
	l, err := limiter.New(s, "rate:", limits...)
	require.NoError(t, err)
	return l
}

func TestSeveralLimitsAreExactTokenBuckets(t *testing.T) {
	limits := []limiter.Limit{{Rate: 7, Per: time.Second, Burst: 3}, perMinute, {Rate: 23, Per: time.Hour, Burst: 11}}
	clock := redistest.NewClock(time.Unix(1.8e9, 123_456_789))
	l, _ := newLimiter(t, clock, limits...)
	var models []*bucket
	for _, limit := range limits {
		models = append(models, newBucket(limit))
	}

	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for range 1000 {
		n := random.IntN(4)
		want := takeFromAll(models, n)
		require.Equal(t, want, allow(t, l, n))
		edge := []time.Duration{0, 0, want.RetryAfter, want.ResetAfter / 9}[random.IntN(4)]
		d := max(edge.Truncate(time.Microsecond)+time.Duration(random.IntN(3)-1)*time.Microsecond, 0)
		clock.Advance(d)
		for _, b := range models {
			b.refill(d)
		}
	}
}

// takeFromAll takes n tokens from all buckets or from none.
func takeFromAll(buckets []*bucket, n int) limiter.Result {
	all := limiter.Result{Remaining: math.MaxInt}
	for _, b := range buckets {
		all.RetryAfter = max(all.RetryAfter, b.until(big.NewRat(int64(n), 1)))
	}
	all.Allowed = all.RetryAfter == 0
	if !all.Allowed {
		n = 0
	}
	for _, b := range buckets {
		r := b.take(n)
		all.Remaining = min(all.Remaining, r.Remaining)
		all.ResetAfter = max(all.ResetAfter, r.ResetAfter)
	}
	return all
}

func TestSeveralLimitsRejectInvalidInput(t *testing.T) {
	for _, limits := range [][]limiter.Limit{nil, {perMinute, {}}, slices.Repeat([]limiter.Limit{perDay}, 9)} {
		_, err := limiter.New(nil, "", limits...)
		require.ErrorIs(t, err, store.ErrOptions)
	}
	l, _ := newLimiter(t, nil, perDay, perMinute)
	_, err := l.AllowN(t.Context(), "k", perMinute.Burst+1)
	require.ErrorIs(t, err, limiter.ErrTokens)
}

func TestFirstLimitSharesItsBucketWithSingleLimit(t *testing.T) {
	clock := redistest.NewClock(time.Time{})
	limit := limiter.Limit{Rate: 7, Per: time.Minute}
	single, oldStore := newLimiter(t, clock, limit)
	several, newStore := newLimiter(t, clock, limit, perDay)
	beside := limiterOn(t, newStore, limit)
	stored := func(s *store.Store) []byte {
		b, ok, err := types.NewString[[]byte](s, "rate:k").Get(t.Context())
		require.NoError(t, err)
		require.True(t, ok)
		return b
	}
	for range 100 {
		for _, l := range []*limiter.Limiter{several, beside} {
			require.Equal(t, allow(t, single, 1).Allowed, allow(t, l, 1).Allowed)
			require.Equal(t, stored(oldStore), stored(newStore))
		}
		clock.Advance(time.Millisecond)
	}
}

func TestKeyCannotNameLaterBucket(t *testing.T) {
	l, s := newLimiter(t, redistest.NewClock(time.Time{}), limiter.Limit{Rate: 1000}, perDay)
	before := allow(t, l, 1)
	names, err := s.Keys(t.Context(), "rate:k?*")
	require.NoError(t, err)
	require.Len(t, names, 1)
	_, err = l.Allow(t.Context(), strings.TrimPrefix(names[0], "rate:"))
	require.NoError(t, err)
	require.Equal(t, before, allow(t, l, 0))
}

func TestMiddlewareDescribesTightestOfSeveralLimits(t *testing.T) {
	l, _ := newLimiter(t, redistest.NewClock(time.Time{}), perDay, limiter.Limit{Rate: 1, Per: time.Minute})
	o := limiter.HTTPOptions{Timeout: time.Hour}
	require.Equal(t, http.StatusNoContent, get(t.Context(), l, o, "192.0.2.1:1").Code)
	w := get(t.Context(), l, o, "192.0.2.1:1")
	require.Equal(t, http.StatusTooManyRequests, w.Code)
	for name, want := range map[string]string{"Ratelimit-Limit": "1", "Ratelimit-Reset": "60", "Retry-After": "60"} {
		require.Equal(t, want, w.Header().Get(name), name)
	}
}

// A waiter that the slower limit delays must count against the faster one when it proceeds, not when it arrives.
func TestWaitChargesEachLimitWhenItProceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s := newLimiter(t, nil, limiter.Limit{Rate: 3}, limiter.Limit{Rate: 3, Per: time.Hour})
		allow(t, l, 3)
		start := time.Now()
		require.NoError(t, l.WaitN(t.Context(), "k", 3))
		require.Equal(t, time.Hour, time.Since(start))
		require.Equal(t, time.Second, allow(t, limiterOn(t, s, limiter.Limit{Rate: 3}), 0).ResetAfter)
	})
}

func TestCanceledWaitersFreeAllBuckets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s := newLimiter(t, nil, limiter.Limit{Rate: 7, Burst: 3}, limiter.Limit{Rate: 7, Per: time.Minute, Burst: 4})
		before := allow(t, l, 3)
		cancels := startWaiters(t, l, 50)
		for _, i := range testenv.Rand(t, 0).Perm(len(cancels)) {
			cancels[i]()
		}
		require.Equal(t, before, allow(t, l, 0))
		requireKeys(t, s, 2)
	})
}

// TestImpatientWaitersKeepAllRates overloads a key with callers, most of which give up.
func TestImpatientWaitersKeepAllRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := []limiter.Limit{{Rate: 11, Burst: 2}, {Rate: 7, Burst: 30}}
		l, s := newLimiter(t, nil, limits...)
		random := testenv.Rand(t, 0)
		var mu sync.Mutex
		var tokens []time.Time
		var wg sync.WaitGroup
		for range 1000 {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Duration(random.IntN(3000))*time.Millisecond, cancel)
			n := 1 + random.IntN(2)
			wg.Go(func() {
				if l.WaitN(ctx, "k", n) == nil {
					mu.Lock()
					defer mu.Unlock()
					tokens = append(tokens, slices.Repeat([]time.Time{time.Now()}, n)...)
				}
			})
			time.Sleep(50 * time.Millisecond)
		}
		wg.Wait()

		for _, limit := range limits {
			for last := range tokens {
				for first := range last {
					period := tokens[last].Sub(tokens[first]) + 2*time.Microsecond // delays are rounded
					if n := last - first + 1; float64(n-limit.Burst) > float64(limit.Rate)*period.Seconds() {
						t.Fatalf("the limiter granted %d tokens in %v, which exceeds %+v", n, period, limit)
					}
				}
			}
		}
		require.Greater(t, len(tokens), 50*7*3/4)
		time.Sleep(time.Hour)
		requireKeys(t, s, 0)
	})
}

func TestAlternatingLimitersFail(t *testing.T) {
	for name, pause := range map[string]time.Duration{
		"flood": 10 * time.Millisecond, "steady": 10 * time.Second, "after the bucket has expired": 2 * time.Hour,
	} {
		for _, limits := range [][]limiter.Limit{{perMinute, perDay}, {perDay, perMinute}} {
			t.Run(name, func(t *testing.T) {
				clock := redistest.NewClock(time.Time{})
				first, s := newLimiter(t, clock, limits[0])
				second := limiterOn(t, s, limits[1])

				// A flood may look like calls that race with a change.
				maxChecks := 10
				if pause < time.Second {
					maxChecks = 20
				}
				var err error
				for checks := 0; err == nil && checks < maxChecks; {
					var r limiter.Result
					r, err = first.Allow(t.Context(), "secret")
					if r.Allowed {
						checks++
						_, err = second.Allow(t.Context(), "secret")
					}
					clock.Advance(max(pause, r.RetryAfter/10))
				}
				require.ErrorIs(t, err, store.ErrOptions)
				require.ErrorContains(t, err, "pass all limits to one call of limiter.New")
				require.NotContains(t, err.Error(), "secret")
			})
		}
	}
}

func TestAlternatingLaterLimitsFail(t *testing.T) {
	_, s := newLimiter(t, redistest.NewClock(time.Time{}), perMinute)
	var err error
	for i := 0; err == nil && i < 100; i++ {
		_, err = limiterOn(t, s, perMinute, limiter.Limit{Rate: 1 + i%3}).Allow(t.Context(), "k")
	}
	require.ErrorIs(t, err, store.ErrOptions)
}

func TestChangingLimitsAreNoAlternation(t *testing.T) {
	both := []limiter.Limit{perMinute, perDay}
	for name, call := range map[string]func(i int) (key string, limit limiter.Limit, pause time.Duration){
		"per key": func(i int) (string, limiter.Limit, time.Duration) { return strconv.Itoa(i % 10), both[i%2], 0 },
		"hourly":  func(i int) (string, limiter.Limit, time.Duration) { return "k", both[i%2], time.Hour },
		"busy":    func(i int) (string, limiter.Limit, time.Duration) { return "k", both[i/10%2], 0 },
		"growing": func(i int) (string, limiter.Limit, time.Duration) { return "k", limiter.Limit{Rate: 1 + i}, 0 },
		"racing with the change": func(i int) (string, limiter.Limit, time.Duration) {
			if i%20 < 10 {
				return "k", both[i%2], 0
			}
			return "k", both[i/20%2], 0
		},
		"late calls after each change": func(i int) (string, limiter.Limit, time.Duration) {
			if i%20 == 10 {
				return "k", both[(i/20+1)%2], 0
			}
			return "k", both[i/20%2], 500 * time.Millisecond
		},
	} {
		t.Run(name, func(t *testing.T) {
			clock := redistest.NewClock(time.Time{})
			_, s := newLimiter(t, clock, perMinute)
			for i := range 600 {
				key, limit, pause := call(i)
				_, err := limiterOn(t, s, limit).Allow(t.Context(), key)
				require.NoError(t, err)
				clock.Advance(pause)
			}
		})
	}
}
