package lock_test

import (
	"context"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	ttl      = 30 * time.Second
	validity = ttl - ttl/100 - 2*time.Millisecond
)

func newStore(t *testing.T, clock store.Clock) *store.Store {
	s := store.New(store.Options{Clock: clock})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func mustTry(t *testing.T, s *store.Store, key string) *lock.Lease {
	t.Helper()
	lease, ok, err := lock.New(s, key, lock.Options{}).Try(t.Context())
	require.NoError(t, err)
	require.True(t, ok)
	return lease
}

func TestInvalidOptions(t *testing.T) {
	s := newStore(t, nil)
	for _, o := range []lock.Options{{TTL: -1}, {TTL: 1}, {TTL: 9 * time.Millisecond}, {PollInterval: -1},
		{Prefix: "a{"}, {Prefix: "{}"}} {
		_, _, err := lock.New(s, "k", o).Try(t.Context())
		require.ErrorIs(t, err, store.ErrOptions)
		_, err = lock.New(s, "k", o).Wait(t.Context())
		require.ErrorIs(t, err, store.ErrOptions)
	}
}

func TestLongestTTL(t *testing.T) {
	lease, err := lock.New(newStore(t, nil), "k", lock.Options{TTL: 1<<63 - 1}).Wait(t.Context())
	require.NoError(t, err)
	require.NoError(t, lease.Release(t.Context()))
}

func TestRenewalFollowsTestClock(t *testing.T) {
	clock := redistest.NewClock(time.Time{})
	s := newStore(t, clock)
	lease := mustTry(t, s, "k")
	for _, d := range []time.Duration{ttl / 3, ttl, 100 * ttl} {
		clock.Advance(d)
		left, _, err := s.TTL(t.Context(), "k")
		require.NoError(t, err)
		require.Equal(t, ttl, left)
		require.NoError(t, lease.Context().Err())
	}
	require.NoError(t, lease.Release(t.Context()))
	require.Equal(t, context.Canceled, context.Cause(lease.Context()))
}

// pausedClock is the clock of a paused process: time passes, but timers do not fire.
type pausedClock struct{ elapsed atomic.Int64 }

func (c *pausedClock) Now() time.Time                              { return time.Unix(1e9, c.elapsed.Load()) }
func (c *pausedClock) AfterFunc(time.Duration, func()) store.Timer { return c }
func (c *pausedClock) Stop() bool                                  { return true }

func TestLeaseEndsWithoutTimers(t *testing.T) {
	clock := new(pausedClock)
	s := newStore(t, clock)
	lease := mustTry(t, s, "k")
	child, cancel := context.WithCancel(lease.Context())
	defer cancel()
	clock.elapsed.Store(int64(validity - 1))
	require.NoError(t, lease.Context().Err())
	clock.elapsed.Store(int64(validity))
	require.Error(t, lease.Context().Err())
	require.ErrorIs(t, context.Cause(child), lock.ErrLost)

	require.ErrorIs(t, lease.Release(t.Context()), lock.ErrLost)
	mustTry(t, s, "k") // Release has deleted the key, which had not expired yet
}

func TestLeaseEndsWhileRenewalHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := newStore(t, nil), time.Now()
		lease := mustTry(t, s, "k")
		require.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error {
			<-lease.Context().Done() // the transaction blocks the renewal
			return nil
		}, "k"))
		require.Equal(t, validity, time.Since(start))
		require.ErrorIs(t, context.Cause(lease.Context()), lock.ErrLost)
	})
}

func TestSlowAcquisitionGivesFullLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, nil)
		go func() {
			_ = s.Update(t.Context(), func(context.Context, *store.Tx) error { time.Sleep(2 * ttl); return nil }, "k")
		}()
		synctest.Wait()
		require.NoError(t, mustTry(t, s, "k").Context().Err())
	})
}

func TestCloseEndsLeasesAndWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, redistest.NewClock(time.Time{}))
		used, unused := mustTry(t, s, "k"), mustTry(t, s, "other")
		done := used.Context().Done()
		first, second := startWait(t.Context(), s, "k"), startWait(t.Context(), s, "k")
		require.NoError(t, s.Close())
		<-done
		require.ErrorIs(t, context.Cause(used.Context()), store.ErrClosed)
		require.ErrorIs(t, context.Cause(unused.Context()), store.ErrClosed)
		require.ErrorIs(t, (<-first).err, store.ErrClosed)
		require.ErrorIs(t, (<-second).err, store.ErrClosed)
	})
}

func TestLeaseKeepsValuesButNotCancellation(t *testing.T) {
	type key struct{}
	ctx, cancel := context.WithCancel(context.WithValue(t.Context(), key{}, 7))
	lease, err := lock.New(newStore(t, nil), "k", lock.Options{TTL: time.Hour}).Wait(ctx)
	require.NoError(t, err)
	cancel()
	require.NoError(t, lease.Context().Err())
	require.Equal(t, 7, lease.Context().Value(key{}))
	require.NoError(t, lease.Release(ctx))
}

