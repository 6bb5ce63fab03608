package limiter

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
)

// year is a period so long that no token is refilled during a test.
const year = 365 * 24 * time.Hour

func TestBehavior(t *testing.T) { backend.Each(t, runCases) }

func TestOtherVersions(t *testing.T) {
	for _, name := range []string{"redis-8.0", "valkey-9.1"} {
		t.Run(name, func(t *testing.T) { runCases(t, backend.Backend{Addrs: []string{oracle.StartOther(t, name)}}) })
	}
}

func runCases(t *testing.T, b backend.Backend) {
	for name, test := range map[string]func(*testing.T, backend.Backend){
		"burst": burst, "concurrent": concurrent, "large numbers": largeNumbers, "wait": wait, "bad input": badInput,
		"canceled waiters": canceledWaiters, "several limits": severalLimits, "alternation": alternation,
	} {
		t.Run(name, func(t *testing.T) { test(t, b) })
	}
}

// newLimiter returns a limiter whose prefix is the name of the test.
func newLimiter(t *testing.T, s *store.Store, limits ...limiter.Limit) *limiter.Limiter {
	l, err := limiter.New(s, t.Name(), limits...)
	require.NoError(t, err)
	return l
}

func allow(t *testing.T, l *limiter.Limiter, key string, n int) limiter.Result {
	t.Helper()
	r, err := l.AllowN(t.Context(), key, n)
	require.NoError(t, err)
	return r
}

func burst(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	l := newLimiter(t, s, limiter.Limit{Rate: 1, Per: year, Burst: 3})
	for _, key := range []string{"a", "", "{}", "}{"} {
		require.Equal(t, limiter.Result{Allowed: true, Remaining: 1, ResetAfter: 2 * year}, allow(t, l, key, 2))
		denied := allow(t, l, key, 2)
		reset := denied.ResetAfter
		require.Equal(t, limiter.Result{Remaining: 1, RetryAfter: reset - year, ResetAfter: reset}, denied)
		require.True(t, allow(t, l, key, 1).Allowed)
		ttl, _, err := s.TTL(t.Context(), t.Name()+key)
		require.NoError(t, err)
		require.Equal(t, 3*year, ttl.Round(24*time.Hour))
	}
}

func severalLimits(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	loose := limiter.Limit{Rate: 5, Per: year}
	l := newLimiter(t, s, loose, limiter.Limit{Rate: 3, Per: year})
	first := newLimiter(t, b.Open(t), loose)
	for _, key := range []string{"a", "", "{}", "}{", "{tag}"} {
		require.Equal(t, 1, allow(t, l, key, 2).Remaining)
		require.False(t, allow(t, l, key, 2).Allowed)
		require.Equal(t, 3, allow(t, first, key, 0).Remaining, "expected the denial to take no tokens")
	}

	// The second waiter follows the first, so it also looks for gaps.
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for waiters := 1; waiters <= 2; waiters++ {
		wg.Go(func() { assert.ErrorIs(t, l.WaitN(ctx, "a", 3), context.Canceled) })
		require.Eventually(t, func() bool {
			return allow(t, l, "a", 0).ResetAfter > time.Duration(waiters)*year
		}, testenv.HangTimeout, time.Millisecond)
	}
	cancel()
	wg.Wait()
	refunded := func() bool { return allow(t, l, "a", 0).Remaining == 1 }
	require.Eventually(t, refunded, testenv.HangTimeout, time.Millisecond)
	require.Equal(t, 3, allow(t, first, "a", 0).Remaining)
}

func alternation(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	var err error
	for i := 0; err == nil && i < 1000; i++ {
		_, err = newLimiter(t, s, limiter.Limit{Rate: 1 + i%2}).Allow(t.Context(), "k")
	}
	require.ErrorIs(t, err, store.ErrOptions)
}

