package lock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/lock"
)

// withProcesses runs test in virtual time with three stores that share a fake server.
func withProcesses(t *testing.T, test func(t *testing.T, fake *redistest.Server, stores []*store.Store)) {
	withFake(t, func(t *testing.T, fake *redistest.Server, s *store.Store) {
		stores := []*store.Store{s}
		for range 2 {
			other := remote.New(remote.Options{Addresses: []string{"fake:6379"}, Dial: fake.Dial, Timeout: time.Hour})
			defer func() { _ = other.Close() }()
			stores = append(stores, other)
		}
		test(t, fake, stores)
	})
}

// startWait starts a waiter for the lock "k" a millisecond from now. The channel receives its lease, or nil.
func startWait(ctx context.Context, s *store.Store, o lock.Options) chan *lock.Lease {
	time.Sleep(time.Millisecond)
	c := make(chan *lock.Lease, 1)
	go func() {
		lease, _ := lock.New(s, "k", o).Wait(ctx)
		c <- lease
	}()
	synctest.Wait()
	return c
}

func TestWaitersOfAllProcessesAreServedInOrder(t *testing.T) {
	withProcesses(t, func(t *testing.T, _ *redistest.Server, stores []*store.Store) {
		random, lease := testenv.Rand(t, 0), mustWait(t, stores[0], "k", noTimers)
		type waiter struct {
			lease  chan *lock.Lease
			cancel func()
		}
		var queue []waiter
		for range 300 {
			switch event := random.IntN(4); {
			case event < 2 || len(queue) == 0:
				ctx, cancel := context.WithCancel(t.Context())
				queue = append(queue, waiter{startWait(ctx, stores[random.IntN(3)], noTimers), cancel})
			case event == 2:
				i := random.IntN(len(queue))
				queue[i].cancel()
				require.Nil(t, <-queue[i].lease)
				queue = append(queue[:i], queue[i+1:]...)
			default:
				require.NoError(t, lease.Release(t.Context()))
				synctest.Wait()
				require.Len(t, queue[0].lease, 1, "expected the oldest waiter to get the lock")
				lease, queue = <-queue[0].lease, queue[1:]
			}
			synctest.Wait()
		}
	})
}

func TestReleasingProcessDoesNotOvertake(t *testing.T) {
	withProcesses(t, func(t *testing.T, fake *redistest.Server, stores []*store.Store) {
		lease := mustWait(t, stores[0], "k", noTimers)
		far := startWait(t.Context(), stores[1], noTimers)
		fake.Fault(redistest.Fault{Command: "EVALSHA", Nth: 2, Delay: 100 * time.Millisecond}) // far's next attempt
		require.NoError(t, lease.Release(t.Context()))
		near := startWait(t.Context(), stores[0], noTimers)
		require.Empty(t, near)
		require.NoError(t, (<-far).Release(t.Context()))
		require.NoError(t, (<-near).Release(t.Context()))
		time.Sleep(24 * time.Hour)
		keys, err := stores[0].Keys(t.Context(), "*:k")
		require.NoError(t, err)
		require.Empty(t, keys)
	})
}

func TestDeadProcessLosesItsTurn(t *testing.T) {
	for poll, grace := range map[time.Duration]time.Duration{0: time.Second, time.Hour: 5 * time.Second} {
		withProcesses(t, func(t *testing.T, _ *redistest.Server, stores []*store.Store) {
			lease := mustWait(t, stores[0], "k", noTimers)
			for range 10 {
				startWait(t.Context(), stores[1], lock.Options{PollInterval: poll})
			}
			alive := startWait(t.Context(), stores[2], lock.Options{})
			require.NoError(t, stores[1].Close())
			start := time.Now()
			require.NoError(t, lease.Release(t.Context()))
			require.NotNil(t, <-alive)
			require.Equal(t, grace, time.Since(start))
		})
	}
}

// Try ignores the queue, as earlier versions do.
func TestQueueSurvivesCallersThatIgnoreIt(t *testing.T) {
	withProcesses(t, func(t *testing.T, fake *redistest.Server, stores []*store.Store) {
		lease := mustWait(t, stores[0], "k", noTimers)
		first := startWait(t.Context(), stores[1], noTimers)
		second := startWait(t.Context(), stores[2], noTimers)
		for _, nth := range []int{2, 3} {
			fake.Fault(redistest.Fault{Command: "EVALSHA", Nth: nth, Delay: time.Millisecond})
		}
		require.NoError(t, lease.Release(t.Context()))
		synctest.Wait()
		lease, ok, err := lock.New(stores[0], "k", noTimers).Try(t.Context())
		require.NoError(t, err)
		require.True(t, ok)
		time.Sleep(time.Minute)
		require.NoError(t, lease.Release(t.Context()))
		lease = <-first
		assert.Empty(t, second)
		require.NoError(t, lease.Release(t.Context()))
		require.NotNil(t, <-second)
	})
}
