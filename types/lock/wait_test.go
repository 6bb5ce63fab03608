package lock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
)

type outcome struct {
	lease *lock.Lease
	err   error
}

// startWait calls Wait on a new handle, and returns once the call is blocked. It must run under synctest.
func startWait(ctx context.Context, s *store.Store, key string) chan outcome {
	c := make(chan outcome, 1)
	go func() {
		lease, err := lock.New(s, key, lock.Options{}).Wait(ctx)
		c <- outcome{lease, err}
	}()
	synctest.Wait()
	return c
}

// The clock is frozen in these tests, so only a notification can wake a waiter.

func TestWaitersAreServedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, redistest.NewClock(time.Time{}))
		lease, other := mustTry(t, s, "k"), mustTry(t, s, "other")
		otherWaiter := startWait(t.Context(), s, "other")
		var waiters []chan outcome
		for range 20 {
			waiters = append(waiters, startWait(t.Context(), s, "k"))
		}
		require.EqualValues(t, 1, subscribers(t, s))
		for _, w := range waiters {
			require.Empty(t, w)
			require.NoError(t, lease.Release(t.Context()))
			lease = (<-w).lease
			synctest.Wait()
		}
		require.NoError(t, other.Release(t.Context()))
		require.NoError(t, (<-otherWaiter).err)
		synctest.Wait()
		require.Zero(t, subscribers(t, s))
	})
}

func TestCanceledWaitersLeaveTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, redistest.NewClock(time.Time{}))
		lease := mustTry(t, s, "k")
		ctx, cancel := context.WithCancel(t.Context())
		head, middle, last := startWait(ctx, s, "k"), startWait(ctx, s, "k"), startWait(t.Context(), s, "k")
		cancel()
		require.ErrorIs(t, (<-head).err, context.Canceled)
		require.ErrorIs(t, (<-middle).err, context.Canceled)
		require.NoError(t, lease.Release(t.Context()))
		require.NoError(t, (<-last).err)
	})
}

func TestDatabasesHaveSeparateQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, redistest.NewClock(time.Time{}))
		mustTry(t, s, "k")
		lease := mustTry(t, s.Select(1), "k")
		blocked, free := startWait(t.Context(), s, "k"), startWait(t.Context(), s.Select(1), "k")
		require.NoError(t, lease.Release(t.Context()))
		require.NoError(t, (<-free).err)
		require.Empty(t, blocked)
	})
}

func TestLongWaitWritesLittleAndIsStillNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := redistest.NewClock(time.Time{})
		s := newStore(t, clock)
		lease, err := lock.New(s, "k", lock.Options{TTL: time.Hour}).Wait(t.Context())
		require.NoError(t, err)
		waiter, before := startWait(t.Context(), s, "k"), s.Position()
		for range 100 {
			clock.Advance(250 * time.Millisecond)
			synctest.Wait()
		}
		require.Less(t, s.Position()-before, int64(10))
		require.NoError(t, lease.Release(t.Context()))
		require.NoError(t, (<-waiter).err)
	})
}

func TestWaiterPollsForExpiredLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := redistest.NewClock(time.Time{})
		s := newStore(t, clock)
		require.NoError(t, types.NewString[string](s, "k").Set(t.Context(), "crashed"))
		_, err := s.Expire(t.Context(), "k", ttl)
		require.NoError(t, err)
		waiter := startWait(t.Context(), s, "k")
		clock.Advance(ttl - time.Second)
		synctest.Wait()
		require.Empty(t, waiter)
		clock.Advance(2 * time.Second)
		require.NoError(t, (<-waiter).err)
	})
}

func TestReleaseWithoutWaitersPublishesNothing(t *testing.T) {
	s := newStore(t, nil)
	topic := types.NewTopic[string](s, "reside:lock:released")
	messages := topic.Subscribe(t.Context())
	require.NoError(t, mustTry(t, s, "k").Release(t.Context()))
	_, err := topic.Publish(t.Context(), "end")
	require.NoError(t, err)
	for m, err := range messages {
		require.NoError(t, err)
		require.Equal(t, "end", m)
		break
	}
}