func TestTokensIncreaseWhateverTheClockDoes(t *testing.T) {
	clock := redistest.NewClock(time.Unix(4e9, 999_999_000))
	s := newStore(t, clock)
	next := func() int64 {
		lease := mustTry(t, s, "k")
		require.NoError(t, lease.Release(t.Context()))
		return lease.Token()
	}
	const first int64 = 4_000_000_000_999_999
	require.EqualValues(t, first, next())
	require.EqualValues(t, first+1, next(), "the token must increase while the clock is stopped")
	clock.Set(time.Unix(1e9, 0))
	require.EqualValues(t, first+2, next(), "the token must increase after the clock moves backward")
	clock.Set(time.Unix(4e9+2, 0))
	require.NoError(t, s.Flush(t.Context()))
	require.EqualValues(t, int64(4_000_000_002_000_000), next(),
		"the token must be derived from the clock after the counter is lost")
}

func TestUncontendedLockStartsNoGoroutine(t *testing.T) {
	s := newStore(t, new(pausedClock))
	require.NoError(t, mustTry(t, s, "first use").Release(t.Context()))
	before := runtime.NumGoroutine()
	lease, err := lock.New(s, "k", lock.Options{}).Wait(t.Context())
	require.NoError(t, err)
	require.NoError(t, lease.Context().Err())
	require.LessOrEqual(t, runtime.NumGoroutine(), before)
	require.Zero(t, subscribers(t, s))
}

func TestWaitInsideTransactionFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, nil)
		mustTry(t, s, "k")
		startWait(t.Context(), s, "k")
		require.ErrorIs(t, s.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error {
			_, err := lock.New(s, "k", lock.Options{}).Wait(ctx)
			return err
		}, "k"), store.ErrInTx)
	})
}

func TestReleaseCanBeRepeatedOutsideTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, nil)
		lease := mustTry(t, s, "k")
		err := s.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error { return lease.Release(ctx) })
		require.ErrorIs(t, err, store.ErrInTx)
		require.ErrorContains(t, err, "outside the transaction")
		require.NoError(t, lease.Release(t.Context()))
		mustTry(t, s, "k")
	})
}

// A brokenClock panics once after broken has been set, when the renewal of a lease with the default TTL is scheduled.
type brokenClock struct{ broken atomic.Bool }

func (*brokenClock) Now() time.Time { return time.Now() }

func (c *brokenClock) AfterFunc(d time.Duration, f func()) store.Timer {
	if d == 10*time.Second && c.broken.Swap(false) {
		panic("broken clock")
	}
	return time.AfterFunc(d, f)
}

func TestPanicFreesLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(brokenClock)
		s := store.New(store.Options{Clock: clock})
		defer func() { require.NoError(t, s.Close()) }()

		clock.broken.Store(true)
		require.Panics(t, func() { _, _, _ = lock.New(s, "k", lock.Options{}).Try(t.Context()) })
		synctest.Wait()
		lease := mustTry(t, s, "k")

		var noContext context.Context
		require.Panics(t, func() { _ = lease.Release(noContext) })
		synctest.Wait()
		mustTry(t, s, "k")
	})
}

func subscribers(t *testing.T, s *store.Store) int64 {
	n, err := types.NewTopic[string](s, "reside:lock:released").Subscribers(t.Context())
	require.NoError(t, err)
	return n
}

func TestReleaseBehindTransactionHonorsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, nil)
		lease := mustTry(t, s, "k")
		outside, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, s.View(t.Context(), func(context.Context, *store.Tx) error {
			start := time.Now()
			require.ErrorIs(t, lease.Release(outside), context.DeadlineExceeded)
			require.Equal(t, 2*time.Second, time.Since(start))
			return nil
		}, "k"))

		synctest.Wait()
		n, err := s.Exists(t.Context(), "k")
		require.NoError(t, err)
		require.Zero(t, n, "expected the release to finish in the background")
	})
}

func TestReleaseOfNilLease(t *testing.T) {
	require.NoError(t, (*lock.Lease)(nil).Release(t.Context()))
}

func TestHeldLockIsNotEvicted(t *testing.T) {
	s := store.New(store.Options{MaxMemory: 64 << 10, Eviction: store.VolatileTTL})
	defer func() { _ = s.Close() }()
	lease := mustTry(t, s, "report")
	for i := range 200 {
		require.NoError(t, types.NewString[[]byte](s, strconv.Itoa(i)).SetFor(t.Context(), make([]byte, 1000), 24*time.Hour))
	}
	require.NoError(t, lease.Release(t.Context()))
}