func concurrent(t *testing.T, b backend.Backend) {
	var allowed atomic.Int64
	var wg sync.WaitGroup
	for range 4 {
		l := newLimiter(t, b.Open(t), limiter.Limit{Rate: 101, Per: year})
		wg.Go(func() {
			for range 50 {
				if r, err := l.Allow(t.Context(), "k"); assert.NoError(t, err) && r.Allowed {
					allowed.Add(1)
				}
			}
		})
	}
	wg.Wait()
	require.EqualValues(t, 101, allowed.Load())
}

// largeNumbers uses a debt of 16 digits and a fraction, which the server must not round.
func largeNumbers(t *testing.T, b backend.Backend) {
	const most = min(1e12, math.MaxInt) - 11
	l := newLimiter(t, b.Open(t), limiter.Limit{Rate: most, Per: 49*year + 1})
	require.Equal(t, 1, allow(t, l, "k", most-1).Remaining)
	require.Equal(t, 49*year+time.Microsecond, allow(t, l, "other", most).ResetAfter)
}

func wait(t *testing.T, b backend.Backend) {
	fast := newLimiter(t, b.Open(t), limiter.Limit{Rate: 100, Burst: 1})
	for range 3 {
		require.NoError(t, fast.Wait(t.Context(), "fast"))
	}

	l := newLimiter(t, b.Open(t), limiter.Limit{Rate: 1, Per: year})
	require.NoError(t, l.Wait(t.Context(), "k"))
	limited, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	require.ErrorIs(t, l.Wait(limited, "k"), context.DeadlineExceeded)

	waiting, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- l.Wait(waiting, "k") }()
	require.Eventually(t, func() bool {
		r, err := l.AllowN(t.Context(), "k", 0)
		return err == nil && r.ResetAfter > year
	}, 2*time.Minute, time.Millisecond)
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
}

// canceledWaiters cancels the interleaved waiters of two processes. One more waiter then moves to the front.
func canceledWaiters(t *testing.T, b backend.Backend) {
	limit := limiter.Limit{Rate: 7, Per: 7*year/100 + 1, Burst: 1}
	limiters := []*limiter.Limiter{newLimiter(t, b.Open(t), limit), newLimiter(t, b.Open(t), limit)}
	for _, key := range []string{"k", "{"} {
		interval := allow(t, limiters[0], key, 1).ResetAfter
		awaitTurns := func(n int) {
			require.Eventually(t, func() bool {
				r, err := limiters[0].AllowN(t.Context(), key, 0)
				return err == nil && r.ResetAfter.Round(interval) == time.Duration(n)*interval
			}, testenv.HangTimeout, time.Millisecond)
		}
		var wg sync.WaitGroup
		batch, cancelBatch := context.WithCancel(t.Context())
		for i := range 50 {
			wg.Go(func() { assert.ErrorIs(t, limiters[i%2].Wait(batch, key), context.Canceled) })
		}
		awaitTurns(51)
		last, cancelLast := context.WithCancel(t.Context())
		wg.Go(func() { assert.ErrorIs(t, limiters[0].Wait(last, key), context.Canceled) })
		awaitTurns(52)
		cancelBatch()
		awaitTurns(2)
		cancelLast()
		awaitTurns(1)
		wg.Wait()
	}
}

func badInput(t *testing.T, b backend.Backend) {
	s := b.Open(t)
	l := newLimiter(t, s, limiter.Limit{Rate: 5})
	for _, n := range []int{-1, 6, math.MaxInt} {
		_, err := l.AllowN(t.Context(), "k", n)
		require.ErrorIs(t, err, limiter.ErrTokens)
		require.ErrorIs(t, l.WaitN(t.Context(), "k", n), limiter.ErrTokens)
	}
	for _, value := range []string{"", "17", "abcdefghijklmnopqrstuvwxyz"} {
		require.NoError(t, types.NewString[string](s, t.Name()+"k").Set(t.Context(), value))
		_, err := l.Allow(t.Context(), "k")
		require.ErrorContains(t, err, "not the state of a limiter")
	}
	_, err := types.NewSet[int](s, t.Name()+"set").Add(t.Context(), 1)
	require.NoError(t, err)
	_, err = l.Allow(t.Context(), "set")
	require.ErrorIs(t, err, store.ErrWrongType)
}
