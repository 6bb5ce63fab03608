package limiter_test

import (
	"context"
	"encoding/binary"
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

func newLimiter(t *testing.T, clock store.Clock, limits ...limiter.Limit) (*limiter.Limiter, *store.Store) {
	s := store.New(store.Options{Clock: clock})
	t.Cleanup(func() { _ = s.Close() })
	return limiterOn(t, s, limits...), s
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

func TestChangedLimitAppliesAtOnce(t *testing.T) {
	daily := limiter.Limit{Rate: 10, Per: 24 * time.Hour}
	for name, tt := range map[string]struct {
		old, changed    limiter.Limit
		used, remaining int
		reset           time.Duration
	}{
		"raised rate":       {daily, limiter.Limit{Rate: 1000}, 10, 990, 10 * time.Millisecond},
		"lowered rate":      {limiter.Limit{Rate: 7}, daily, 5, 5, 12 * time.Hour},
		"lowered below use": {limiter.Limit{Rate: 1000}, daily, 500, 0, 24 * time.Hour},
		"raised burst":      {limiter.Limit{Rate: 10}, limiter.Limit{Rate: 10, Burst: 30}, 10, 20, time.Second},
		"lowered burst":     {limiter.Limit{Rate: 1, Burst: 100}, limiter.Limit{Rate: 1, Burst: 2}, 50, 0, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			clock := redistest.NewClock(time.Time{})
			old, s := newLimiter(t, clock, tt.old)
			allow(t, old, tt.used)
			changed, err := limiter.New(s, "rate:", tt.changed)
			require.NoError(t, err)
			r := allow(t, changed, 0)
			require.Equal(t, tt.remaining, r.Remaining)
			require.InEpsilon(t, tt.reset, r.ResetAfter, 0.001)

			clock.Advance(tt.reset / 2)
			require.InEpsilon(t, tt.reset/2, allow(t, changed, 0).ResetAfter, 0.001, "expected the bucket not to expire")
		})
	}
}

func TestChangedLimitRetainsWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, s := newLimiter(t, redistest.NewClock(time.Time{}), limiter.Limit{Rate: 1})
		for range 4 {
			startWait(t.Context(), old)
		}
		changed, err := limiter.New(s, "rate:", limiter.Limit{Rate: 2, Burst: 1})
		require.NoError(t, err)
		require.InEpsilon(t, 2*time.Second, allow(t, changed, 1).RetryAfter, 0.001)
	})
}

func TestStateOfEarlierRelease(t *testing.T) {
	for name, tt := range map[string]struct{ debt, retry time.Duration }{
		"same limit":  {time.Second, 100 * time.Millisecond},
		"waiters":     {30 * time.Second, 29100 * time.Millisecond},
		"lower limit": {24 * time.Hour, 100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			clock := redistest.NewClock(time.Time{})
			l, s := newLimiter(t, clock, limiter.Limit{Rate: 10})
			type state struct {
				Magic          uint16
				At, Debt, Frac float64
			}
			old := state{0xB7C1, float64(clock.Now().UnixMicro()), float64(tt.debt.Microseconds()), 0}
			stored, err := binary.Append(nil, binary.LittleEndian, old)
			require.NoError(t, err)
			key := types.NewString[[]byte](s, "rate:k")
			require.NoError(t, key.Set(t.Context(), stored))
			require.Equal(t, tt.retry, allow(t, l, 1).RetryAfter)

			// That release reads the new state, and takes a fraction above every denominator for one microsecond.
			clock.Advance(tt.retry)
			require.True(t, allow(t, l, 1).Allowed)
			stored, _, err = key.Get(t.Context())
			require.NoError(t, err)
			require.Len(t, stored, binary.Size(old))
			var got state
			_, err = binary.Decode(stored, binary.LittleEndian, &got)
			require.NoError(t, err)
			require.Equal(t, state{0xB7C1, float64(clock.Now().UnixMicro()), 1e6, got.Frac}, got)
			require.Greater(t, got.Frac, 1e15)
		})
	}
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
