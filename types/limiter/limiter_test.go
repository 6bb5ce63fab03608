package limiter_test

import (
	"context"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newLimiter(t *testing.T, clock store.Clock, limit limiter.Limit) (*limiter.Limiter, *store.Store) {
	s := store.New(store.Options{Clock: clock})
	t.Cleanup(func() { _ = s.Close() })
	l, err := limiter.New(s, "rate:", limit)
	require.NoError(t, err)
	return l, s
}

func allow(t *testing.T, l *limiter.Limiter, n int) limiter.Result {
	t.Helper()
	r, err := l.AllowN(t.Context(), "k", n)
	require.NoError(t, err)
	return r
}

// A bucket is a token bucket in rational numbers, which is the model for the limiter.
type bucket struct{ tokens, burst, perMicro *big.Rat }

func newBucket(l limiter.Limit) *bucket {
	burst := int64(l.Burst)
	return &bucket{big.NewRat(burst, 1), big.NewRat(burst, 1), big.NewRat(1000*int64(l.Rate), int64(l.Per))}
}

func (b *bucket) refill(d time.Duration) {
	b.tokens.Add(b.tokens, new(big.Rat).Mul(b.perMicro, big.NewRat(d.Microseconds(), 1)))
	if b.tokens.Cmp(b.burst) > 0 {
		b.tokens.Set(b.burst)
	}
}

func floor(r *big.Rat) int64 { return new(big.Int).Div(r.Num(), r.Denom()).Int64() }

// until returns the time until the bucket has n tokens, rounded up to a microsecond.
func (b *bucket) until(n *big.Rat) time.Duration {
	surplus := new(big.Rat).Sub(b.tokens, n)
	return time.Duration(max(-floor(surplus.Quo(surplus, b.perMicro)), 0)) * time.Microsecond
}

func (b *bucket) take(n int) limiter.Result {
	cost := big.NewRat(int64(n), 1)
	r := limiter.Result{Allowed: b.tokens.Cmp(cost) >= 0, RetryAfter: b.until(cost)}
	if r.Allowed {
		b.tokens.Sub(b.tokens, cost)
	}
	r.Remaining, r.ResetAfter = int(floor(b.tokens)), b.until(b.burst)
	return r
}

func TestSameAsExactTokenBucket(t *testing.T) {
	const day = 24 * time.Hour
	for _, limit := range []limiter.Limit{
		{Rate: 3, Per: time.Second, Burst: 3},
		{Rate: 7, Per: time.Millisecond + 1, Burst: 1},
		{Rate: 999_999_937, Per: time.Second, Burst: 100_000},
		{Rate: math.MaxInt32, Per: time.Millisecond, Burst: math.MaxInt32},
		{Rate: math.MaxInt32, Per: 30 * day, Burst: math.MaxInt32},
		{Rate: min(1e12, math.MaxInt), Per: 30*day + 1, Burst: min(1e12, math.MaxInt)},
		{Rate: 7, Per: 365 * day, Burst: 2},
	} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			clock, model := redistest.NewClock(time.Unix(1.8e9, 123_456_789)), newBucket(limit)
			l, _ := newLimiter(t, clock, limit)
			random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
			for range 500 {
				n := []int{0, 1, limit.Burst, random.IntN(limit.Burst)}[random.IntN(4)]
				want := model.take(n)
				require.Equal(t, want, allow(t, l, n))
				edge := []time.Duration{0, want.RetryAfter, want.ResetAfter, want.ResetAfter / 3}[random.IntN(4)]
				d := max(edge.Truncate(time.Microsecond)+time.Duration(random.IntN(3)-1)*time.Microsecond, 0)
				clock.Advance(d)
				model.refill(d)
			}
		})
	}
}

func TestInvalidLimit(t *testing.T) {
	for _, limit := range []limiter.Limit{
		{}, {Rate: -1}, {Rate: 1, Per: -1}, {Rate: 1, Per: 60}, {Rate: 1, Burst: -1},
		{Rate: 1, Per: math.MaxInt64}, {Rate: 1, Burst: math.MaxInt},
	} {
		_, err := limiter.New(nil, "", limit)
		require.ErrorIs(t, err, store.ErrOptions, "%+v", limit)
	}
}

func TestErrorsAreThoseOfHandles(t *testing.T) {
	ctx, s := t.Context(), store.New(store.Options{MaxMemory: 1 << 20})
	t.Cleanup(func() { _ = s.Close() })
	l, err := limiter.New(s, "", limiter.Limit{Rate: 1})
	require.NoError(t, err)
	err = s.Update(ctx, func(ctx context.Context, _ *store.Tx) error { return l.Wait(ctx, "k") }, "k")
	require.ErrorIs(t, err, store.ErrInTx)
	require.ErrorContains(t, err, "outside the transaction")

	for err = nil; err == nil; {
		_, err = types.NewList[[]byte](s, "list").PushBack(ctx, make([]byte, 100_000))
	}
	require.EqualError(t, l.Wait(ctx, "k"), `limiter "": `+store.ErrNoMemory.Error())
	err = l.Wait(ctx, "list")
	require.ErrorIs(t, err, store.ErrWrongType)
	require.ErrorContains(t, err, "the key holds another type")
}

