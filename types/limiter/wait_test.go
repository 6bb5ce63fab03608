package limiter_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
)

// startWaiters starts n waiters. Each of the returned functions cancels one, and returns when it has ended.
func startWaiters(t *testing.T, l *limiter.Limiter, n int) (cancels []func()) {
	for range n {
		ctx, cancel := context.WithCancel(t.Context())
		done := startWait(ctx, l)
		cancels = append(cancels, func() { cancel(); require.ErrorIs(t, <-done, context.Canceled) })
	}
	return cancels
}

func requireKeys(t *testing.T, s *store.Store, want int) {
	t.Helper()
	n, err := s.Len(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, want, n)
}

func TestCanceledWaitersFreeTheKeyInAnyOrder(t *testing.T) {
	for _, limit := range []limiter.Limit{
		{Rate: 1}, {Rate: 7, Burst: 3}, {Rate: 3001, Per: time.Millisecond, Burst: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, s := newLimiter(t, nil, limit)
			before := allow(t, l, max(limit.Burst, 1))
			cancels := startWaiters(t, l, 200)
			for _, i := range testenv.Rand(t, 0).Perm(len(cancels)) {
				cancels[i]()
			}
			require.Equal(t, before, allow(t, l, 0), "%+v", limit)
			requireKeys(t, s, 1)
		})
	}
}

func TestCancelKeepsTheReservationsOfLaterWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLimiter(t, nil, limiter.Limit{Rate: 1, Per: time.Minute})
		allow(t, l, 1)
		cancels := startWaiters(t, l, 4)
		for _, step := range []struct{ waiter, minutes int }{{0, 5}, {3, 4}, {1, 4}, {2, 1}} {
			cancels[step.waiter]()
			require.Equal(t, time.Duration(step.minutes)*time.Minute, allow(t, l, 0).ResetAfter)
		}
	})
}

func TestWaitersTakeTheTokensOfCanceledOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLimiter(t, nil, limiter.Limit{Rate: 1, Per: time.Minute})
		allow(t, l, 1)
		start, cancels, survivor := time.Now(), startWaiters(t, l, 50), startWait(t.Context(), l)
		for _, cancel := range cancels {
			cancel()
		}
		tooShort, cancel := context.WithTimeout(t.Context(), 59*time.Second)
		defer cancel()
		require.ErrorIs(t, l.Wait(tooShort, "k"), context.DeadlineExceeded)
		require.Zero(t, time.Since(start))

		enough, cancel := context.WithTimeout(t.Context(), 61*time.Second)
		defer cancel()
		require.NoError(t, l.Wait(enough, "k"))
		require.Equal(t, time.Minute, time.Since(start))
		require.NoError(t, <-survivor)
		require.Equal(t, 2*time.Minute, time.Since(start))
		require.Equal(t, time.Minute, allow(t, l, 0).ResetAfter)
	})
}

// TestImpatientWaitersKeepTheRate overloads a key with callers, most of which give up. The last waiter is therefore
// never a canceled one.
func TestImpatientWaitersKeepTheRate(t *testing.T) {
	type event struct {
		at time.Duration
		n  int
	}
	synctest.Test(t, func(t *testing.T) {
		const rate, burst = 7, 3
		l, s := newLimiter(t, nil, limiter.Limit{Rate: rate, Burst: burst})
		random, start, results := testenv.Rand(t, 0), time.Now(), make(chan event, 1000)
		var wg sync.WaitGroup
		for range cap(results) {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Duration(random.IntN(3000))*time.Millisecond, cancel)
			n := 1 + random.IntN(2)
			wg.Go(func() {
				if l.WaitN(ctx, "k", n) == nil {
					results <- event{time.Since(start), n}
				}
			})
			time.Sleep(50 * time.Millisecond)
		}
		wg.Wait()
		var events []event
		total := 0
		for len(results) > 0 {
			events = append(events, <-results)
			total += events[len(events)-1].n
			sum := 0
			for _, e := range slices.Backward(events) {
				period := events[len(events)-1].at - e.at + 2*time.Microsecond // delays are rounded
				if sum += e.n; float64(sum) > burst+rate*period.Seconds() {
					t.Fatalf("the limiter granted %d tokens in %v, which exceeds its rate", sum, period)
				}
			}
		}
		require.Greater(t, total, 50*rate*3/4)
		time.Sleep(2 * time.Second)
		require.True(t, allow(t, l, burst).Allowed)
		time.Sleep(time.Hour)
		requireKeys(t, s, 0)
	})
}

// newLoggingLimiter returns a limiter, its store, and a function that closes the store and returns its log.
func newLoggingLimiter(t *testing.T, limit limiter.Limit) (*limiter.Limiter, *store.Store, func() string) {
	var log bytes.Buffer
	s := store.New(store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), SlowTransaction: -1})
	t.Cleanup(func() { _ = s.Close() })
	l, err := limiter.New(s, "rate:", limit)
	require.NoError(t, err)
	return l, s, func() string { require.NoError(t, s.Close()); return log.String() }
}

func TestWaiterLogsFailuresThatItSurvives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s, log := newLoggingLimiter(t, limiter.Limit{Rate: 1})
		require.NoError(t, types.NewString[string](s, "rate:{secret}:canceled").Set(t.Context(), "not a sorted set"))
		ctx, cancel := context.WithCancel(t.Context())
		for range 3 {
			go func() { _ = l.Wait(ctx, "{secret}") }()
		}
		synctest.Wait()
		require.NoError(t, l.Wait(t.Context(), "{secret}"))
		go func() { _ = l.Wait(ctx, "{secret}") }()
		synctest.Wait()
		cancel()
		synctest.Wait()
		text := log()
		require.Contains(t, text, `cannot look for the tokens of canceled waiters" limit=rate: error=`)
		require.Contains(t, text, `cannot return the tokens of a canceled waiter" limit=rate: error=`)
		require.Contains(t, text, store.ErrWrongType.Error())
		require.NotContains(t, text, "secret")
	})
}