func TestDenialWritesNothingAndKeyExpires(t *testing.T) {
	clock := redistest.NewClock(time.Time{})
	l, s := newLimiter(t, clock, limiter.Limit{Rate: 2})
	allow(t, l, 2)
	before := s.Position()
	clock.Advance(time.Millisecond)
	require.False(t, allow(t, l, 1).Allowed)
	require.True(t, allow(t, l, 0).Allowed)
	require.Equal(t, before, s.Position())

	clock.Advance(time.Second + 2*time.Millisecond)
	n, err := s.Exists(t.Context(), "rate:k")
	require.NoError(t, err)
	require.Zero(t, n)
}

func TestClockGoesBack(t *testing.T) {
	clock := redistest.NewClock(time.Time{})
	l, _ := newLimiter(t, clock, limiter.Limit{Rate: 1})
	allow(t, l, 1)
	clock.Set(clock.Now().Add(-time.Hour))
	require.Equal(t, limiter.Result{RetryAfter: time.Second, ResetAfter: time.Second}, allow(t, l, 1))
	clock.Advance(time.Second)
	require.True(t, allow(t, l, 1).Allowed)
}

func TestChangedLimitKeepsResetTime(t *testing.T) {
	old, s := newLimiter(t, redistest.NewClock(time.Time{}), limiter.Limit{Rate: 7000})
	reset := allow(t, old, 6998).ResetAfter
	changed, err := limiter.New(s, "rate:", limiter.Limit{Rate: 10, Burst: 1})
	require.NoError(t, err)
	require.Equal(t, limiter.Result{RetryAfter: reset, ResetAfter: reset}, allow(t, changed, 1))

	fast, err := limiter.New(s, "rate:", limiter.Limit{Rate: 1000, Per: time.Millisecond, Burst: 2e6})
	require.NoError(t, err)
	require.Equal(t, 2e6-int(reset.Microseconds()), allow(t, fast, 0).Remaining)
	require.Equal(t, reset+time.Microsecond, allow(t, fast, 1).ResetAfter)
}

// startWait calls Wait, and returns once the call has returned or is blocked. It must run under synctest.
func startWait(ctx context.Context, l *limiter.Limiter) chan error {
	c := make(chan error, 1)
	go func() { c <- l.Wait(ctx, "k") }()
	synctest.Wait()
	return c
}

func TestWaitersProceedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := redistest.NewClock(time.Time{})
		l, s := newLimiter(t, clock, limiter.Limit{Rate: 1})
		require.NoError(t, l.Wait(t.Context(), "k"))
		first, second, last := startWait(t.Context(), l), startWait(t.Context(), l), startWait(t.Context(), l)
		require.Equal(t, limiter.Result{RetryAfter: 4 * time.Second, ResetAfter: 4 * time.Second}, allow(t, l, 1))
		for _, w := range []chan error{first, second} {
			clock.Advance(time.Second - 1)
			synctest.Wait()
			require.Empty(t, w)
			clock.Advance(1)
			require.NoError(t, <-w)
		}
		require.NoError(t, s.Close())
		require.ErrorIs(t, <-last, store.ErrClosed)
	})
}

func TestWaitGivesUpBeforeDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLimiter(t, nil, limiter.Limit{Rate: 1})
		allow(t, l, 1)
		start := time.Now()
		tooShort, cancel := context.WithTimeout(t.Context(), 999*time.Millisecond)
		defer cancel()
		require.ErrorIs(t, l.Wait(tooShort, "k"), context.DeadlineExceeded)
		require.Zero(t, time.Since(start))

		enough, cancel := context.WithTimeout(t.Context(), 1001*time.Millisecond)
		defer cancel()
		require.NoError(t, l.Wait(enough, "k"))
		require.Equal(t, time.Second, time.Since(start))
	})
}

func TestWaitWithTestClockIgnoresDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := redistest.NewClock(time.Time{})
		l, _ := newLimiter(t, clock, limiter.Limit{Rate: 1, Per: time.Hour})
		allow(t, l, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		done := startWait(ctx, l)
		clock.Advance(time.Hour)
		require.NoError(t, <-done)
	})
}

func TestLimitInKeyStartsNewBucket(t *testing.T) {
	clock := redistest.NewClock(time.Time{})
	daily, s := newLimiter(t, clock, limiter.Limit{Rate: 1000, Per: 24 * time.Hour, InKey: true})
	allow(t, daily, 500)
	raised, err := limiter.New(s, "rate:", limiter.Limit{Rate: 1000, Per: time.Minute, Burst: 50, InKey: true})
	require.NoError(t, err)
	require.Equal(t, 49, allow(t, raised, 1).Remaining)
	require.Equal(t, 500, allow(t, daily, 0).Remaining)
	n, err := s.Exists(t.Context(), "rate:1000/24h0m0s/1000:k", "rate:1000/1m0s/50:k")
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
}
